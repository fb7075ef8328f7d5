package direction

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
)

// Plan holds the directions of one planned step: its moves by flag and by rollout target. The state machine stores its encoding, and never
// reads it. A default or rule whose forecast was partial has no entry.
type Plan map[string]map[string][]exposure.Move

// Add records the moves of a step in a default or rule.
func (p Plan) Add(before, after *evaluator.Flag, target string) {
	moves := Moves(before, after, target)
	if len(moves) == 0 {
		return
	}
	// While a flag stays disabled no user loses anything, so the step is no planned reduction. If some users gain, the losses of the others
	// are recorded too, because [IsOvertaken] would otherwise mistake them for a reversal.
	hasGains := slices.ContainsFunc(moves, func(m exposure.Move) bool { return m.To != after.Off })
	if !before.Enabled && !after.Enabled && !hasGains {
		return
	}
	if p[after.Key] == nil {
		p[after.Key] = map[string][]exposure.Move{}
	}
	p[after.Key][target] = append(p[after.Key][target], moves...)
}

// Encode returns the stored form, which is never empty.
func (p Plan) Encode() string { return string(model.MustEncode(p)) }

// Decode reads the result of Encode.
func Decode(stored string) (Plan, error) {
	p := Plan{}
	if err := json.Unmarshal([]byte(stored), &p); err != nil {
		return nil, fmt.Errorf("its planned direction cannot be read: %w", err)
	}
	return p, nil
}

// Targets returns the rollout targets of a flag's rules and default. A config has none.
func Targets(f *evaluator.Flag) (targets []string) {
	if f.Default == nil {
		return nil
	}
	for _, r := range f.Rules {
		targets = append(targets, model.TargetRule+r.ID)
	}
	return append(targets, model.TargetDefault)
}

// IsStep reports whether a schedule sets a flag's variants or its switch once, and without an end. Only such a schedule has a direction.
func IsStep(s *model.Schedule) bool {
	return s != nil && !s.Declared() && s.Cron == "" && s.End == "" && s.Value == nil && s.Action != model.ActionRemoveTarget
}

// Lasting returns what a flag serves apart from its kill, its rollouts, its experiments and its windows. It keeps the rules of a disabled
// flag, with the schedules that apply to them.
func Lasting(f *evaluator.Flag, overrides []model.Override) *evaluator.Flag {
	for _, x := range overrides {
		if x.Schedule != nil && x.Schedule.End == "" && x.Effect != nil {
			f = withEffect(f, x.Controls, x.Effect)
		}
	}
	return f
}

// AfterRun returns what a flag serves once a step has run.
func AfterRun(f *evaluator.Flag, s *model.Schedule) *evaluator.Flag {
	return withEffect(f, s.RolloutTarget(), s.EffectAt(&model.Progress{On: true}))
}

func withEffect(f *evaluator.Flag, target string, effect *model.Effect) *evaluator.Flag {
	switch {
	case effect.Enabled != nil:
		switched := *f
		switched.Enabled = *effect.Enabled
		return &switched
	case effect.Value != nil || model.ServeAt(f, target) == nil:
		return f
	}
	return model.WithServe(f, target, effect.Serve)
}

// Reversal returns why an overtaken step does not run, as the end of a sentence that begins with the step.
func Reversal(before, after *evaluator.Flag, target string) string {
	if slices.ContainsFunc(Moves(before, after, target), func(m exposure.Move) bool { return m.To == after.Off }) {
		return fmt.Sprintf("was planned as a raise of %s, but would now take the feature from users", Name(target))
	}
	return fmt.Sprintf("would now move users of %s in the opposite direction from the planned one", Name(target))
}

// Name returns "the default", or a name such as "rule pilot".
func Name(target string) string {
	if id, isRule := strings.CutPrefix(target, model.TargetRule); isRule {
		return "rule " + id
	}
	return "the " + target
}
