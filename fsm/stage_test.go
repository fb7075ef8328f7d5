package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// batchOf601FlagsAndBetaSegment is about 500 KiB of flags and one segment that alone is larger than an entry.
func batchOf601FlagsAndBetaSegment(t testing.TB) fsm.Batch {
	var commands []fsm.Command
	for i := range 600 {
		commands = append(commands,
			putFlagCommand(t, flagServingOn(fmt.Sprintf("flag-%03d", i), fmt.Sprintf(`,"description":%q`, strings.Repeat("d", 500)))))
	}
	members := make([]string, 20_000)
	for i := range members {
		members[i] = fmt.Sprintf("user-%d", i)
	}
	commands = append(commands, fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "beta", Include: members}},
		putFlagCommand(t, flagServingOffToSegments("last", "beta")))
	return fsm.Batch{Scope: dev, Commands: commands}
}

func TestSplit_KeepsSmallWriteWhole(t *testing.T) {
	c := putFlagCommand(t, flagServingOn("checkout", ""))
	parts, err := fsm.Split(c, "change")
	require.NoError(t, err)
	require.Equal(t, []fsm.Command{c}, parts)
}

func TestSplit_LargeWriteCommitsAtomically(t *testing.T) {
	n := newNode(t)
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "change")
	require.NoError(t, err)
	require.Greater(t, len(parts), 5)
	require.ErrorContains(t, n.store.State().Admit(n.proposalFromAnn(batchOf601FlagsAndBetaSegment(t))), "Split")
	domain := n.store.State().DomainHash()
	for _, c := range parts[:len(parts)-1] {
		p := n.proposalFromAnn(c)
		require.LessOrEqual(t, len(p.Encode()), fsm.MaxEntry)
		require.NoError(t, n.store.State().Admit(p))
		require.NoError(t, n.apply(p).Err)
		require.Equal(t, domain, n.store.State().DomainHash(), "invisible until the commit")
	}
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))

	receipt := n.mustApply(parts[len(parts)-1])
	require.True(t, receipt.Changed)
	require.Equal(t, 601, n.devEnv().Snapshot().Len())
	require.Equal(t, receipt.Revision, n.devEnv().Snapshot().Revision())
	require.False(t, n.evaluateForUser1("last").Value.AsBool(), "user-1 is in the segment")
	restored.Apply(n.log)
	requireSameState(t, n.store.State(), restored.State())

	n.requireRejected(model.KindNotFound, parts[len(parts)-1]) // a write can be committed only once
}

func TestSplit_FragmentsOversizedFlag(t *testing.T) {
	n := newNode(t)
	text := func(c string) *evaluator.Value { v := evaluator.String(strings.Repeat(c, 60<<10)); return &v }
	f := &evaluator.Flag{Key: "page", Type: evaluator.TypeString, Enabled: true, Default: &evaluator.Serve{Variant: "c"},
		Variants: []evaluator.Variant{{Key: "a", Value: text("a")}, {Key: "b", Value: text("b")}, {Key: "c", Value: text("c")}}}
	parts, err := fsm.Split(fsm.PutFlag{Scope: dev, Flag: f}, "change")
	require.NoError(t, err)
	require.Greater(t, len(parts), 2)
	for _, c := range parts {
		n.mustApply(c)
	}
	require.Equal(t, *text("c"), n.evaluateForUser1("page").Value)
}

func TestCommit_RejectsMismatchedParts(t *testing.T) {
	n := newNode(t)
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "change")
	require.NoError(t, err)
	commit := parts[len(parts)-1].(fsm.Commit)
	n.requireRejected(model.KindNotFound, commit)
	n.mustApply(parts[0])
	require.False(t, n.mustApply(parts[0]).Changed, "a part sent twice is staged once")
	n.requireRejected(model.KindConflict, commit)
	n.mustApply(parts[0])
	n.requireRejected(model.KindConflict, parts[2])
	require.Zero(t, fsm.StagedBytes(n.store.State()))
	stageAll := func() {
		for _, c := range parts[:len(parts)-1] {
			n.mustApply(c)
		}
	}
	stageAll()
	wrong := commit
	wrong.Hash = strings.Repeat("0", 64)
	n.requireRejected(model.KindConflict, wrong)
	stageAll()
	n.mustApply(commit)
}

func TestStage_ExpiresAfterTenMinutes(t *testing.T) {
	n := newNode(t)
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "change")
	require.NoError(t, err)
	for _, c := range parts[:len(parts)-1] {
		n.mustApply(c)
	}
	n.now += 10*60*1000 + 1
	n.requireRejected(model.KindNotFound, parts[len(parts)-1])
}

func TestCommit_DanglingReferenceStoresNothing(t *testing.T) {
	n := newNode(t)
	b := batchOf601FlagsAndBetaSegment(t)
	b.Commands = append(b.Commands, putFlagCommand(t, flagWithPrerequisites("checkout", "nothing")))
	parts, err := fsm.Split(b, "change")
	require.NoError(t, err)
	for _, c := range parts[:len(parts)-1] {
		n.mustApply(c)
	}
	n.requireRejected(model.KindInvalid, parts[len(parts)-1])
	require.Zero(t, n.devEnv().Snapshot().Len())
}

