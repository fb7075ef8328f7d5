package rollout_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

func TestFullDisk_ScheduleTakesFeatureAwayButDoesNotLaunch(t *testing.T) {
	const before, after = time.Second, time.Minute // the disk fills up in between
	window := func(action model.Action, variant string) model.Schedule {
		return model.Schedule{Action: action, Variant: variant, Start: instantIn(before), End: instantIn(after)}
	}
	levels := func(weights ...int) model.Schedule {
		s := model.Schedule{Variant: "on", Base: "off", Salt: "s"}
		for i, weight := range weights {
			s.Levels = append(s.Levels, model.Level{At: instantIn(before + time.Duration(i)*after), Weight: weight})
		}
		return s
	}
	for name, c := range map[string]struct {
		declared string
		schedule func() model.Schedule
	}{
		"the end of a window":   {"off", func() model.Schedule { return window(model.ActionValue, "on") }},
		"the last level":        {"off", func() model.Schedule { return levels(100_000, 0) }},
		"an end behind a raise": {"off", func() model.Schedule { return levels(99_999, 100_000, 0) }},
		"a disable": {"on", func() model.Schedule {
			return model.Schedule{Action: model.ActionDisable, Start: instantIn(after)}
		}},
		"a recurring switch to off": {"on", func() model.Schedule {
			return model.Schedule{Action: model.ActionValue, Variant: "off", Cron: "*/2 * * * *", Zone: "UTC"}
		}},
		"a launch waits":              {"off", func() model.Schedule { return levels(0, 100_000) }},
		"the end of a blackout waits": {"on", func() model.Schedule { return window(model.ActionDisable, "") }},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.createFlagServingOff("f")
				record, _ := w.devEnvironment().Flag("f")
				flag := *record.Flag()
				flag.Off, flag.Default = "off", &evaluator.Serve{Variant: c.declared}
				w.mustApply(fsm.PutFlag{Scope: dev, Flag: &flag})
				s := c.schedule()
				s.Flag = "f"
				w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &s})
				w.advanceTime(10 * time.Second)
				w.rejectBelow(priority.Urgent)
				w.advanceTime(5 * time.Minute)
				require.Equal(t, "off", w.devEnvironment().Snapshot().Evaluate("f", evaluator.NewContext("u")).Variant)
			})
		})
	}
}

// emergencyCluster accepts only urgent writes.
type emergencyCluster struct{ *world }

func (c emergencyCluster) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	if priority.OfProposal(c.store.State(), p) < priority.Urgent {
		return fsm.Receipt{}, &model.Error{Kind: model.KindReadOnlyDisk}
	}
	return c.world.Propose(ctx, p)
}

func TestFullDisk_OutcomesRollBackHarmfulRollout(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		id := s.startRollout(fmt.Sprintf(outcomePlanFormat, "", ""))
		s.advanceTime(5 * time.Second)
		full := emergencyCluster{s.world}
		s.whileStopped(func() { s.controller.Cluster = full })
		s.collector = collector.New(collector.Config{Store: s.store, Cluster: full})
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go s.collector.Run(ctx)

		r := s.sendUsersPerSecondWithErrorRates(id, 20, map[string]float64{"off": 0.02, "on": 0.3}, time.Hour)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
	})
}
