package experiment

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/rollout/outcomes"
	"github.com/hoistflags/hoist/rollout/statistics"
)

// Watched is what a metric says about a rollout that compares people.
type Watched struct {
	Verdict Verdict // Worse, Untrusted, Undecided, or Harmless
	Words   string  // such as "checkout errors: 2.1 % more, 0.9 to 3.3"
	Alone   bool    // everybody has the candidate, so nobody is left to compare with

	// Of those who first saw a variant since the weight last changed. Enough tells whether there are enough to go by.
	Enough            bool
	Candidate, Stable float64
}

// Harmless is the verdict about a rollout that was proven not to be worse by the margin. Where no margin was agreed, nothing can prove
// that, and it is enough that no harm was.
const Harmless Verdict = "harmless"

// harmAlpha is how often, at most, a harmless rollout is ever called harmful, all its metrics together. Nobody is asked before it is
// taken back, so it is rarer than a false alarm of an experiment.
const harmAlpha = 0.01

// Watch reads one metric of a rollout. While the split of people is wrong, nothing is proven.
func Watch(r *fsm.Rollout, metric string) Watched {
	at := slices.IndexFunc(r.Compared, func(m fsm.MetricOutcomes) bool { return m.Metric.Key == metric })
	m, w := r.Compared[at], Watched{Alone: r.Weight == fsm.All}
	if split := splitOf(len(m.Arms), r.Rounds); split.Wrong {
		w.Verdict, w.Words = Untrusted, fmt.Sprintf("people are split %s, so no number can be trusted", split)
		return w
	}
	stable, candidate := m.Arms[0], m.Arms[1]
	if r.RoundOf(m.Until) != len(r.Rounds)-1 {
		stable, candidate = fsm.OutcomeCount{}, fsm.OutcomeCount{} // they are from before the weight changed
	}
	w.Enough = candidate.People >= fewest && (w.Alone || stable.People >= fewest)
	w.Stable, w.Candidate = rate(stable), rate(candidate)
	proofs := m.Evidence[0]
	switch {
	case statistics.Load(proofs.Worse.Most) >= math.Log(float64(len(r.Compared))/harmAlpha):
		w.Verdict = Worse
	case w.Alone, m.Metric.Margin == 0, statistics.Load(proofs.Safe.Most) >= math.Log(1/Alpha):
		w.Verdict = Harmless
	default:
		w.Verdict = Undecided
	}
	w.Words = cmp.Or(m.Metric.Name, m.Metric.Key) + ": " + w.words(m, stable, candidate)
	return w
}

func rate(c fsm.OutcomeCount) float64 { return float64(c.Events) / float64(max(c.People, 1)) }

// words compares the numbers of the present weight. What was proven before it changed is shown with the numbers of that time.
func (w *Watched) words(m fsm.MetricOutcomes, stable, candidate fsm.OutcomeCount) string {
	if w.Verdict == Worse {
		stable, candidate = m.Arms[0], m.Arms[1]
	}
	switch {
	case w.Alone && w.Verdict != Worse:
		text := "nobody is left to compare with"
		if w.Enough {
			text = fmt.Sprintf("%s of %d people; ", percent(w.Candidate), candidate.People) + text
		}
		return text
	case min(stable.People, candidate.People) < fewest && w.Verdict == Worse:
		return "harm was proven"
	case stable.People+candidate.People == 0:
		return fmt.Sprintf("nobody was counted since the weight changed; people are counted %s after they first see a variant", Span(m.Metric.Window.Of()+outcomes.Late))
	case min(stable.People, candidate.People) < fewest:
		return fmt.Sprintf("%d people with the new variant and %d with the old one were counted since the weight changed; a verdict needs %d each", candidate.People, stable.People, fewest)
	}
	d := estimated(measured(m.Metric, stable), measured(m.Metric, candidate), 1)
	direction := 0
	if w.Verdict == Worse {
		direction = 1
		if m.Metric.Good == fsm.GoodUp {
			direction = -1
		}
	}
	text := d.agree(direction).amount(m.Metric.Kind)
	if w.Verdict == Undecided {
		text += "; not decided yet"
	}
	return text
}

func percent(share float64) string { return fmt.Sprintf("%.*f %%", Places(100*share), 100*share) }
