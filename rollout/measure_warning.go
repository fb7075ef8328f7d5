package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// warn notifies of a finding that an operator should look at, once for each deciding metric and weight.
func (s *session) warn(at objectKey, r *model.Rollout, spec *model.Metric, text string) {
	subject := "Metric " + spec.Name + ": "
	hasWarned := hasEventInAttempt(r, func(e model.Event) bool {
		return e.Move == model.RolloutActionWarn && e.Weight == r.Weight && strings.HasPrefix(e.Why, subject)
	})
	if !hasWarned && !r.Plan().DryRun(spec.Name) {
		s.notify(at, r, model.RolloutActionWarn, subject+text)
	}
}

// warnOfDoubtfulPass notifies of a measurement that has passed without checking all that its plan intends.
func (s *session) warnOfDoubtfulPass(at objectKey, r *model.Rollout, spec *model.Metric, m *model.Measurement) {
	if m.Verdict == model.VerdictSuccessful && phrase.CastsDoubt(m.Detail) {
		s.warn(at, r, spec, fmt.Sprintf("%s. The rollout continues; stop it with %s.", m.Detail, rolloutCommand("abort", at)))
	}
}

func rolloutCommand(action string, at objectKey) string {
	return fmt.Sprintf("`hoist rollout %s %s -e %s`", action, at.id, at.environment)
}

func hasEventInAttempt(r *model.Rollout, matches func(model.Event) bool) bool {
	return slices.ContainsFunc(r.History(), func(e model.Event) bool { return e.Attempt == r.Attempt && matches(e) })
}

// notify records a warning or an alarm, unless the rollout has had another transition since it was measured. The next measurement then
// tries again. It may be called from any goroutine.
func (s *session) notify(at objectKey, measured *model.Rollout, action model.RolloutAction, text string) {
	state := s.controller.Store.State()
	if state.ClusterVersion() < stateversion.RolloutAlarms {
		return
	}
	if env, ok := state.Environment(at.tenant, at.environment); ok {
		if r, ok := env.Rollout(at.id); ok && r.Seq == measured.Seq {
			s.proposeTransition(at, r, Decision{Move: action, Why: text})
		}
	}
}
