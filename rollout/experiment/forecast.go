package experiment

import (
	"math"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/rollout/statistics"
)

const (
	day     = 24 * time.Hour
	horizon = 90 * day      // nobody waits longer, and rates do not stay the same for so long
	stride  = 6 * time.Hour // of the longest blocks that are foreseen
)

// left is how long it takes until the first treatment is decided, if people keep coming and behaving as they did. 0: nobody can tell.
func left(x *fsm.Experiment, now int64) time.Duration {
	m := x.Metrics[0]
	counted := time.Duration(x.RanFor(now))*time.Millisecond - m.Metric.Window.Of()
	if counted <= 0 || x.State != fsm.ExperimentRunning {
		return 0
	}
	soonest := time.Duration(0)
	for i := 1; i < len(m.Arms); i++ {
		if min(m.Arms[0].People, m.Arms[i].People) < fewest {
			continue
		}
		if d := foresee(x, m, i, counted); soonest == 0 || d < soonest {
			soonest = d
		}
	}
	return soonest
}

// foresee gives a treatment blocks of the size and with the rates that it had so far, and asks the real test.
func foresee(x *fsm.Experiment, m fsm.MetricOutcomes, i int, counted time.Duration) time.Duration {
	two := fsm.MetricOutcomes{Metric: m.Metric, Seq: m.Seq, Arms: []fsm.OutcomeCount{m.Arms[0], m.Arms[i]}, Evidence: []fsm.OutcomeProofs{m.Evidence[i-1]}}
	needed, start := statistics.Store(wanted(x)), two.Arms
	for ahead := time.Minute; ahead < horizon; ahead += min(ahead/4, stride) {
		growth := float64(ahead) / float64(counted)
		block := fsm.OutcomeBlock{Arms: make([]fsm.OutcomeCount, 2)}
		for j, a := range start {
			block.Arms[j] = scaled(a, growth).less(two.Arms[j])
		}
		Evidence(two, &block)
		two, _ = two.With(block, 0)
		if e := two.Evidence[0]; max(e.Better.Most, e.Worse.Most) >= needed {
			return ahead
		}
	}
	return horizon
}

// expected counts people who are not there yet.
type expected fsm.OutcomeCount

// scaled is an arm once it has grown by a share of itself.
func scaled(c fsm.OutcomeCount, growth float64) expected {
	return expected{People: c.People + int64(math.Round(float64(c.People)*growth)), Events: c.Events + int64(math.Round(float64(c.Events)*growth)),
		Sum: c.Sum * (1 + growth), Squares: c.Squares * (1 + growth)}
}

// less is what has come on top of what was there.
func (c expected) less(was fsm.OutcomeCount) fsm.OutcomeCount {
	return fsm.OutcomeCount{People: c.People - was.People, Events: c.Events - was.Events, Sum: c.Sum - was.Sum, Squares: c.Squares - was.Squares}
}
