package effect

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// Remaining describes the users who get the candidate of a stopped rollout from the flag itself. The zero value stands for no users.
type Remaining struct {
	Text        string // plain sentences
	KillCommand string // set if a kill moves only these users
	EditCommand string // set instead if they must move to another variant than the off variant
}

// RemainingUsers returns who still gets the candidate of an aborted or rolled back rollout: by a split, a rule or a target. It returns no
// users once a later rollout has taken over the same default or rule. See [Options.CountKeys] for countKeys.
func RemainingUsers(env *fsm.Environment, r *model.Rollout, countKeys bool) Remaining {
	f := flagAfterStop(env, r)
	if f == nil {
		return Remaining{}
	}
	d, sentences := describeServed(env, fsm.EffectBetween(env, env).After, r.Flag), []string(nil)
	d.countsKeys = countKeys
	claims := d.claims()
	if r.InitialWeight() > 0 { // the users of the split come first
		slices.SortStableFunc(claims, func(a, b *claim) int { return min(len(b.after.ranges), 2) - min(len(a.after.ranges), 2) })
	}
	for _, c := range claims {
		sentences = append(sentences, d.describeRemaining(c, r.Candidate)...)
	}
	isServed := slices.ContainsFunc(d.after, func(x decision) bool { return !x.never && x.serve.variantSize(r.Candidate) > 0 })
	if len(sentences) > maxNamed || len(claims) > maxRows && isServed {
		sentences = append(sentences[:min(len(sentences), maxNamed)], "Further rules or the default can still serve “"+r.Candidate+"”.")
	}
	remaining := Remaining{Text: Plain(joinSentences(sentences))}
	isHealthy := func(x share) bool {
		return x.result.variant != r.Candidate && x.result != d.off && (f.Off == "" || !flagrule.HasOffValue(f, x.result.variant))
	}
	isInRule := func(x decision) bool {
		return !x.never && x.kind == ruleDecision && x.serve.variantSize(r.Candidate) > 0
	}
	switch {
	case len(sentences) == 0 || flagrule.HasOffValue(f, r.Candidate) || model.Killed(env.Overrides(r.Flag)):
	case !slices.ContainsFunc(d.after, func(x decision) bool { return !x.never && slices.ContainsFunc(shares(x.serve), isHealthy) }):
		remaining.KillCommand = "hoist flag kill " + r.Flag + " -e " + env.Key()
	case f.Default.Split != nil && flagrule.WeightsOf(*f.Default)[r.Candidate] > 0 &&
		slices.Equal(flagrule.OtherVariants(f.Default.Split, r.Candidate), []string{r.Stable}):
		remaining.EditCommand = stableDefaultCommand(env, f, r)
		remaining.Text += ifTrue(slices.ContainsFunc(d.after, isInRule), " Rules and targets must be edited separately from the default.")
	default:
		remaining.EditCommand = "hoist flag edit " + r.Flag + " -e " + env.Key() +
			ifTrue(env.Policy().Protects(env.Key()), " --change TITLE")
	}
	return remaining
}

// stableDefaultCommand returns the command that gives the stable variant to all users of the default's split. In a protected environment,
// it is an emergency change if that is allowed.
func stableDefaultCommand(env *fsm.Environment, f *evaluator.Flag, r *model.Rollout) string {
	command := "hoist flag set " + r.Flag + " --default " + r.Stable + " -e " + env.Key()
	if !env.Policy().Protects(env.Key()) {
		return command
	}
	put := fsm.PutFlag{Flag: model.WithServe(f, model.TargetDefault, evaluator.Serve{Variant: r.Stable})}
	return command + choose(env.AllowsInEmergency(put), " --comment REASON", " --change TITLE")
}

// RemainingWeight returns the weight with which a default or rule still serves the candidate of a rollout that has returned to its split.
// Unlike RemainingUsers, it is cheap enough for lists.
func RemainingWeight(env *fsm.Environment, r *model.Rollout) int {
	if r.InitialWeight() == 0 && r.Kept == nil {
		return 0
	}
	f := flagAfterStop(env, r)
	if f == nil || Status(f, env.Overrides(r.Flag)) != "on" {
		return 0
	}
	if serve := model.ServeAt(model.Effective(f, env.Overrides(r.Flag)), r.Controls); serve != nil {
		return flagrule.WeightsOf(*serve)[r.Candidate]
	}
	return 0
}

// flagAfterStop returns the flag of an aborted or rolled back rollout. It returns nil for a config, and if the rollout no longer matters.
func flagAfterStop(env *fsm.Environment, r *model.Rollout) *evaluator.Flag {
	record, ok := env.Flag(r.Flag)
	if !ok || !r.Phase.Retriable() || r.Plan().Target.Value != nil || record.Created > r.Revision || isTakenOver(env, r) {
		return nil
	}
	return record.Flag()
}

func isTakenOver(env *fsm.Environment, r *model.Rollout) bool {
	return slices.ContainsFunc(env.Rollouts(), func(other *model.Rollout) bool {
		return other.Flag == r.Flag && other.Controls == r.Controls && other.Revision > r.Revision && !other.Phase.Retriable()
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
		sentences = append(sentences, upperFirst(subject)+verb+variant+"”"+users.proviso+d.exceptionsText(c.unless)+".")
	}
	if size < hashSpace && c.after.keyless.variant == variant {
		sentences = append(sentences, "Users without "+quote(c.after.bucketing.by)+" can still get “"+variant+"”.")
	}
	return sentences
}
