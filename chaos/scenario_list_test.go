package chaos_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// allScenarios returns the scenarios for writes, reads, nodes, rollouts and promotions.
func allScenarios() []scenario {
	return slices.Concat(writeScenarios(), nodeScenarios(), rolloutScenarios(), promotionScenarios(), rollbackScenarios(), guardScenarios())
}

func writeScenarios() []scenario {
	return []scenario{
		{name: "late controller", play: proposeInPreviousTerm},
		{name: "write to an isolated leader", play: func(s *scenarioEnv) {
			leader := s.waitForLeader()
			s.isolateNode(leader)
			s.putRegister(leader, "a", "lost")
			time.Sleep(2 * time.Second)
		}},
		{name: "retry", play: func(s *scenarioEnv) {
			in := chaos.Input{Kind: chaos.Put, Key: "a", Value: "first"}
			s.performOpWithID("n1", "once", in)
			s.putRegister("n2", "a", "second")
			s.performOpWithID("n3", "once", in)
		}},
		{name: "batch from an old revision", play: func(s *scenarioEnv) {
			old := s.putRegister("n1", "m", "first").Result.Object
			s.putRegister("n1", "m", "second")
			s.performOp("n2", chaos.Input{
				Kind: chaos.Batch, Expected: &old,
				Parts: []chaos.Input{{Kind: chaos.Put, Environment: chaos.Registers, Key: "m", Value: "third"}},
			})
		}},
		{name: "batches of many flags", play: func(s *scenarioEnv) {
			for i := range 3 {
				in := chaos.Input{Kind: chaos.Batch}
				for k := range 8 {
					in.Parts = append(in.Parts, chaos.Input{
						Kind: chaos.Put, Environment: chaos.Registers, Key: fmt.Sprint("m", k), Value: fmt.Sprint(i, "-", k),
					})
				}
				s.performOp("n1", in)
			}
		}},
		{name: "a write under slow lines", play: func(s *scenarioEnv) {
			for _, other := range s.followers() {
				require.NoError(s, s.Line(s.waitForLeader(), other, chaos.Line{Delay: 20 * time.Millisecond}))
			}
			s.putRegister(s.waitForLeader(), "a", "first")
			time.Sleep(time.Second)
		}},
		{name: "kill switch", play: func(s *scenarioEnv) {
			s.putRegister("n1", "a", "first")
			s.performOp("n1", chaos.Input{Kind: chaos.Kill, Key: "a"})
		}},
	}
}

// proposeInPreviousTerm proposes under the previous term.
func proposeInPreviousTerm(s *scenarioEnv) {
	s.putRegister("n1", "a", "first")
	term := s.Cluster().WaitLeader().State().EstablishedTerm()
	s.transferLeadershipTo(s.followers()[0])
	command, err := chaos.Encoded(chaos.Input{Kind: chaos.Put, Environment: chaos.Registers, Key: "a", Value: "late"})
	require.NoError(s, err)
	_, err = s.Cluster().WaitLeader().Node().Propose(s.Context(), &fsm.Proposal{RequestID: "late", ControllerTerm: term,
		Actor: model.Actor{Kind: "user", ID: "chaos"}, Command: command})
	s.Logf("the late controller is answered: %v", err)
}

func nodeScenarios() []scenario {
	snapshots := clustertest.Options{SnapshotThreshold: 20, TrailingLogs: 5}
	return []scenario{
		{name: "resume after one change", play: resumeAfterMissedChange},
		{name: "linearizable read on an isolated follower", play: func(s *scenarioEnv) {
			s.putRegister("n1", "a", "first")
			alone := s.followers()[0]
			s.isolateNode(alone)
			s.putRegister(s.waitForLeader(), "a", "second")
			s.readRegister(alone, "a", chaos.Read)
		}},
		{name: "read at an election", play: readAtElection},
		{name: "stream over an installed snapshot", options: snapshots, play: subscribeDuringSnapshotInstall},
		{name: "restart without quorum", options: snapshots, play: restartWithoutPeers},
		{name: "retry at a node that was sent a snapshot", options: snapshots, play: retryAfterSnapshotInstall},
		{name: "reads at a server that comes back", play: readAfterRestart},
		{name: "power failure", play: func(s *scenarioEnv) {
			for _, n := range s.Nodes() {
				require.NoError(s, s.Disk(n, chaos.Disk{Sync: 100 * time.Millisecond}))
			}
			s.putRegister(s.waitForLeader(), "a", "first")
			for _, n := range s.Nodes() {
				require.NoError(s, s.Crash(n))
			}
		}},
	}
}

