package model

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Effect is what the place serves at the rollout's weight and rings. Ranges grow out of the old ones, so raising a
// weight moves nobody back and lowering it gives back the last units first.
func (r *Rollout) Effect(old *Effect) *Effect {
	var ranges []evaluator.Range
	olds := map[string][]evaluator.Range{}
	if old != nil {
		ranges = rangesOf(old.Serve)
		for _, ring := range old.Rings {
			olds[ring.Name] = rangesOf(ring.Serve)
		}
	}
	d := drawOf(r)
	e := &Effect{Serve: d.split(r.Weight, ranges)}
	for _, name := range r.Rings {
		ring, _ := r.plan.plan.Ring(name)
		e.Rings = append(e.Rings, Ring{Name: name, Segments: ring.Segments, Serve: d.split(ring.Share(), olds[name])})
	}
	return e
}

func rangesOf(s evaluator.Serve) []evaluator.Range {
	if s.Split == nil {
		return nil
	}
	return s.Split.Ranges
}

// draw is how a rollout chooses who gets the candidate.
type draw struct{ candidate, stable, label, by, salt string }

// drawOf gives each rollout a salt of its own: two rollouts do not always try their changes on the same people first.
func drawOf(r *Rollout) draw {
	d := draw{candidate: r.Candidate, stable: r.Stable, label: r.Label(), by: r.Plan().Target.By, salt: r.ID}
	if r.Plan().Resalt && r.Attempt > 1 {
		d.salt = fmt.Sprintf("%s.%d", r.ID, r.Attempt)
	}
	return d
}

// split gives a share of people the candidate, and all others the stable variant. old are the ranges that stand there now;
// nil: none do.
func (d draw) split(weight Percent, old []evaluator.Range) evaluator.Serve {
	at := func(w Percent) []evaluator.Weight {
		return []evaluator.Weight{{Variant: d.candidate, Weight: int(w)}, {Variant: d.stable, Weight: int(All - w)}}
	}
	// Begin with a split in which nobody has the candidate. So the first share is taken in the same way as every later raise.
	if old == nil {
		old = evaluator.Reallocate(nil, at(0))
	}
	return evaluator.Serve{Label: d.label, Split: &evaluator.Split{By: d.by, Salt: d.salt,
		Missing: d.stable, Weights: at(weight), Ranges: evaluator.Reallocate(old, at(weight))}}
}

// VersionKeyless is the state version that knows people who lack the attribute by which a flag draws.
const VersionKeyless = 3

// UnseenBy says why nobody sees the candidate in what an environment serves, though the rollout shows it; empty: somebody may.
func (r *Rollout) UnseenBy(from *evaluator.Snapshot, version int) string {
	shown := r.Weight > 0 || slices.ContainsFunc(r.Rings, func(name string) bool {
		ring, ok := r.Plan().Ring(name)
		return ok && ring.Share() > 0
	})
	if !shown {
		return ""
	}
	unseen := from.Unseen
	if version < VersionKeyless {
		unseen = from.UnseenWithKeys
	}
	return unseen(r.Flag, r.Label(), r.Candidate, r.Plan().Target.By)
}

// Label is what evaluations say that the rollout decided. Programs report what people were shown where it begins as that of an experiment.
func (r *Rollout) Label() string {
	if len(r.Compared) > 0 {
		return OwnerExperiment + r.Owner()
	}
	return r.Owner()
}