func TestStage_LimitsConcurrentWrites(t *testing.T) {
	n := newNode(t)
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "change")
	require.NoError(t, err)
	stage := parts[0].(fsm.Stage)
	for i := range 8 {
		stage.Change = fmt.Sprint("change-", i)
		n.mustApply(stage)
	}
	stage.Change = "change-8"
	n.requireRejected(model.KindConflict, stage)
}

// A second put of a flag in one write is based on the first, not on the version at staging time.
func TestCommit_AppliesTwoPutsOfOneFlagInOrder(t *testing.T) {
	three := func(a, b, c int) fsm.Command {
		return putFlagCommand(t,
			fmt.Sprintf(`{"key":"f","type":"boolean","variants":[{"key":"a"},{"key":"b","value":true},{"key":"c","value":false}],
			"default":{"split":{"weights":[{"variant":"a","weight":%d},{"variant":"b","weight":%d},{"variant":"c","weight":%d}]}}}`,
				a, b, c))
	}
	commands := []fsm.Command{three(20_000, 30_000, 50_000), three(40_000, 30_000, 30_000)}
	staged, direct := newNode(t), newNode(t)
	direct.mustApply(fsm.Batch{Scope: dev, Commands: commands})
	stage := fsm.Stage{Scope: dev, Change: "change", Commands: commands}
	staged.mustApply(stage)
	hash := sha256.Sum256(append(make([]byte, 32), staged.encode(stage)...))
	staged.mustApply(fsm.Commit{Scope: dev, Change: "change", Parts: 1, Hash: hex.EncodeToString(hash[:])})
	require.Equal(t, direct.devEnv().DeclaredHash(), staged.devEnv().DeclaredHash())
}

// Precomputation during staging is only a cache. The commit must equal one batch of the same commands, regardless of intervening writes.
func TestCommit_EqualsBatchDespiteInterveningWrites(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		staged, direct := newNode(t), newNode(t)
		applyRandomLog(rt, staged, 10)
		direct.store.Apply(staged.log[1:])
		direct.now, direct.requestCount = staged.now, staged.requestCount
		var commands []fsm.Command
		for range rapid.IntRange(1, 4).Draw(rt, "size") {
			commands = append(commands, generateCommand(rt, 0))
		}
		stage := fsm.Stage{Scope: dev, Change: "change", Commands: commands}
		encoded := staged.encode(stage)
		if staged.apply(staged.proposalFromAnn(stage)).Err != nil {
			rt.Skip("rejected without reading the state")
		}
		direct.now, direct.requestCount = staged.now, staged.requestCount
		for range rapid.IntRange(0, 3).Draw(rt, "meanwhile") {
			c := generateCommand(rt, 0)
			staged.apply(staged.proposalFromAnn(c))
			direct.apply(direct.proposalFromAnn(c))
		}
		hash := sha256.Sum256(append(make([]byte, 32), encoded...))
		a := staged.apply(staged.proposalFromAnn(fsm.Commit{Scope: dev, Change: "change", Parts: 1, Hash: hex.EncodeToString(hash[:])}))
		b := direct.apply(direct.proposalFromAnn(fsm.Batch{Scope: dev, Commands: commands}))
		require.Equal(rt, a.Err == nil, b.Err == nil, "%v %v", a.Err, b.Err)
		require.Equal(rt, a.Receipt.Changed, b.Receipt.Changed)
		require.Equal(rt, direct.devEnv().DeclaredHash(), staged.devEnv().DeclaredHash())
		require.Equal(rt, direct.store.State().DomainHash(), staged.store.State().DomainHash())
		for _, key := range []string{"a", "b", "c", "A"} {
			require.Equal(rt, direct.evaluateForUser1(key).Variant, staged.evaluateForUser1(key).Variant)
		}
	})
}

func TestBatch_SinceConflictNamesObject(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	since := n.devEnv().Revision()
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b", Enabled: false})
	change := []fsm.Command{fsm.SetEnabled{Key: "a"}, fsm.SetArchived{Key: "b", Archived: true}}
	e := n.requireRejected(model.KindConflict, fsm.Batch{Scope: dev, Since: since, Commands: change})
	require.Contains(t, e.Target, `"b"`)
	n.mustApply(fsm.Batch{Scope: dev, Since: since, Commands: change[:1]})

	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "b"})
	e = n.requireRejected(model.KindConflict, fsm.Batch{
		Scope: dev, Since: since, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("b", ""))},
	})
	require.Contains(t, e.Target, `"b"`, "what was deleted meanwhile moved, too")
	n.mustApply(fsm.Batch{Scope: dev, Since: n.devEnv().Revision(), Commands: []fsm.Command{putFlagCommand(t, flagServingOn("b", ""))}})
}

