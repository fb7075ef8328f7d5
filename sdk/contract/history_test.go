package contract

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestHistory_ServerCrashesAndRestarts(t *testing.T) {
	forEachSDK(t, selectedSDKs, onOwnServer(func(s *scenario) {
		c := s.startReadyClient(nil)
		epoch := c.status().Epoch
		s.server.kill()
		if s.sdk.remote {
			c.waitForEvent("STALE") // in OpenFeature's web SDK, ERROR means that the provider needs attention
		} else {
			c.waitForEvent("ERROR")
			s.proxy.waitForStreamRequestAtIndex(len(s.proxy.streamRequests()) + 1) // only a failed retry is logged
		}
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)

		s.server.start(s.T)
		c.waitForEvent("READY")
		s.killFlag("payments")
		c.waitForVariant("checkout", "off")
		require.Equal(s, epoch, c.status().Epoch)
		require.NotEmpty(s, c.exitAndGrepLog(s.proxy.address))
	}))
}

func TestHistory_ClusterIsRestoredFromBackup(t *testing.T) {
	forEachInProcessSDKOnOwnServer(t, func(s *scenario) {
		backup := filepath.Join(s.TempDir(), "backup")
		s.server.runCLI(s.T, "cluster", "backup", backup)
		s.killFlag("payments")
		file := s.cacheFileFromEarlierClient()
		c := s.startReadyClient(nil)
		c.waitForEvent("READY") // the listener has seen the initial flags
		c.requireVariant("payments", "off")
		epoch := c.status().Epoch

		s.server.runCLI(s.T, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")
		require.Contains(s, c.waitForEvent("CHANGED").Flags, "payments")
		c.requireVariant("payments", "on")
		waitFor(s, "a new epoch", func() bool { return c.status().Epoch != epoch })
		s.killFlag("search")
		c.waitForVariant("search", "off")

		late := s.startReadyClient(object{"cacheFile": file, "cacheWaitMs": waitTimeout.Milliseconds()})
		late.requireVariant("payments", "on")
		late.exit()
		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("payments", "on")
	})
}

func TestHistory_DroppedKillsAreNamed(t *testing.T) {
	forEachInProcessSDKOnOwnServer(t, func(s *scenario) {
		s.runCLI("flag create paused --enabled")
		s.runCLI("flag create released --enabled")
		s.killFlag("search")
		backup := filepath.Join(s.TempDir(), "backup")
		s.server.runCLI(s.T, "cluster", "backup", backup)
		s.runCLI("flag create draft") // disabled, and not in the backup
		s.runCLI("flag create newer --enabled")
		s.runCLI("flag disable paused")
		for _, key := range []string{"newer", "payments", "released"} {
			s.killFlag(key)
		}
		c := s.startReadyClient(nil)
		s.runCLI("flag unkill released") // within one history
		c.waitForCurrent()
		file := s.cacheFileFromEarlierClient()

		s.server.runCLI(s.T, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")
		c.waitForVariant("payments", "on")
		late := s.startReadyClient(object{"cacheFile": file, "cacheWaitMs": waitTimeout.Milliseconds()})
		for _, warnings := range [][]string{c.exitAndGrepLog("no longer killed"), late.exitAndGrepLog("no longer killed")} {
			require.Len(s, warnings, 3)
			for i, key := range []string{"newer", "paused", "payments"} {
				require.Contains(s, warnings[i], key)
			}
		}
	})
}

// After a rollback of its disk, a cluster uses the client's epoch and revision again for other changes.
func TestHistory_DiskIsRolledBack(t *testing.T) {
	forEachInProcessSDKOnOwnServer(t, func(s *scenario) {
		s.server.kill()
		old := s.TempDir()
		require.NoError(s, os.CopyFS(old, os.DirFS(s.server.dir)))
		s.server.start(s.T)
		s.killFlag("search")
		file := s.cacheFileFromEarlierClient()

		s.server.kill()
		s.server.dir = old
		s.server.start(s.T)
		s.killFlag("payments")
		c := s.startReadyClient(object{"cacheFile": file, "cacheWaitMs": waitTimeout.Milliseconds()})
		c.requireVariant("payments", "off")
		c.requireVariant("search", "on")
		require.Len(s, c.exitAndGrepLog("history"), 1)
		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("search", "on")
	})
}

// firstSnapshot returns the first snapshot that passed the proxy. The initial flags fit into one part.
func (p *faultProxy) firstSnapshot() *hoistv1.SnapshotPart {
	frames := recordedMessages[*frame](p)
	return frames[slices.IndexFunc(frames, func(f *frame) bool { return f.GetSnapshot() != nil })].GetSnapshot()
}

// outdatedStream returns the stream of a server that still has an earlier snapshot.
func outdatedStream(snapshot *hoistv1.SnapshotPart, epoch string, ageMs int64) []*frame {
	part := proto.CloneOf(snapshot)
	part.Epoch = epoch
	return []*frame{
		{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: part}},
		{Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: epoch, Revision: part.GetRevision(), AgeMs: ageMs}}},
		goAwayFrame,
	}
}

// The client has seen a kill, and then reaches a server that has not.
func TestHistory_OutdatedServerDoesNotRevertKill(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		snapshot := s.proxy.firstSnapshot()
		s.killFlag("payments")
		c.waitForVariant("payments", "off")

		reset := &frame{Frame: &hoistv1.FollowResponse_Reset_{Reset_: &hoistv1.Reset{}}}
		for name, frames := range map[string][]*frame{
			"it lags":              outdatedStream(snapshot, snapshot.GetEpoch(), 0),
			"it missed a restore":  outdatedStream(snapshot, "earlier", hourMs),
			"it missed a rollback": append([]*frame{reset}, outdatedStream(snapshot, snapshot.GetEpoch(), hourMs)...),
		} {
			s.proxy.injectFaults(faults{onlyProcedure: "Follow", respond: respondWithFrames(frames...)})
			s.proxy.closeConnections()
			s.proxy.waitForStreamRequestAtIndex(len(s.proxy.streamRequests()) + 1) // the client has processed one replay
			require.Equal(s, "off", c.evaluateBooleanForAnn("payments").Variant, name)
			s.proxy.clearFaults() // resets the backoff
			c.waitForCurrent()
		}
	})
}

// A server lists a client from the start of its stream, so the client must announce its exit even if it never served that stream.
func TestHistory_ExitIsAnnouncedAfterRejectedStream(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		frames := outdatedStream(s.proxy.firstSnapshot(), "earlier", hourMs)
		s.proxy.injectFaults(faults{onlyProcedure: "Follow", respond: respondWithFrames(frames...)})
		before := len(recordedMessages[*hoistv1.ReportUseRequest](s.proxy))
		c := s.startClient(object{"cacheFile": file})
		c.waitForEvent("ERROR")
		c.exit()
		reports := recordedMessages[*hoistv1.ReportUseRequest](s.proxy)[before:]
		require.True(s, slices.ContainsFunc(reports, func(r *hoistv1.ReportUseRequest) bool { return r.GetStatus().GetClosing() }))
	})
}
