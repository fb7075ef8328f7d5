package operations_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestFlagEncoder_LastChangeIncludesOverrides(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("staff", "ann")})
	f.putFlags(dev, flagServing(t, "killed", "on"), flagServing(t, "unkilled", "on"), flagServing(t, "window", "off"),
		flagForSegment(t, "shop", "staff"))
	ann, system := f.caller("ann", model.RoleOperator).Actor, model.Actor{Kind: model.ActorSystem}
	f.node.now = time.Now().UTC().Add(time.Minute).Truncate(time.Second)
	changedAt := map[string]time.Time{}
	requireChanged := func(key string, by model.Actor) {
		t.Helper()
		changedAt[key] = f.node.now
		f.node.now = f.node.now.Add(time.Minute)
		got := f.listedFlag(key)
		require.Equal(t, changedAt[key], got.GetChangedAt().AsTime())
		require.Equal(t, [2]string{by.Kind, by.ID}, [2]string{got.GetChangedBy().GetKind(), got.GetChangedBy().GetId()})
	}
	change := func(key string, by model.Actor, c fsm.Command) fsm.Receipt {
		t.Helper()
		receipt := f.applyAs(by, c)
		requireChanged(key, by)
		return receipt
	}
	change("edited", ann, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "edited", "on")})
	change("edited", ann, fsm.Kill{Scope: dev, Key: "edited"})
	change("edited", ann, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "edited", "off")})
	change("killed", ann, fsm.Kill{Scope: dev, Key: "killed"})

	kill := change("unkilled", ann, fsm.Kill{Scope: dev, Key: "unkilled"})
	killedAt := changedAt["unkilled"]
	change("unkilled", ann, fsm.Unkill{Scope: dev, Key: "unkilled"})
	replayed := f.Items.After(flagRef(dev, "unkilled"), &hoistv1.Receipt{Revision: kill.Revision}).FlagState()
	require.Equal(t, killedAt, replayed.GetChangedAt().AsTime())

	after := func(d time.Duration) string { return model.Instant(f.node.now.Add(d).UnixMilli()) }
	change("window", ann, fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
		Flag: "window", Action: model.ActionValue, Variant: "on", Start: after(time.Minute), End: after(2 * time.Minute),
	}})
	advance := fsm.AdvanceSchedule{Scope: dev, Flag: "window", ID: f.env(dev).Overrides("window")[0].Schedule.ID}
	for _, serves := range []string{"Everyone", "Nobody"} {
		change("window", system, advance)
		require.Equal(t, serves, f.listedFlag("window").GetServes())
	}

	change("shop", ann, canaryStart(t, dev, "shop"))
	f.rollBack(f.env(dev).LiveRollouts()[0])
	requireChanged("shop", system)
	require.Equal(t, "Staff (after a rollback)", f.listedFlag("shop").GetServes())

	for last, _ := f.state().AuditHead(); f.state().Audit(0, 1)[0].Seq <= last; {
		batch := fsm.Batch{Scope: dev}
		for i := range 1000 {
			batch.Commands = append(
				batch.Commands,
				fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, fmt.Sprint("f", f.state().Index(), "-", i))},
			)
		}
		f.apply(batch)
	}
	changedAt["unkilled"] = killedAt // only its audit event has the time of an unkill
	for key, want := range changedAt {
		require.Equal(t, want, f.listedFlag(key).GetChangedAt().AsTime(), key)
	}
	require.Equal(t, "ann", f.listedFlag("killed").GetChangedBy().GetId())
	require.Nil(t, f.listedFlag("unkilled").GetChangedBy())
}
