package rollout_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
)

// startPageRollout starts the built-in plan with page errors for the flag checkout.
func (w *world) startPageRollout(steps ...model.Percent) (id string) {
	template := builtinplan.Options{Checks: builtinplan.OnlyPages, Steps: steps}.Template()
	plan, err := json.Marshal(template.PlanFor("checkout", "", model.PlanTarget{Variant: "on"}))
	require.NoError(w.t, err)
	return w.startRollout(string(plan))
}

// visitPages sends one visit of each of some users, from a page that reports errors. Of the candidate's users, every failEvery-th has one.
func (s *simulatedShop) visitPages(users, failEvery int) {
	live, _ := s.store.Live(dev.Tenant, dev.Environment)
	events, withCandidate := collector.Events{FromClient: true}, 0
	for i := range users {
		units := map[string]string{"targetingKey": fmt.Sprint("user-", i)}
		result := live.Snapshot().Evaluate("checkout", evaluator.NewContext(units["targetingKey"]))
		events.Exposures = append(events.Exposures, collector.Exposure{
			Flag:       "checkout",
			Variant:    result.Variant,
			Label:      result.Label,
			Units:      units,
			Attributes: map[string]string{"hoist.errors": "true"},
		})
		if result.Variant == "on" {
			if withCandidate++; failEvery > 0 && withCandidate%failEvery == 0 {
				events.Outcomes = append(events.Outcomes, collector.Outcome{Event: "hoist.error", Units: units})
			}
		}
	}
	_, err := s.collector.Ingest(dev, events)
	require.NoError(s.t, err)
}

func TestPageErrors_DecidesSmallSitesAfterADay_Long(t *testing.T) {
	for name, c := range map[string]struct {
		weight           model.Percent
		users, failEvery int
		advances         bool
		advice           string
	}{
		"regular users":     {weight: model.All / 10, users: 280, advances: true},
		"beyond the margin": {weight: model.All / 2, users: 56, failEvery: 7, advice: "That is too high for a pass"},
		"too few users": {
			weight: model.All / 10, users: 100, advice: "run `hoist rollout start checkout --variant on -e dev --steps 50,100 --supersede`",
		},
		"no pages": {weight: model.All / 10, advice: "Check that the pages have visitors, reportErrors and a targetingKey"},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				id := s.startPageRollout(c.weight, model.All)
				s.advanceTime(time.Minute)
				s.visitPages(c.users, c.failEvery)
				s.advanceTime(23 * time.Hour)
				r := s.rollout(id)
				require.Equal(t, c.weight, r.Weight, sentence.Rollout(r, sentence.Hindrances{}))
				require.Empty(t, r.Waiting(), "the deadline does not run")

				s.advanceTime(3 * time.Hour)
				r = s.rollout(id)
				requireReplays(t, r)
				if c.advances {
					require.Equal(t, model.PhaseCompleted, r.Phase)
					return
				}
				require.Equal(t, c.weight, r.Weight)
				require.True(t, r.WaitsFor(model.ReasonDeadline))
				require.Contains(t, sentence.Rollout(r, sentence.Hindrances{}), c.advice)
				var warnings []string
				for _, e := range r.History() {
					if e.Action == model.RolloutActionWarn {
						warnings = append(warnings, e.Why)
					}
				}
				require.Len(t, warnings, 1)
				require.Contains(t, warnings[0], c.advice)
			})
		})
	}
}

func TestGuardedRollout_StatesMissingUsers(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, model.All/100, func(s *simulatedShop) {
		id := s.startRollout(fmt.Sprintf(outcomePlanFormat, ", noData: pass", ""))
		r := s.sendUsersPerSecondWithErrorRates(id, 2, nil, 10*time.Minute)
		var counted, missing int
		status := sentence.Rollout(r, sentence.Hindrances{})
		_, err := fmt.Sscanf(strings.ReplaceAll(status, ",", ""), "errors has %d users and needs about %d more.",
			&counted, &missing)
		require.NoError(t, err, status)

		for s.rollout(id).Weight == r.Weight {
			s.sendUsersPerSecondWithErrorRates(id, 2, nil, 10*time.Second)
		}
		require.InEpsilon(t, missing, s.users-1200, 0.3, "the estimate holds")
	})
}