// resumeAfterMissedChange makes a subscriber miss exactly one change.
func resumeAfterMissedChange(s *scenarioEnv) {
	rest := s.followers()
	s.putRegister(s.waitForLeader(), "a", "first")
	stop := s.startSubscriber(chaos.Registers, rest[0])
	defer stop()
	time.Sleep(6 * time.Second) // a progress frame was sent
	s.putRegister(s.waitForLeader(), "b", "second")
	time.Sleep(time.Second)
	require.NoError(s, s.Crash(rest[0]))
	s.putRegister(s.waitForLeader(), "a", "third")
	require.NoError(s, s.Restart(rest[0]))
	time.Sleep(4 * time.Second)
}

// readAtElection crashes a leader after it has acknowledged a write that no follower knows to be committed. It then reads from the next
// leader before that leader can commit an entry of its own term.
func readAtElection(s *scenarioEnv) {
	for _, a := range s.Nodes() {
		for _, b := range s.Nodes() {
			require.NoError(s, s.Line(a, b, chaos.Line{Delay: 20 * time.Millisecond}))
		}
		require.NoError(s, s.Disk(a, chaos.Disk{Sync: 60 * time.Millisecond}))
	}
	time.Sleep(time.Second)
	leader, rest := s.waitForLeader(), s.followers()
	before := s.logLength(leader)
	cut, late := make(chan struct{}), time.Now().Add(5*time.Second)
	go func() { // the entry was replicated, but its commit index will not be
		defer close(cut)
		arrived := before
		for (arrived == before || arrived < s.logLength(leader)) && time.Now().Before(late) {
			arrived = max(s.logLength(rest[0]), s.logLength(rest[1]))
			time.Sleep(time.Millisecond)
		}
		for _, node := range rest {
			_ = s.Line(leader, node, chaos.Line{Cut: true}) // cannot fail
		}
	}()
	s.putRegister(leader, "a", "first")
	<-cut
	require.NoError(s, s.Crash(leader))
	next := ""
	s.Cluster().Wait("an election", 10*time.Second, func() bool {
		for _, node := range rest {
			if s.raftRole(node) == "leader" {
				next = node
			}
		}
		return next != ""
	})
	other := rest[0]
	if other == next {
		other = rest[1]
	}
	require.NoError(s, s.Disk(other, chaos.Disk{Hang: true}))               // confirming leadership needs no disk, but a commit does
	time.AfterFunc(time.Second, func() { _ = s.Disk(other, chaos.Disk{}) }) // cannot fail
	s.readRegister(next, "a", chaos.Read)
}

// readAfterRestart reads from a follower as soon as it restarts. The first message that it receives was created while it was down.
func readAfterRestart(s *scenarioEnv) {
	node := s.followers()[0]
	s.putRegister(s.waitForLeader(), "a", "first")
	require.NoError(s, s.Crash(node))
	time.Sleep(time.Second)
	for i := range 200 {
		s.putRegister(s.waitForLeader(), "a", fmt.Sprint("v", i))
	}
	time.Sleep(5 * time.Second)
	require.NoError(s, s.Restart(node))
	for range 300 {
		s.readRegister(node, "a", chaos.Stale)
	}
}

// lagPastSnapshot isolates a follower until it needs a snapshot to catch up.
func lagPastSnapshot(s *scenarioEnv, node string) {
	s.isolateNode(node)
	for i := range 60 {
		s.putRegister(s.waitForLeader(), fmt.Sprint("k", i%5), fmt.Sprint("v", i))
	}
	time.Sleep(12 * time.Second) // a snapshot is taken
	s.Cluster().Network.Heal()
}

