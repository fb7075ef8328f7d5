package fsm_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

const largeBatchFlagCount = 1500

// largeApplyBatch returns an apply that changes the flag "killed", leaves "same" as it is, and adds a segment and many flags.
func largeApplyBatch(t *testing.T, more ...fsm.Command) fsm.Batch {
	commands := []fsm.Command{
		putStaffExcludingEveCommand([]string{"ann"}), putFlagCommand(t, flagServingOn("killed", `,"owner":"payments"`)),
		putFlagCommand(t, flagServingOn("same", "")),
	}
	for i := range largeBatchFlagCount {
		commands = append(commands, putFlagCommand(t, flagServingOn(fmt.Sprintf("Feature-%04d", i), "")))
	}
	return fsm.Batch{Scope: dev, Files: true, Commands: append(commands, more...)}
}

func bytesAllocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// One node precomputes the commit before another write overtakes it. The other node only applies.
func TestPrecompute_CommitOfFlagsMatchesPlainApply(t *testing.T) {
	kill := func(key string) fsm.Command { return fsm.Kill{Scope: dev, Key: key, Reason: "test"} }
	for name, c := range map[string]struct {
		inside, overtaking []fsm.Command
		reused, rejected   bool
	}{
		"no other write":            {reused: true},
		"kill of an unchanged flag": {overtaking: []fsm.Command{kill("same")}, reused: true},
		"kill of another flag":      {overtaking: []fsm.Command{kill("other")}, reused: true},
		"unkill of a changed flag":  {overtaking: []fsm.Command{fsm.Unkill{Scope: dev, Key: "killed"}}, reused: true},
		"disable":                   {overtaking: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "same"}}},
		"segment write":             {overtaking: []fsm.Command{putStaffExcludingEveCommand([]string{"bob"})}},
		"key in another case":       {overtaking: []fsm.Command{putFlagCommand(t, flagServingOn("feature-0007", ""))}, rejected: true},
		"deletion inside":           {inside: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "other"}}},
		"kill inside":               {inside: []fsm.Command{kill("same")}, overtaking: []fsm.Command{kill("other")}},
		"collision inside":          {inside: []fsm.Command{putFlagCommand(t, flagServingOn("feature-0007", ""))}, rejected: true},
	} {
		t.Run(name, func(t *testing.T) {
			plain, n := newNode(t), newNode(t)
			both := func(p *fsm.Proposal) {
				require.NoError(t, plain.apply(p).Err)
				require.NoError(t, n.apply(p).Err)
			}
			firstCommands := []fsm.Command{
				putFlagCommand(t, flagServingOn("killed", "")), putFlagCommand(t, flagServingOn("same", "")),
				putFlagCommand(t, flagServingOn("other", "")), kill("killed"),
			}
			for _, first := range firstCommands {
				both(n.proposalFromAnn(first))
			}
			parts := n.proposalsOf(largeApplyBatch(t, c.inside...))
			commit := parts[len(parts)-1]
			for _, p := range parts[:len(parts)-1] {
				require.Zero(t, n.store.State().CommitMemory(p.Command))
				both(p)
			}
			estimate := n.store.State().CommitMemory(commit.Command)
			n.store.State().Precompute(commit)
			for _, other := range c.overtaking {
				both(n.proposalFromAnn(other))
			}

			var want, got fsm.Outcome
			plainBytes := bytesAllocatedBy(func() { want = plain.apply(commit) })
			bytes := bytesAllocatedBy(func() { got = n.apply(commit) })
			require.Equal(t, want, got)
			require.Equal(t, c.rejected, got.Err != nil, got.Err)
			require.Equal(t, plain.store.State().FullHash(), n.store.State().FullHash())
			for _, key := range []string{"killed", "same", "other", "Feature-0007"} {
				require.Equal(t, plain.evaluateForUser1(key), n.evaluateForUser1(key), key)
			}
			if c.reused {
				require.Less(t, bytes, plainBytes*9/10)
				require.Less(t, bytes, uint64(2*estimate))
			}
		})
	}
}

func TestCommitMemory_IsZeroForTruncatedCommand(t *testing.T) {
	n := newNode(t)
	commit := n.encode(fsm.Commit{Scope: dev, Change: "c"})
	for size := range commit {
		require.Zero(t, n.store.State().CommitMemory(commit[:size]))
	}
}
