package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Effect returns the override for the rollout's current weight and rings. Ranges are derived from those of old, so a raise takes the
// candidate from no user, and a decrease removes the most recently added users first.
func (r *Rollout) Effect(old *Effect) *Effect {
	if r.Split != nil {
		return &Effect{Serve: evaluator.Serve{Label: r.Label(), Split: r.extendedSplit()}}
	}
	var ranges []evaluator.Range
	olds := map[string][]evaluator.Range{}
	if old != nil {
		ranges = rangesOf(old.Serve)
		for _, ring := range old.Rings {
			olds[ring.Name] = rangesOf(ring.Serve)
		}
	}
	d := newBucketing(r)
	e := &Effect{Serve: d.split(r.Weight, ranges), Candidate: r.Plan().Target.Value}
	for _, name := range r.Rings {
		ring, _ := r.plan.plan.Ring(name)
		share := ring.Share()
		if r.servesAllUsers() {
			share = All
		}
		e.Rings = append(e.Rings, Ring{Name: name, Segments: ring.Segments, Serve: d.split(share, olds[name])})
	}
	return e
}

// extendedSplit returns the continued split at the current weight. The candidate comes first, because SDKs recognize it by that.
func (r *Rollout) extendedSplit() *evaluator.Split {
	split, weight := *r.Split, max(r.Weight, r.InitialWeight())
	split.Weights = []evaluator.Weight{{Variant: r.Candidate, Weight: int(weight)}, {Variant: r.Stable, Weight: int(All - weight)}}
	if weight > r.InitialWeight() { // imported ranges can exceed their weight by a unit, which Reallocate would take away
		split.Ranges = evaluator.Reallocate(split.Ranges, split.Weights)
	}
	if weight == All {
		split.Missing = r.Candidate
	}
	return &split
}

// InitialWeight returns the candidate's weight in the split that the rollout continues, or 0. No step serves less.
func (r *Rollout) InitialWeight() Percent {
	for _, w := range cmp.Or(r.Split, &evaluator.Split{}).Weights {
		if w.Variant == r.Candidate {
			return Percent(w.Weight)
		}
	}
	return 0
}

// BucketBy returns the attribute by which the rollout assigns users. The empty string stands for targetingKey.
func (r *Rollout) BucketBy() string {
	if r.Split != nil {
		return r.Split.By
	}
	if r.Inherited != nil {
		return r.Inherited.By
	}
	return r.Plan().Target.By
}

// Bucketing returns a split from whose ranges [evaluator.Reallocate] derives the rollout's users at any weight.
func (r *Rollout) Bucketing() *evaluator.Split {
	switch {
	case r.Split != nil:
		return new(*r.Split)
	case r.Inherited != nil && r.Inherited.Salt != "":
		return new(*r.Inherited)
	}
	return newBucketing(r).split(0, nil).Split
}

// servesAllUsers reports whether the rollout serves exactly what its completion will write, so that no user gets the candidate unchecked.
func (r *Rollout) servesAllUsers() bool {
	if r.StartVersion < stateversion.FullWeight {
		return false
	}
	return r.Weight == All
}

func rangesOf(s evaluator.Serve) []evaluator.Range {
	if s.Split == nil {
		return nil
	}
	return s.Split.Ranges
}

// bucketing holds the parameters with which a rollout assigns users to the candidate.
type bucketing struct {
	candidate, stable, label string
	attribute, salt, hash    string
	inherited                []evaluator.Range // those of a former split, or nil
	includesKeyless          bool              // a split of 100 % also serves the candidate to contexts without a key
}