func TestCommit_SinceConflictNamesObject(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	since := n.devEnv().Revision()
	var commands []fsm.Command
	for i := range 2000 {
		commands = append(commands, putFlagCommand(t, flagServingOn(fmt.Sprintf("flag-%d", i), "")))
	}
	commands = append(commands, fsm.SetEnabled{Key: "a"})
	parts, err := fsm.Split(fsm.Batch{Scope: dev, Since: since, Commands: commands}, "big")
	require.NoError(t, err)
	require.Greater(t, len(parts), 2)
	for _, part := range parts[:len(parts)-1] {
		n.mustApply(part)
	}
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "a", Archived: true})
	e := n.requireRejected(model.KindConflict, parts[len(parts)-1])
	require.Contains(t, e.Target, `"a"`)
	require.Len(t, n.devEnv().Flags(), 1, "nothing is half applied")
}

// Prepared entries give the same state and outcomes: for new flags, existing flags that inherit ranges, invalid definitions and all other
// commands.
func TestPrepare_DoesNotAffectResults(t *testing.T) {
	n := newNode(t)
	split := func(key, salt string) string {
		return fmt.Sprintf(`{"key":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
			"default":{"split":{%s"weights":[{"variant":"on","weight":30000},{"variant":"off","weight":70000}]}}}`, key, salt)
	}
	n.putFlags(split("stands", `"salt":"old-name",`))
	batch := batchOf601FlagsAndBetaSegment(t)
	batch.Commands = append(batch.Commands, putFlagCommand(t, split("stands", "")), putFlagCommand(t, split("new", "")))
	parts, err := fsm.Split(batch, "change")
	require.NoError(t, err)
	for _, c := range parts {
		n.mustApply(c)
	}
	stands, ok := n.devEnv().Flag("stands")
	require.True(t, ok)
	require.Contains(t, string(stands.Record), "old-name")
	n.mustApply(fsm.Kill{Scope: dev, Key: "flag-003"})
	requireSameStateWhenPrepared(t, n)
}

func TestPrepare_DoesNotAffectRandomLogs(t *testing.T) {
	proptest.Check(t, func(r *rapid.T) {
		n := newNode(t)
		applyRandomLog(r, n, 30)
		requireSameStateWhenPrepared(t, n)
	})
}

func requireSameStateWhenPrepared(t testing.TB, n *node) {
	t.Helper()
	plain, ahead := fsm.NewStore(), fsm.NewStore()
	prepared := slices.Clone(n.log)
	for i := range prepared {
		prepared[i].Prepare()
	}
	require.Equal(t, plain.Apply(n.log), ahead.Apply(prepared))
	requireSameState(t, plain.State(), ahead.State())
	requireSameState(t, n.store.State(), ahead.State())
}

// The leader decodes a part during admission, a restarting server prepares it in advance, and a follower does neither.
func TestStage_CompressedPartsGiveSameStateEverywhere(t *testing.T) {
	plain, leader := newNode(t), newNode(t)
	follower, starting := fsm.NewStore(), fsm.NewStore()
	follower.Apply(leader.log)
	starting.Apply(leader.log)
	for round := range 2 { // new flags, then changed ones
		batch := fsm.Batch{Scope: dev}
		for i := range 1500 {
			f := decodeFlag(t, flagServingOn(fmt.Sprint("flag-", i), ""))
			if f.Name = fmt.Sprint("round ", round); i%2 == 0 { // its ranges depend on the previous ones
				f.Default = &evaluator.Serve{Split: &evaluator.Split{Salt: []string{"own", ""}[round], Weights: []evaluator.Weight{
					{Variant: f.Variants[0].Key, Weight: 50_000}, {Variant: f.Variants[1].Key, Weight: 50_000}}}}
			}
			batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: dev, Flag: f})
		}
		commands, err := fsm.Split(batch, "change")
		require.NoError(t, err)
		for _, c := range commands {
			plain.mustApply(c)
		}
		parts, err := fsm.Parts(batch, "change")
		require.NoError(t, err)
		require.Less(t, len(bytes.Join(parts, nil)), 20_000)
		for i, part := range parts {
			p := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, RequestID: fmt.Sprint(round, "-", i), Command: part}
			require.NoError(t, leader.store.State().Admit(p))
			entry := []fsm.Entry{{Index: leader.store.State().Index() + 1, Term: 1, Data: p.Encode()}}
			require.NoError(t, follower.Load(bytes.NewReader(leader.saveSnapshot())))
			require.NoError(t, leader.store.Apply(entry)[0].Err)
			follower.Apply(entry)
			entry[0].Prepare()
			starting.Apply(entry)
			require.Equal(t, leader.store.State().FullHash(), follower.State().FullHash())
			require.Equal(t, leader.store.State().FullHash(), starting.State().FullHash())
		}
		require.Equal(t, plain.devEnv().DeclaredHash(), leader.devEnv().DeclaredHash())
	}
}

func TestStage_LimitsUncompressedSize(t *testing.T) {
	compressor, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	for size, fits := range map[int]bool{fsm.MaxCommand: true, fsm.MaxEntry + 1: false} {
		_, err := fsm.DecodeCommand(compressor.EncodeAll(fmt.Appendf(nil, "%*s", size, `{"change":"c"}`), []byte{1, 16, 1}))
		require.Equal(t, fits, err == nil, "%d bytes: %v", size, err)
	}
}
