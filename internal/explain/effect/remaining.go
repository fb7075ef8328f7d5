package effect

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/flagrule"
)

// Remaining describes the users who get the candidate of a stopped rollout from the flag itself. The zero value stands for no users.
type Remaining struct {
	Text        string // plain sentences
	KillCommand string // empty if a kill would serve the candidate
}

// RemainingUsers returns who still gets the candidate of an aborted or rolled back rollout: by a split, a rule or a target. It returns no
// users once a later rollout has taken over the same default or rule.
func RemainingUsers(env *fsm.Environment, r *model.Rollout) Remaining {
	record, ok := env.Flag(r.Flag)
	if !ok || !r.Phase.Retriable() || r.Plan().Target.Value != nil || record.Created > r.Revision || isTakenOver(env, r) {
		return Remaining{}
	}
	d, sentences := describeServed(env, fsm.EffectBetween(env, env).After, r.Flag), []string(nil)
	claims := d.claims()
	for _, c := range claims {
		sentences = append(sentences, d.describeRemaining(c, r.Candidate)...)
	}
	isServed := slices.ContainsFunc(d.after, func(x decision) bool { return !x.never && x.serve.variantSize(r.Candidate) > 0 })
	if len(sentences) > maxNamed || len(claims) > maxRows && isServed {
		sentences = append(sentences[:min(len(sentences), maxNamed)], "Further rules or the default can still serve “"+r.Candidate+"”.")
	}
	remaining := Remaining{Text: Plain(joinSentences(sentences))}
	if len(sentences) > 0 && !flagrule.HasOffValue(record.Flag(), r.Candidate) && !model.Killed(env.Overrides(r.Flag)) {
		remaining.KillCommand = "hoist flag kill " + r.Flag + " -e " + env.Key()
	}
	return remaining
}

func isTakenOver(env *fsm.Environment, r *model.Rollout) bool {
	return slices.ContainsFunc(env.Rollouts(), func(other *model.Rollout) bool {
		return other.Flag == r.Flag && other.Seat == r.Seat && other.Revision > r.Revision && !other.Phase.Retriable()
	})
}

// variantSize returns how much of the hash space gets a variant.
func (s serve) variantSize(variant string) (size uint64) {
	for _, x := range shares(s) {
		if x.result.variant == variant {
			size += x.size
		}
	}
	return size
}

// describeRemaining returns the sentences about those users of a claim who get a variant.
func (d *difference) describeRemaining(c *claim, variant string) (sentences []string) {
	users, size := d.usersOf(c), c.after.variantSize(variant)
	subject, verb := users.subject(), " still get “"
	switch {
	case size < hashSpace:
		subject = percentText(size) + " of " + choose(subject == everyone, "all users", subject)
	case subject == everyone || len(users.keys) == 1:
		verb = " still gets “"
	}
	if size > 0 {
		sentences = append(sentences, upperFirst(subject)+verb+variant+"”"+users.proviso+exceptionsText(c.unless)+".")
	}
	if size < hashSpace && c.after.keyless.variant == variant {
		sentences = append(sentences, "Users without "+quote(c.after.bucketing.by)+" can still get “"+variant+"”.")
	}
	return sentences
}
