package clustertest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

const stagedKeyCount = 1200

// stagedSegmentProposals returns the proposals of a segment write that is large enough to be precomputed. The last one commits it.
func stagedSegmentProposals(t *testing.T, key string) (proposals []*fsm.Proposal) {
	segment := &evaluator.Segment{Key: key}
	for i := range stagedKeyCount {
		segment.Include = append(segment.Include, fmt.Sprintf("%0400d", i))
	}
	parts, err := fsm.Split(fsm.PutSegment{Scope: dev, Segment: segment}, key)
	require.NoError(t, err)
	for _, part := range parts {
		proposals = append(proposals, newProposal(t, part))
	}
	return proposals
}

func servedSegmentSize(m *clustertest.Member, key string) int {
	env, _ := m.State().Environment(dev.Tenant, dev.Environment)
	if segment, _, ok := env.Snapshot().Segment(key); ok {
		return segment.Included()
	}
	return 0
}

// startWithCheckoutAndStagedStaff starts a cluster with the flag "checkout" and a staged segment "staff", and returns the proposal that
// commits the segment.
func startWithCheckoutAndStagedStaff(t *testing.T) (*clustertest.Cluster, *fsm.Proposal) {
	c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
	leader := c.WaitLeader()
	leader.Node().PollServers() // the leader learns that the others precompute
	parts := stagedSegmentProposals(t, "staff")
	for _, p := range append([]*fsm.Proposal{putFlagProposal(t, "checkout")}, parts[:len(parts)-1]...) {
		_, err := leader.Node().Propose(t.Context(), p)
		require.NoError(t, err)
	}
	return c, parts[len(parts)-1]
}

func proposeInBackground(t *testing.T, m *clustertest.Member, p *fsm.Proposal) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := m.Node().Propose(t.Context(), p)
		done <- err
	}()
	synctest.Wait()
	return done
}

func requireConvergedWithStaffSize(t *testing.T, c *clustertest.Cluster, keys int) {
	c.WaitQuiet()
	for _, m := range c.Members() {
		require.Equal(t, keys, servedSegmentSize(m, "staff"), m.Name)
		require.Equal(t, c.Member(0).State().FullHash(), m.State().FullHash(), m.Name)
	}
}

// A frozen follower keeps the write in its preparation. A kill overtakes it, and another segment write does not.
func TestPrecompute_DelaysOnlySegmentWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, commit := startWithCheckoutAndStagedStaff(t)
		leader := c.Leader()
		frozen := otherMembers(c, leader)[0]
		c.Network.Pause(frozen.Name)
		start := time.Now()
		committed := proposeInBackground(t, leader, commit)
		edited := proposeInBackground(t, leader, newProposal(t, fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{"ann"}}))
		_, err := leader.Node().Propose(t.Context(), newProposal(t, fsm.Kill{Scope: dev, Key: "checkout", Reason: "test"}))
		require.NoError(t, err)
		require.Zero(t, servedSegmentSize(leader, "staff"))
		require.NoError(t, <-committed)
		require.NoError(t, <-edited)
		require.Less(t, time.Since(start), time.Second, "virtual time")
		c.Network.Resume(frozen.Name)
		requireConvergedWithStaffSize(t, c, stagedKeyCount+1)
	})
}

// A frozen follower keeps the commit of many flags in its preparation, and a kill overtakes it.
func TestPrecompute_KillOvertakesLargeCommit_Long(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flags = 16_500
		c, _ := startWithCheckoutAndStagedStaff(t)
		leader, batch := c.Leader(), fsm.Batch{Scope: dev}
		for i := range flags {
			batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: dev, Flag: &evaluator.Flag{Key: fmt.Sprint("limit-", i),
				Kind: evaluator.KindConfig, Type: evaluator.TypeBoolean, Value: new(evaluator.Bool(true))}})
		}
		parts, err := fsm.Split(batch, "flags")
		require.NoError(t, err)
		for _, part := range parts[:len(parts)-1] {
			_, err := leader.Node().Propose(t.Context(), newProposal(t, part))
			require.NoError(t, err)
		}
		served := func(m *clustertest.Member) int {
			env, _ := m.State().Environment(dev.Tenant, dev.Environment)
			return env.Snapshot().Len()
		}
		frozen := otherMembers(c, leader)[0]
		c.Network.Pause(frozen.Name)
		committed := proposeInBackground(t, leader, newProposal(t, parts[len(parts)-1]))
		_, err = leader.Node().Propose(t.Context(), newProposal(t, fsm.Kill{Scope: dev, Key: "checkout", Reason: "test"}))
		require.NoError(t, err)
		require.Equal(t, 1, served(leader))
		require.NoError(t, <-committed)
		c.Network.Resume(frozen.Name)
		requireConvergedWithStaffSize(t, c, 0)
		require.Equal(t, flags+1, served(frozen))
	})
}

func TestPrecompute_SurvivesLeaderCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, commit := startWithCheckoutAndStagedStaff(t)
		leader := c.Leader()
		frozen, origin := otherMembers(c, leader)[0], otherMembers(c, leader)[1]
		c.Network.Pause(frozen.Name)
		committed := proposeInBackground(t, origin, commit)
		time.Sleep(100 * time.Millisecond) // virtual time: the leader now waits for the frozen follower
		require.Zero(t, servedSegmentSize(leader, "staff"))
		c.Crash(leader)
		c.Network.Resume(frozen.Name)
		require.NoError(t, <-committed)
		c.Restart(leader)
		requireConvergedWithStaffSize(t, c, stagedKeyCount)
	})
}

func TestPrecompute_SurvivesRestartOfAllServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, commit := startWithCheckoutAndStagedStaff(t)
		for _, m := range c.Members() {
			c.Crash(m)
		}
		for _, m := range c.Members() {
			c.Restart(m)
		}
		_, err := c.WaitLeader().Node().Propose(t.Context(), commit)
		require.NoError(t, err)
		requireConvergedWithStaffSize(t, c, stagedKeyCount)
	})
}
