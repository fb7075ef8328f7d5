package coverage_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/leader/coverage"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// scheduledRows returns the rows of each scheduled request in a state of the node.
func (n *node) scheduledRows(state *fsm.State) (rows []string) {
	for _, c := range n.env().ScheduledChanges() {
		rows = append(rows, coverage.Of(state, n.env(), c, n.now).Rows())
	}
	return rows
}

func TestRows_ShareTheStepsOfARamp(t *testing.T) {
	const steps = 8
	n := newNode(t)
	n.write(flag("ramp", true, "1"))
	for i := range steps {
		n.approved(friday.Add(time.Duration(i)*time.Hour), flag("ramp", true, fmt.Sprint(2+i)))
	}
	require.Len(t, n.env().ScheduledChanges(), steps)
	separate := testing.AllocsPerRun(1, func() { n.scheduledRows(n.store.State()) })
	shared := testing.AllocsPerRun(1, func() { n.scheduledRows(n.store.State().SharingForks()) })
	require.Less(t, shared, 0.7*separate)
}

func TestEffect_OfADescriptionUnderARamp(t *testing.T) {
	const steps = 8
	rampAt := func(percent int, description string) fsm.Command {
		put := flag("ramp", true, fmt.Sprint(percent))
		put.Flag.Description = description
		return put
	}
	// effectOfEdit changes the description from "old" to "new", under a ramp whose last step has a description too.
	effectOfEdit := func(t *testing.T, ofLastStep string) *effect.Effect {
		n := newNode(t)
		n.write(rampAt(1, "old"))
		for i := range steps - 1 {
			n.approved(friday.Add(time.Duration(i)*time.Hour), rampAt(2+i, "old"))
		}
		n.approved(monday, rampAt(100, ofLastStep))
		n.write(rampAt(1, "new"))
		return effect.Describe(n.store.State(), n.env().EffectAt(n.store.State().Index()), effect.Options{Now: today})
	}
	t.Run("no step edits the description", func(t *testing.T) {
		require.Equal(t, effect.None, effectOfEdit(t, "old").Summary)
	})
	t.Run("the last step conflicts", func(t *testing.T) {
		require.Len(t, effectOfEdit(t, "other").StoppedRequests, 1)
	})
	t.Run("the last step makes the same edit, so the planned timeline proves nothing", func(t *testing.T) {
		require.False(t, effectOfEdit(t, "new").Complete)
	})
}

func TestRows_AreTheSameWithSharedForks(t *testing.T) {
	compared := 0
	for _, seed := range proptest.Seeds(t, 20) {
		g, n := generator{rand.New(rand.NewPCG(seed, 2))}, newNode(t)
		n.write(segment("s", "c1"), flag("p", true, "25"), flag("f", true, "25"))
		for range 5 {
			ramp := flag(pick(g, "f", "p"), true, pick(g, "10", "40", "70", "on", "off"))
			request := pick[fsm.Command](g, ramp, ramp, g.write(pick(g, "s", "p", "f")), setEnabled("p", g.IntN(2) == 0))
			open := fsm.OpenChange{Scope: dev, Title: "request", Commands: []fsm.Command{request}}
			open.StartAt = friday.Add(time.Duration(g.IntN(6)) * time.Hour).UnixMilli()
			if fsm.Check(open) != nil || n.propose(author, open) != nil { // it is invalid, or changes nothing
				continue
			}
			c, _ := n.env().Opened(n.store.State().Index())
			require.NoError(t, n.approveAs(approver, c.ID, n.effect(c.ID).ReviewHash()), "seed %d", seed)
		}
		if edit := g.write(pick(g, "s", "p", "f")); fsm.Check(edit) == nil && g.IntN(2) == 0 {
			_ = n.propose(author, edit) // it may leave a possible stop, or be rejected
		}
		want := n.scheduledRows(n.store.State())
		require.Equal(t, want, n.scheduledRows(n.store.State().SharingForks()), "seed %d", seed)
		for _, c := range n.env().ScheduledChanges() {
			// The verdict on scheduling a request again runs the earlier requests without a fork.
			again := action(c.ID, fsm.ChangeActionSchedule)
			again.At = c.NotBefore
			if v := n.store.State().MergeVerdict(n.env(), c, again); v.LaterConflict != "" {
				require.False(t, coverage.Of(n.store.State().SharingForks(), n.env(), c, n.now).CanRun(), "seed %d", seed)
			}
		}
		compared += len(want)
	}
	require.Greater(t, compared, 20)
}

func TestApproval_OutlastsAFreezeWithAnEnd(t *testing.T) {
	for name, endsEarly := range map[string]bool{"the start time passes": false, "the freeze ends early": true} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(
				flag("ramp", true, "1"),
				fsm.Freeze{Scope: dev, Reason: "holiday", For: model.Duration(monday.Sub(today).Milliseconds())},
			)
			id := n.approved(friday, flag("ramp", true, "100"))
			n.now = friday.Add(time.Hour)
			if endsEarly {
				n.write(fsm.Unfreeze{Scope: dev})
			}
			require.Empty(t, n.effect(id).Uncovered())
			n.now = monday.Add(time.Hour)
			n.write(flag("other", true, "1")) // it ends the expired freeze
			n.mustRun(id)
		})
	}
}