// newBucketing gives each release its own salt, so that different releases do not start with the same users.
func newBucketing(r *Rollout) bucketing {
	d := bucketing{
		candidate:       r.Candidate,
		stable:          r.Stable,
		label:           r.Label(),
		attribute:       r.BucketBy(),
		salt:            cmp.Or(r.Salt, r.ID),
		includesKeyless: r.Plan().Target.Value != nil || r.servesAllUsers(),
	}
	if r.Inherited != nil && r.Inherited.Salt != "" {
		d.salt, d.hash, d.inherited = r.Inherited.Salt, r.Inherited.Hash, r.Inherited.Ranges
	}
	if r.Plan().Resalt && r.Attempt > 1 {
		d.salt = fmt.Sprintf("%s.%d", r.ID, r.Attempt)
	}
	return d
}

// split serves the candidate to weight of the users and the stable variant to the rest. old holds the current ranges, or is nil.
func (b bucketing) split(weight Percent, old []evaluator.Range) evaluator.Serve {
	at := func(w Percent) []evaluator.Weight {
		return []evaluator.Weight{{Variant: b.candidate, Weight: int(w)}, {Variant: b.stable, Weight: int(All - w)}}
	}
	if b.inherited != nil {
		old = b.inherited
	}
	// Start from a split with a weight of 0, so that the first raise allocates ranges like every later one.
	if old == nil {
		old = evaluator.Reallocate(nil, at(0))
	}
	missing := b.stable
	if b.includesKeyless && weight == All {
		missing = b.candidate
	}
	return evaluator.Serve{Label: b.label, Split: &evaluator.Split{By: b.attribute, Salt: b.salt, Hash: b.hash,
		Missing: missing, Weights: at(weight), Ranges: evaluator.Reallocate(old, at(weight))}}
}

// UnreachableReason returns why no user can get the candidate in the snapshot although the rollout has an audience, or "" if some user may.
func (r *Rollout) UnreachableReason(from *evaluator.Snapshot, version int) string {
	shown := r.Weight > 0 || slices.ContainsFunc(r.Rings, func(name string) bool {
		ring, ok := r.Plan().Ring(name)
		return ok && ring.Share() > 0
	})
	if !shown {
		return ""
	}
	unseen := from.UnreachableReason
	if version < stateversion.Keyless {
		unseen = from.UnreachableReasonWithKeys
	}
	return unseen(r.Flag, r.Label(), r.Candidate, r.BucketBy())
}

// Label returns the label of the rollout's evaluation results. If the rollout compares outcomes, the label starts with OwnerExperiment,
// which makes SDKs report exposures. SDKs suppress repeated exposures by label, so it then ends with the attempt and the number of weight
// steps so far, as in experiment/rollout/checkout-42/1/2. A rollout that started before state version 6 has no such suffix.
//
// With a requests metric, the label of a live rollout ends with the attempt, the step that last set a weight or a ring, and the suffix that
// makes SDKs count requests, as in rollout/checkout-42/1.2+requests.
func (r *Rollout) Label() string {
	if r.plan == nil || !r.plan.countsRequests || !r.Phase.Live() {
		return r.exposureLabel()
	}
	step := min(r.Step, len(r.plan.steps)-1)
	for step > 0 && r.plan.steps[step].SetWeight == nil && r.plan.steps[step].SetRing == "" {
		step--
	}
	return fmt.Sprintf("%s/%d.%d+requests", r.exposureLabel(), r.Attempt, step)
}

// exposureLabel returns the label without the part for a requests metric.
func (r *Rollout) exposureLabel() string {
	switch {
	case len(r.Compared) == 0:
		return r.Owner()
	case r.StartVersion < stateversion.ExposureLabels:
		return OwnerExperiment + r.Owner()
	}
	return fmt.Sprintf("%s%s/%d/%d", OwnerExperiment, r.Owner(), r.Attempt, len(r.Rounds))
}

// BaseLabel returns the label of an evaluation result without the attempt and the weight step of a rollout. It does not allocate.
func BaseLabel(label string) string {
	if rest, ok := strings.CutPrefix(strings.TrimPrefix(label, OwnerExperiment), OwnerRollout); ok {
		id, _, _ := strings.Cut(rest, "/")
		return label[:len(label)-len(rest)+len(id)]
	}
	return label
}