func subscribeDuringSnapshotInstall(s *scenarioEnv) {
	node := s.followers()[0]
	s.putRegister(s.waitForLeader(), "a", "first")
	stop := s.startSubscriber(chaos.Registers, node)
	defer stop()
	time.Sleep(time.Second)
	lagPastSnapshot(s, node)
	time.Sleep(12 * time.Second) // two progress frames
	require.NotEmpty(s, s.Installs(node), "the follower was sent no snapshot: the scenario proves nothing")
}

func restartWithoutPeers(s *scenarioEnv) {
	for i := range 40 {
		s.putRegister("n1", "a", fmt.Sprint("v", i))
	}
	time.Sleep(12 * time.Second) // a snapshot is taken
	for i := range 5 {
		s.putRegister("n1", "a", fmt.Sprint("late", i))
	}
	time.Sleep(5 * time.Second)
	s.readRegister("n1", "a", chaos.Stale)
	for _, n := range s.Nodes() {
		require.NoError(s, s.Stop(n))
	}
	require.NoError(s, s.Restart("n1"))
	time.Sleep(4 * time.Second) // until then it waits for a peer with newer data
	s.readRegister("n1", "a", chaos.Stale)
}

func retryAfterSnapshotInstall(s *scenarioEnv) {
	in := chaos.Input{Kind: chaos.Put, Key: "a", Value: "once"}
	node := s.followers()[0]
	s.isolateNode(node)
	s.performOpWithID(s.waitForLeader(), "once", in)
	s.putRegister(s.waitForLeader(), "a", "twice")
	lagPastSnapshot(s, node)
	s.Cluster().WaitQuiet()
	require.NotEmpty(s, s.Installs(node), "the follower was sent no snapshot: the scenario proves nothing")
	time.Sleep(5 * time.Second)
	s.transferLeadershipTo(node)
	s.performOpWithID(node, "once", in)
}

func rolloutScenarios() []scenario {
	return []scenario{
		{name: "abort", play: func(s *scenarioEnv) {
			id := s.createFlagAndStartRollout("20s")
			time.Sleep(3 * time.Second)
			s.applyRolloutAction(id, model.RolloutActionAbort)
		}},
		{name: "failover to a wrong clock", play: func(s *scenarioEnv) {
			s.createFlagAndStartRollout("60s")
			time.Sleep(5 * time.Second)
			wrong := s.followers()[0]
			require.NoError(s, s.Clock(wrong, time.Hour, 0))
			time.Sleep(5 * time.Second)
			s.transferLeadershipTo(wrong)
			time.Sleep(10 * time.Second)
		}},
		{name: "ladder over a half", play: func(s *scenarioEnv) {
			s.createFlagAndStartRollout("2s")
			time.Sleep(20 * time.Second)
		}},
		{name: "abort in the middle", play: func(s *scenarioEnv) {
			id := s.createFlagAndStartRollout("3s")
			time.Sleep(6 * time.Second)
			s.applyRolloutAction(id, model.RolloutActionAbort)
			time.Sleep(5 * time.Second)
		}},
		{name: "a pause and a gap", play: func(s *scenarioEnv) {
			s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Put, Environment: chaos.Rollouts, Key: "r"})
			op := s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Start, Environment: chaos.Rollouts, Plan: planWithMetric})
			time.Sleep(3 * time.Second)
			s.applyRolloutAction(model.RolloutID("p", op.Revision), model.RolloutActionPause)
			require.NoError(s, s.Metrics(chaos.Metric{Empty: true}))
			time.Sleep(5 * time.Second)
			require.NoError(s, s.Metrics(chaos.Metric{}))
			time.Sleep(5 * time.Second)
		}},
		{name: "a disabled flag", play: func(s *scenarioEnv) {
			s.createFlagAndStartRollout("3s")
			time.Sleep(time.Second)
			s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Disable, Environment: chaos.Rollouts, Key: "r"})
			time.Sleep(10 * time.Second)
			s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Enable, Environment: chaos.Rollouts, Key: "r"})
			time.Sleep(5 * time.Second)
		}},
		{name: "two rollouts", play: func(s *scenarioEnv) {
			s.createFlagAndStartRollout("20s")
			s.startRollout("30s") // the same plan would attach to the first rollout
			time.Sleep(2 * time.Second)
		}},
	}
}
