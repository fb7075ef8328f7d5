package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file holds the rules that differ when a rollout controls a config. model.Effective defines what the config serves meanwhile.

// checkConfigPlan validates a plan for a config, or a plan with a target value, against the definition f.
func checkConfigPlan(f *evaluator.Flag, p *model.Plan) evaluator.Problems {
	switch {
	case f.Kind != evaluator.KindConfig:
		return problem("/target/value", "rollout.value",
			"a flag serves variants, and only a config takes a value; name the variant to roll out")
	case p.Target.Value == nil:
		return problem("/target/variant", "rollout.config", "a config has no variants; give its new value with --value, or as target.value")
	case f.Archived:
		return problem("/flag", "rollout.archived", "the config is archived; unarchive it first")
	case p.Controls != "" && p.Controls != model.TargetDefault:
		return problem("/seat", "rollout.seat", "a config has no rules; remove controls")
	}
	changed := *f
	changed.Value = p.Target.Value
	return withField(changed.Check(), "/target/value")
}

// checkConfigEdit rejects changing the value of a config, or archiving it, while the rollout of the override x controls it. The value is
// what a rollback returns to, and the completion would overwrite an edit.
func (d rolloutDraft) checkConfigEdit(t *itemEdit, x model.Override) error {
	if f, old := t.flagDefinition(), t.before.Flag(); f.Value != nil && f.Value.Equal(*old.Value) && f.Archived == old.Archived {
		return nil
	}
	return withDetail(d.newControlledError(t, x),
		textf("%s controls the config, so you cannot change its value or archive it; %s that first or wait",
			x.Owner, d.env.removalAction(x.Owner)))
}

// killConfig ends the rollout of a config, so that all users get its stored value again. It reports whether there was a rollout. No kill
// override remains, because a config has no off variant.
func (d rolloutDraft) killConfig(c Kill) bool {
	if !d.env.RollsOutConfig(c.Key) {
		return false
	}
	d.haltAllOf(c.Key, withReason(recordf("the config was killed"), c.Reason))
	return true
}

// RollsOutConfig reports whether key is a config that a rollout controls.
func (l *overrideList) RollsOutConfig(key string) bool {
	for _, x := range l.Overrides(key) {
		if x.Effect != nil && x.Effect.Candidate != nil {
			return true
		}
	}
	return false
}
