package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// An archiver sees every audit event with its record, even for a version that is evicted within the same batch.
func TestTrail_ShowsEveryAuditEventWithRecord(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	trail := n.store.Trail()
	var entries []fsm.Entry
	index := n.store.State().Index()
	for i := range 60 {
		index++
		p := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: i%2 == 1})
		p.At, p.RequestID = startMillis, fmt.Sprintf("r%d", i)
		entries = append(entries, fsm.Entry{Index: index, Term: 1, Data: p.Encode()})
	}
	n.store.Apply(entries)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	before := trail.State()
	seq, hash := before.AuditHead()
	<-trail.Moved()
	state, ok := trail.Advance()
	require.True(t, ok)
	require.Len(t, state.NewEvents(), 60)
	var rows []model.Audit
	for _, w := range state.NewEvents() {
		seq++
		require.Equal(t, seq, w.Seq)
		require.NotEmpty(t, w.Record)
		rows = append(rows, w.Audit)
		again, err := model.DecodeWritten(w.Encode(nil))
		require.NoError(t, err)
		require.Equal(t, w, again)
	}
	require.NoError(t, model.VerifyAudit(hash, rows))
	state, ok = trail.Advance()
	require.True(t, ok)
	require.Len(t, state.NewEvents(), 1)
	require.Nil(t, state.NewEvents()[0].Record)
	_, ok = trail.Advance()
	require.False(t, ok)
	select {
	case <-trail.Moved():
		t.Fatal("there is nothing ahead")
	default:
	}
}

// Trail readers get the events of a large write, but the current state does not pin them.
func TestApply_ReleasesEventsOfLargeWrite(t *testing.T) {
	n := newNode(t)
	trail := n.store.Trail()
	batch := fsm.Batch{Scope: dev}
	for i := range 1000 {
		batch.Commands = append(batch.Commands, putFlagCommand(t, flagServingOn(fmt.Sprint("flag-", i), "")))
	}
	n.mustApply(batch)
	require.Empty(t, n.store.State().NewEvents())
	seen := 0
	for state, ok := trail.Advance(); ok; state, ok = trail.Advance() {
		seen += len(state.NewEvents())
	}
	require.Equal(t, 1000, seen)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "flag-1"})
	require.Len(t, n.store.State().NewEvents(), 1)
}
