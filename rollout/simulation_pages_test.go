package rollout_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
	"github.com/hoistflags/hoist/rollout"
)

var runs = flag.Int("runs", 0, "rollouts for each cell of the simulation; 0 runs a few")

// pageSimulation is one rollout of the built-in plan with the controller's measurement. It forms blocks as the collector does.
type pageSimulation struct {
	random                  *rand.Rand
	usersPerDay, noise, bug float64 // noise and bug are fractions of the users

	r      model.Rollout
	now    time.Time
	harmed int
}

const (
	countingDelay = 185 * time.Second // the window, the grace period, the transit, a slot and a measurement
	longestBlock  = 10 * time.Minute
	longestWeight = 7 * 24 * time.Hour
)

// visit adds the users of a period to the counts.
func (s *pageSimulation) visit(arms []model.OutcomeCount, period time.Duration) {
	for left := s.usersPerDay*period.Hours()/24 - s.random.ExpFloat64(); left > 0; left -= s.random.ExpFloat64() {
		arm := 0
		if s.random.Float64()*float64(model.All) < float64(s.r.Weight) {
			arm = 1
		}
		isHarmed := arm == 1 && s.random.Float64() < s.bug
		if isHarmed {
			s.harmed++
		}
		if arms[arm].Users++; isHarmed || s.random.Float64() < s.noise {
			arms[arm].Events++
		}
	}
	s.now = s.now.Add(period)
}

func (s *pageSimulation) countBlock() {
	arms, r := make([]model.OutcomeCount, 2), &s.r
	for end := s.now.Add(longestBlock); s.now.Before(end) && min(arms[0].Users, arms[1].Users) == 0; {
		s.visit(arms, 10*time.Second)
	}
	if arms[0].Users+arms[1].Users == 0 {
		return
	}
	add := func(before model.MetricOutcomes, test sequential.Test) model.MetricOutcomes {
		block := model.OutcomeBlock{Seq: before.Seq + 1, Until: s.now.UnixMilli(), Arms: arms}
		sequential.Score(before, &block, func(int) sequential.Test { return test })
		if !experiment.RolloutReady(r, 0) {
			sequential.WithholdPositive(before, &block, 1)
		}
		after, _ := before.With(block, s.now.UnixMilli())
		return after
	}
	r.Compared[0] = add(r.Before(0, &model.OutcomeBlock{Until: s.now.UnixMilli()}), sequential.ForRollout(r, 0))
	r.AtWeight.Metrics[0] = add(r.AtWeight.Metrics[0], sequential.ForWeight(r, 0))
	r.Compared[0].Accepted = r.Compared[0].Accepted || arms[0].Events+arms[1].Events > 0
	round := &r.Rounds[len(r.Rounds)-1]
	*round = round.With(arms)
	r.AtWeight.Exposed = round.Users
}

// run returns the verdict that has ended the rollout. At 100 %, these sites have too few users for a check.
func (s *pageSimulation) run(started *model.Rollout) model.Verdict {
	s.r = *started
	s.r.Compared, s.r.Rounds = slices.Clone(started.Compared), nil
	for _, weight := range []model.Percent{model.All / 10, model.All / 4, model.All / 2} {
		s.r.Weight, s.r.AtWeight = weight, &model.WeightOutcomes{Metrics: slices.Clone(started.AtWeight.Metrics)}
		s.r.Rounds = append(s.r.Rounds,
			model.ExperimentRound{At: s.now.UnixMilli(), Shares: []model.Percent{model.All - weight, weight}, Users: make([]int64, 2)})
		verdict := model.VerdictUndecided
		for end := s.now.Add(longestWeight); s.now.Before(end) && (verdict == model.VerdictUndecided || verdict == model.VerdictNoData); {
			s.countBlock()
			verdict = rollout.MeasurePages(&s.r, s.now.Add(countingDelay)).Verdict
		}
		if s.visit(make([]model.OutcomeCount, 2), countingDelay); verdict != model.VerdictSuccessful {
			return verdict
		}
	}
	return model.VerdictSuccessful
}

// pageFigures summarizes the rollouts of one cell. The first two fields are percentages, and the others are medians.
type pageFigures struct{ completed, rolledBack, hours, harmed float64 }

func simulatePages(started *model.Rollout, count int, usersPerDay, noise, bug float64) pageFigures {
	var hours, harmed []float64
	verdicts := map[model.Verdict]float64{}
	for seed := range count {
		s := pageSimulation{random: rand.New(rand.NewPCG(uint64(seed), 1)), usersPerDay: usersPerDay, noise: noise, bug: bug}
		s.now = time.UnixMilli(started.CreatedAt)
		verdicts[s.run(started)]++
		hours, harmed = append(hours, s.now.Sub(time.UnixMilli(started.CreatedAt)).Hours()), append(harmed, float64(s.harmed))
	}
	slices.Sort(hours)
	slices.Sort(harmed)
	percent := func(v model.Verdict) float64 { return 100 * verdicts[v] / float64(count) }
	return pageFigures{percent(model.VerdictSuccessful), percent(model.VerdictFailed), hours[count/2], harmed[count/2]}
}

func TestSimulation_PageErrors(t *testing.T) {
	var started *model.Rollout
	withController(t, func(w *world) {
		w.createFlagServingOff("checkout")
		id := w.startPageRollout()
		w.advanceTime(time.Second)
		started = w.rollout(id)
	})
	t.Log("| new users a day | candidate throws for | no unrelated errors | 3 % have one | 15 % have one |")
	for _, row := range []struct{ users, bug float64 }{{3000, 0}, {3000, 1}, {3000, 0.2}, {3000, 0.05}} {
		hasGoals := row.bug != 0.05
		if *runs == 0 && !hasGoals {
			continue
		}
		line := fmt.Sprintf("| %g | %g %% |", row.users, 100*row.bug)
		for _, noise := range []float64{0, 0.03, 0.15} {
			f := simulatePages(started, cmp.Or(*runs, 10), row.users, noise, row.bug)
			line += fmt.Sprintf(" %g/%g, %.1f h, %g |", f.completed, f.rolledBack, f.hours, f.harmed)
			if hasGoals {
				f.assertGoals(t, row.bug, line)
			}
			if row.bug == 0 && noise == 0.03 {
				assert.InEpsilon(t, f.hours, estimateHours(row.users), 0.35, "the start's estimate")
			}
		}
		t.Log(line)
	}
}

func (f pageFigures) assertGoals(t *testing.T, bug float64, cell string) {
	switch bug {
	case 0:
		assert.True(t, f.completed >= 97 && f.rolledBack <= 1, cell)
	case 1:
		assert.True(t, f.rolledBack == 100 && f.harmed <= 30, cell)
	default:
		assert.GreaterOrEqual(t, f.rolledBack, 97.0, cell)
	}
}

func estimateHours(usersPerDay float64) (hours float64) {
	for _, weight := range []model.Percent{model.All / 10, model.All / 4, model.All / 2} {
		d, _ := pageerrors.EstimateDuration(weight, usersPerDay/(24*time.Hour).Seconds())
		hours += d.Hours()
	}
	return hours
}
