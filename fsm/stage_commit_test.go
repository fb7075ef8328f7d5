package fsm_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// stageParts numbers and stages the parts of a write in dev, and returns its commit.
func (n *node) stageParts(stages ...fsm.Stage) fsm.Commit {
	n.t.Helper()
	var hash [sha256.Size]byte
	for i, stage := range stages {
		stage.Scope, stage.Change, stage.Part = dev, "write", i
		n.mustApply(stage)
		hash = sha256.Sum256(append(hash[:], n.encode(stage)...))
	}
	return fsm.Commit{Scope: dev, Change: "write", Parts: len(stages), Hash: hex.EncodeToString(hash[:])}
}

func TestStage_ChecksItsIDAndNumber(t *testing.T) {
	require.NoError(t, fsm.Check(fsm.Stage{Scope: dev, Change: strings.Repeat("c", 64)}))
	require.ErrorContains(t, fsm.Check(fsm.Stage{Scope: dev, Change: strings.Repeat("c", 65)}), "1 to 64 bytes")
	require.ErrorContains(t, fsm.Check(fsm.Stage{Scope: dev}), "1 to 64 bytes")
	require.ErrorContains(t, fsm.Check(fsm.Stage{Scope: dev, Change: "c", Part: -1}), "parts count from 0")
}

func TestCommit_RejectsIncompleteWrite(t *testing.T) {
	put := fsm.Stage{Commands: []fsm.Command{putFlagCommand(t, flagServingOn("a", ""))}}
	n := newNode(t)
	commit := n.stageParts(put)
	commit.Parts++
	n.requireRejected(model.KindConflict, commit)
	n.requireRejected(model.KindConflict, n.stageParts(put, fsm.Stage{Fragment: []byte{1, 6}}))
}

// Flags are prepared when they are staged, which must not change the result.
func TestCommit_OfFilesEqualsBatch(t *testing.T) {
	file := func(said string) *evaluator.Flag { return fileOfFWithDefaultAndRule(t, said).Flags[0] }
	split := func(second, first string) string {
		return fmt.Sprintf(`{"key":"split","type":"string","enabled":true,"off":"a",
			"variants":[{"key":"a","value":"1"},{"key":%q,"value":"2"},{"key":%q,"value":"3"}],"default":{"split":{"weights":[
			{"variant":%[2]q,"weight":30000},{"variant":%[1]q,"weight":30000},{"variant":"a","weight":40000}]}}}`, second, first)
	}
	renamed := strings.NewReplacer(`{"variant":"y"`, `{"variant":"x"`, `{"variant":"x"`, `{"variant":"y"`).Replace(split("x", "y"))
	for name, c := range map[string]struct {
		put      fsm.Command
		rejected bool
	}{
		"kept rollout result": {put: fsm.PutFlag{Scope: dev, Flag: file("v2 v3"), Kept: "default"}},
		"unchanged flag":      {put: putFlagCommand(t, flagServingOn("a", ""))},
		"renamed variants":    {put: putFlagCommand(t, renamed)},
		"another type":        {putFlagCommand(t, strings.Replace(split("b", "c"), `"split"`, `"a"`, 1)), true},
		"another kind":        {putFlagCommand(t, `{"key":"a","kind":"config","type":"boolean","value":true}`), true},
	} {
		t.Run(name, func(t *testing.T) {
			whole, staged := nodeWithFRolledOutFromV1ToV2(t), nodeWithFRolledOutFromV1ToV2(t)
			whole.putFlags(split("b", "c"))
			staged.putFlags(split("b", "c"))
			commit := staged.stageParts(fsm.Stage{Commands: []fsm.Command{c.put}})
			commit.Files = true
			want := whole.apply(whole.proposalFromAnn(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{c.put}}))
			got := staged.apply(staged.proposalFromAnn(commit))
			require.Equal(t, []bool{c.rejected, c.rejected}, []bool{want.Err != nil, got.Err != nil})
			require.Equal(t, whole.store.State().DomainHash(), staged.store.State().DomainHash())
			require.Equal(t, whole.devEnv().History(model.ObjectFlag, "a")[0].Files,
				staged.devEnv().History(model.ObjectFlag, "a")[0].Files)
			next := fileOfFWithDefaultAndRule(t, "v1 v3")
			require.Equal(t, whole.applyFilesAndReportDrift(next, false), staged.applyFilesAndReportDrift(next, false))
		})
	}
}

func TestPrecompute_CommitBeforeItsLastPartIsStaged(t *testing.T) {
	part := func(key string) fsm.Stage {
		return fsm.Stage{Commands: []fsm.Command{putFlagCommand(t, flagServingOn(key, ""))}}
	}
	parts := []fsm.Stage{part("a"), part("b")}
	commit := newNode(t).stageParts(parts...)
	for staged := range parts {
		n := newNode(t)
		n.stageParts(parts[:staged]...)
		p := n.proposalFromAnn(commit)
		n.store.State().Precompute(p)
		n.stageParts(parts...)
		require.Equal(t, 2, n.apply(p).Receipt.Items)
	}
}

// All releases must split at the same positions, so that any server can continue a retry.
func TestParts_FillsAndCompressesStages(t *testing.T) {
	n := newNode(t)
	kill := fsm.Kill{Scope: dev, Key: "a", Reason: strings.Repeat("r", 400)}
	size := len(n.encode(kill)) + 32 // as if it were encoded alone, plus its envelope
	parts, err := fsm.Parts(devBatch(slices.Repeat([]fsm.Command{kill}, 330)...), "write")
	require.NoError(t, err)
	first, err := fsm.DecodeCommand(parts[0])
	require.NoError(t, err)
	const stageBytes = fsm.MaxCommand - 1024
	require.Len(t, first.(fsm.Stage).Commands, stageBytes/size)
	require.Less(t, len(parts[0]), stageBytes/2, "the stage is compressed")
}

func TestSplit_RejectsInvalidUTF8InLargeBatch(t *testing.T) {
	large := fsm.PutSegment{Scope: dev, Segment: segmentOfKilobytes("large", 1100)}
	parts, err := fsm.Split(devBatch(large, fsm.Kill{Scope: dev, Key: "a", Reason: "valid"}), "c")
	require.NoError(t, err)
	require.Greater(t, len(parts), 1)
	_, err = fsm.Split(devBatch(large, fsm.Kill{Scope: dev, Key: "a", Reason: "\xff"}), "c")
	require.ErrorContains(t, err, "invalid UTF-8")
}
