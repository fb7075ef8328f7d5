package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// requireSameState compares everything that a reader could see.
func requireSameState(t require.TestingT, want, got *fsm.State) {
	require.Equal(t, want.Index(), got.Index())
	require.Equal(t, want.DomainHash(), got.DomainHash())
	require.Equal(t, want.FullHash(), got.FullHash())
	require.Equal(t, want.Size(), got.Size())
	require.Equal(t, want.Now(), got.Now())
	require.Equal(t, want.EstablishedTerm(), got.EstablishedTerm())
	require.Equal(t, want.Audit(0, 1<<20), got.Audit(0, 1<<20))
	require.Equal(t, want.RolloutLog().Audit(0, 1<<20), got.RolloutLog().Audit(0, 1<<20))
	require.Equal(t, want.RolloutLog().AuditBefore(), got.RolloutLog().AuditBefore())
	require.Equal(t, want.Tenants(), got.Tenants())
	for _, tenant := range want.Tenants() {
		theirs := got.Environments(tenant)
		for i, a := range want.Environments(tenant) {
			requireSameEnvironment(t, a, theirs[i])
		}
	}
	var a, b bytes.Buffer
	require.NoError(t, want.Save(&a))
	require.NoError(t, got.Save(&b))
	require.True(t, bytes.Equal(a.Bytes(), b.Bytes()), "saved bytes differ")
}

func requireSameEnvironment(t require.TestingT, a, b *fsm.Environment) {
	require.Equal(t, a.Key(), b.Key())
	require.Equal(t, a.Revision(), b.Revision())
	require.Equal(t, a.DeclaredHash(), b.DeclaredHash())
	require.Equal(t, a.Flags(), b.Flags())
	require.Equal(t, a.Segments(), b.Segments())
	require.Equal(t, a.Snapshot().Revision(), b.Snapshot().Revision())
	for _, r := range a.Flags() {
		require.Equal(t, a.Overrides(r.Key), b.Overrides(r.Key))
		require.Equal(t, a.Referrers(model.ObjectFlag, r.Key), b.Referrers(model.ObjectFlag, r.Key))
	}
	for _, key := range []string{"a", "b", "c", "A", "deep.d"} {
		require.Equal(t, a.History(model.ObjectFlag, key), b.History(model.ObjectFlag, key))
		for user := range 3 {
			c := &evaluator.Context{TargetingKey: fmt.Sprint("user-", user)}
			require.Equal(t, a.Snapshot().Evaluate(key, c), b.Snapshot().Evaluate(key, c))
		}
	}
	for revision := range a.Snapshot().Revision() {
		mine, ok := a.Snapshot().Since(revision)
		theirs, okToo := b.Snapshot().Since(revision)
		require.Equal(t, ok, okToo)
		require.Equal(t, differenceText(mine), differenceText(theirs))
	}
}

func differenceText(d evaluator.Difference) string {
	parts := [][]byte{fmt.Append(nil, d.From, d.To, d.RemovedFlags, d.RemovedSegments)}
	for _, f := range d.Flags {
		parts = append(parts, f.Record())
	}
	for _, s := range d.Segments {
		parts = append(parts, s.Record())
	}
	return string(bytes.Join(parts, []byte(" ")))
}

func TestApply_BatchingDoesNotAffectState(t *testing.T) {
	old := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(old)
	proptest.Check(t, func(rt *rapid.T) {
		runtime.GOMAXPROCS(old)
		n := newNode(t)
		applyRandomLog(rt, n, 40)
		runtime.GOMAXPROCS(1)
		other := fsm.NewStore()
		for log := n.log; len(log) > 0; { // in batches of another size
			size := rapid.IntRange(1, len(log)).Draw(rt, "batch")
			for _, out := range other.Apply(log[:size]) {
				var fatal *model.UnsupportedEntryError
				require.NotErrorAs(rt, out.Err, &fatal)
			}
			log = log[size:]
		}
		requireSameState(rt, n.store.State(), other.State())
	})
}

