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
	eachSDK(t, selected, alone(func(s *scenario) {
		c := s.connect(nil)
		epoch := c.status().Epoch
		s.server.kill()
		if s.sdk.remote {
			c.next("STALE") // in OpenFeature's web SDK, ERROR means that the provider needs attention
		} else {
			c.next("ERROR")
		}
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)

		s.server.start(s.T)
		c.next("READY")
		s.kill("payments")
		c.waitForVariant("checkout", "off")
		require.Equal(s, epoch, c.status().Epoch)
		require.NotEmpty(s, c.logged(s.proxy.address))
	}))
}

func TestHistory_ClusterIsRestoredFromBackup(t *testing.T) {
	runAlone(t, func(s *scenario) {
		backup := filepath.Join(s.TempDir(), "backup")
		s.server.hoist(s.T, "cluster", "backup", backup)
		s.kill("payments")
		file := s.writeCache()
		c := s.connect(nil)
		c.next("READY") // the listener has seen the initial flags
		c.requireVariant("payments", "off")
		epoch := c.status().Epoch

		s.server.hoist(s.T, "cluster", "restore", backup, "--yes")
		require.Contains(s, c.next("CHANGED").Flags, "payments")
		c.requireVariant("payments", "on")
		waitFor(s, "a new epoch", func() bool { return c.status().Epoch != epoch })
		s.kill("search")
		c.waitForVariant("search", "off")

		late := s.connect(object{"cacheFile": file, "cacheWaitMs": patience.Milliseconds()})
		late.requireVariant("payments", "on")
		late.exit()
		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("payments", "on")
	})
}

// After a rollback of its disk, a cluster uses the client's epoch and revision again for other changes.
func TestHistory_DiskIsRolledBack(t *testing.T) {
	runAlone(t, func(s *scenario) {
		s.server.kill()
		old := s.TempDir()
		require.NoError(s, os.CopyFS(old, os.DirFS(s.server.dir)))
		s.server.start(s.T)
		s.kill("search")
		file := s.writeCache()

		s.server.kill()
		s.server.dir = old
		s.server.start(s.T)
		s.kill("payments")
		c := s.connect(object{"cacheFile": file, "cacheWaitMs": patience.Milliseconds()})
		c.requireVariant("payments", "off")
		c.requireVariant("search", "on")
		require.Len(s, c.logged("history"), 1)
		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("search", "on")
	})
}

// firstSnapshot returns the first snapshot that passed the proxy. The initial flags fit into one part.
func (p *proxy) firstSnapshot() *hoistv1.SnapshotPart {
	frames := seen[*frame](p)
	return frames[slices.IndexFunc(frames, func(f *frame) bool { return f.GetSnapshot() != nil })].GetSnapshot()
}

// outdated returns the stream of a server that still has an earlier snapshot.
func outdated(snapshot *hoistv1.SnapshotPart, epoch string, ageMs int64) []*frame {
	part := proto.CloneOf(snapshot)
	part.Epoch = epoch
	return []*frame{
		{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: part}},
		{Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: epoch, Revision: part.GetRevision(), AgeMs: ageMs}}},
		goAway,
	}
}

// The client has seen a kill, and then reaches a server that has not.
func TestHistory_OutdatedServerDoesNotRevertKill(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		snapshot := s.proxy.firstSnapshot()
		s.kill("payments")
		c.waitForVariant("payments", "off")

		reset := &frame{Frame: &hoistv1.FollowResponse_Reset_{Reset_: &hoistv1.Reset{}}}
		for name, frames := range map[string][]*frame{
			"it lags":              outdated(snapshot, snapshot.GetEpoch(), 0),
			"it missed a restore":  outdated(snapshot, "earlier", hourMs),
			"it missed a rollback": append([]*frame{reset}, outdated(snapshot, snapshot.GetEpoch(), hourMs)...),
		} {
			s.proxy.inject(faults{only: "Follow", respond: replay(frames...)})
			s.proxy.disconnect()
			s.proxy.waitForStream(len(s.proxy.streams()) + 1) // the client has processed one replay
			require.Equal(s, "off", c.boolean("payments").Variant, name)
			s.proxy.heal() // resets the backoff
			c.waitCurrent()
		}
	})
}

// A server lists a client from the start of its stream, so the client must announce its exit even if it never served that stream.
func TestHistory_ExitIsAnnouncedAfterRejectedStream(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.writeCache()
		frames := outdated(s.proxy.firstSnapshot(), "earlier", hourMs)
		frames[1].GetProgress().AcceptsReports = true
		s.proxy.inject(faults{only: "Follow", respond: replay(frames...)})
		before := len(seen[*hoistv1.ReportUseRequest](s.proxy))
		c := s.start(object{"cacheFile": file})
		c.next("ERROR")
		c.exit()
		reports := seen[*hoistv1.ReportUseRequest](s.proxy)[before:]
		require.True(s, slices.ContainsFunc(reports, func(r *hoistv1.ReportUseRequest) bool { return r.GetStatus().GetClosing() }))
	})
}
