package contract

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const otherTokenWarning = "was written with another token, and may belong to another tenant; set the option"

// startAndRecordRequest starts a client, waits until it is ready, and returns its first stream request too.
func (s *scenario) startAndRecordRequest(options object) (*client, *hoistv1.FollowRequest) {
	s.Helper()
	index := len(s.proxy.streamRequests())
	return s.startReadyClient(options), s.proxy.waitForStreamRequestAtIndex(index)
}

// Tenants share the epoch and the revisions. The second file meets a server that has restarted from a snapshot, and has only its audit log
// to verify the client's last change.
func TestCache_FileOfAnotherTenantIsReplaced(t *testing.T) {
	forEachInProcessSDKOnOwnServer(t, func(s *scenario) {
		s.server.runCLI(s.T, "tenant", "create", "acme")
		s.server.runCLI(s.T, "env", "create", s.environment, "--tenant", "acme")
		token := s.runCLI("token create --tenant acme --kind server --name shop")
		s.runCLI("flag create foreign --enabled --tenant acme")
		var files []string
		for range 2 {
			file := s.tempFilePath()
			s.startReadyClient(object{"cacheFile": file, "environment": s.environment, "token": token}).exit()
			files = append(files, file)
		}

		for i, file := range files {
			if i > 0 {
				s.killFlag("search")
				s.server.runCLI(s.T, "cluster", "snapshot")
				s.server.kill()
				s.server.start(s.T)
			}
			options := object{"cacheFile": file, "environment": s.environment, "cacheWaitMs": waitTimeout.Milliseconds()}
			s.proxy.clearFaults()
			for _, warnings := range []int{1, 0} { // the second client has only the replaced file
				c := s.startReadyClient(options)
				require.Equal(s, "FLAG_NOT_FOUND", c.evaluateBooleanForAnn("foreign").ErrorCode, "file %d", i)
				c.requireVariant("checkout", "on")
				assert.Len(s, c.exitAndGrepLog(otherTokenWarning), warnings)
				s.proxy.closePort()
			}
		}
	})
}

func TestCache_RotatedTokenKeepsKillAndRequestsSnapshot(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.killFlag("payments")
		options := object{"cacheFile": s.tempFilePath(), "environment": s.environment, "cacheWaitMs": 0}
		s.startReadyClient(options).exit()

		options["token"] = s.createToken("srv")
		s.proxy.injectFaults(faults{respond: neverRespond})
		c := s.startReadyClient(options)
		c.requireVariant("payments", "off")
		assert.Len(s, c.exitAndGrepLog("no server responded within 1"), 1, "the start waits although cacheWait is 0")

		s.proxy.clearFaults()
		options["cacheWaitMs"] = waitTimeout.Milliseconds()
		c, request := s.startAndRecordRequest(options)
		assert.Empty(s, request.GetEpoch())
		require.NotZero(s, request.GetRevision(), "a lagging server must not revert the kill")
		require.Len(s, c.exitAndGrepLog(otherTokenWarning), 1)

		c, request = s.startAndRecordRequest(options)
		require.NotEmpty(s, request.GetEpoch())
		require.Empty(s, c.exitAndGrepLog(otherTokenWarning))
	})
}

// Edges name their tenant, and so can workloads that get a new token at each start.
func TestCache_NamedTenantResumesWithAnyToken(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		options := object{"cacheFile": s.tempFilePath(), "environment": s.environment, "tenant": "default"}
		s.startReadyClient(options).exit()
		options["token"] = s.createToken("srv")
		c, request := s.startAndRecordRequest(options)
		require.NotEmpty(s, request.GetEpoch())
		require.Empty(s, c.exitAndGrepLog(otherTokenWarning))
	})
}