// A server that loaded a snapshot continues exactly like one that applied the whole log.
func TestLoad_RestoredStateContinuesIdentically(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		n := newNode(t)
		applyRandomLog(rt, n, 30)
		restored := fsm.NewStore()
		require.NoError(rt, restored.Load(bytes.NewReader(n.saveSnapshot())))
		requireSameState(rt, n.store.State(), restored.State())
		before := len(n.log)
		applyRandomLog(rt, n, 20)
		restored.Apply(n.log[before:])
		requireSameState(rt, n.store.State(), restored.State())
	})
}

// The incremental Declared and Domain hashes depend only on content, so a reverted change leaves no trace.
func TestHashes_DependOnContentOnly(t *testing.T) {
	a, b := newNode(t), newNode(t)
	a.putFlags(flagServingOn("x", ""), flagServingOn("y", ""))
	b.putFlags(flagServingOn("y", `,"name":"first"`), flagServingOn("z", ""), flagServingOn("x", ""), flagServingOn("y", ""))
	b.mustApply(fsm.DeleteFlag{Scope: dev, Key: "z"})
	require.Equal(t, a.devEnv().DeclaredHash(), b.devEnv().DeclaredHash())
	require.Equal(t, a.store.State().DomainHash(), b.store.State().DomainHash())
	require.NotEqual(t, a.store.State().FullHash(), b.store.State().FullHash())
	staging := model.Scope{Tenant: "default", Environment: "staging"}
	a.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("x", ""))})
	a.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("y", ""))})
	e, _ := a.store.State().Environment("default", "staging")
	require.Equal(t, a.devEnv().DeclaredHash(), e.DeclaredHash(), "the same content in another environment")
}

func TestChecksum_DetectsDivergence(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	hash := n.store.State().FullHash()
	n.store.Apply([]fsm.Entry{{Index: 4095, Term: 1}})
	index, _ := n.store.State().Checkpoint()
	require.Zero(t, index)
	n.store.Apply([]fsm.Entry{{Index: 4100, Term: 1}}) // 4096 itself never reached the store
	index, kept := n.store.State().Checkpoint()
	require.EqualValues(t, 4096, index)
	require.Equal(t, hash, kept)

	system := func(c fsm.Command) fsm.Outcome {
		return n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)})
	}
	require.NoError(t, system(fsm.Checksum{Index: 4096, Hash: kept}).Err)
	require.NoError(t, system(fsm.Checksum{Index: 8192, Hash: "not there yet"}).Err)
	at := n.store.State().Index()
	var fatal *model.UnsupportedEntryError
	require.ErrorAs(t, system(fsm.Checksum{Index: 4096, Hash: "other"}).Err, &fatal)
	require.Equal(t, 71, fatal.ExitCode)
	require.Equal(t, at, n.store.State().Index(), "nothing is applied any more")
}

func TestRaiseVersion_UnknownVersionIsFatal(t *testing.T) {
	n := newNode(t)
	ignorable, fatal := []byte{1, 99, 128, '{', '}'}, []byte{1, 99, 0, '{', '}'}
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	p.Command = ignorable
	require.NoError(t, n.apply(p).Err)

	unknownField := append(n.encode(fsm.DeleteFlag{Scope: dev, Key: "x"})[:3:3], `{"key":"x","force":true}`...)
	for _, data := range [][]byte{fatal, unknownField, {7}, {}} {
		at, hash := n.store.State().Index(), n.store.State().FullHash()
		p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
		p.Command = data
		next := *p
		out := n.store.Apply([]fsm.Entry{
			{Index: at + 1, Term: 1, Data: next.Encode()},
			{Index: at + 2, Term: 1, Data: n.proposalFromAnn(putFlagCommand(t, flagServingOn("x", ""))).Encode()},
		})
		for _, o := range out {
			var stop *model.UnsupportedEntryError
			require.ErrorAs(t, o.Err, &stop)
			require.Equal(t, 73, stop.ExitCode)
		}
		require.Equal(t, at, n.store.State().Index())
		require.Equal(t, hash, n.store.State().FullHash())
	}
	var stop *model.UnsupportedEntryError
	out := n.apply(&fsm.Proposal{
		Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.RaiseVersion{Version: fsm.StateVersion + 1}),
	})
	require.ErrorAs(t, out.Err, &stop)
	require.Equal(t, 73, stop.ExitCode)
}
