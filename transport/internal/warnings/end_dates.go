package warnings

import (
	"fmt"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/revival"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// endDateWarnings names the keys that a write leaves out, and those that it makes permanent as a side effect. startAt may be empty.
func endDateWarnings(state *fsm.State, c fsm.Command, startAt string) (warnings problem.List) {
	const maxItems = 20
	notices := state.EndDateNotices(c, max(changereview.CurrentTime(state).UnixMilli(), enddate.Parse(startAt)))
	for _, n := range notices[:min(len(notices), maxItems)] {
		if len(n.LeftOut) > 0 {
			warnings = append(warnings, problem.New(problem.EndDatePassed, "%s", LeftOutText(n.Node, n.LeftOut)))
		}
		if len(n.Revived) > 0 {
			warnings = append(warnings, problem.New(problem.EndDateRemoved, "%s", revivedText(n.Node, n.Revived)))
		}
		if len(n.Removed) > 0 {
			warnings = append(warnings, problem.New(problem.EndDateRemoved,
				"%s loses the end date of %s, because the copied version has none; set the date again with --until",
				nodeText(n.Node), revival.KeysText(n.Removed)))
		}
	}
	if more := len(notices) - maxItems; more > 0 {
		warnings = append(warnings, problem.New(problem.EndDatePassed, "%d more items lose expired keys or end dates", more))
	}
	return append(warnings, forcedRevivalWarnings(state, c)...)
}

// OfRevivedKeys names the expired keys that a put adds again without a date. The server cannot distinguish a caller who wants that
// from a client that repeats an old definition, such as a Terraform provider that does not know end dates.
func OfRevivedKeys(state *fsm.State, scope model.Scope, put fsm.Command) problem.List {
	if env, ok := state.Environment(scope.Tenant, scope.Environment); ok {
		if keys := env.RevivedKeys(put, changereview.CurrentTime(state).UnixMilli()); len(keys) > 0 {
			t := fsm.TargetOf(put)
			return problem.List{problem.New(problem.EndDateRemoved, "%s", revivedText(string(t.Object)+"/"+t.Key, keys))}
		}
	}
	return nil
}

func revivedText(node string, dates enddate.Dates) string {
	return fmt.Sprintf("%s gets back a key that has expired, now without an end date: %s; if that is not intended, remove the key",
		nodeText(node), revival.KeysText(dates))
}

func LeftOutText(node string, dates enddate.Dates) string {
	return fmt.Sprintf("%s leaves out %s, whose end date is before this write; to add a key again, give it a later date or none",
		nodeText(node), revival.KeysText(dates))
}

// forcedRevivalWarnings names the targets that a forced rollback makes permanent. Those whose dates have passed have a notice instead.
func forcedRevivalWarnings(state *fsm.State, c fsm.Command) (warnings problem.List) {
	if action, ok := c.(fsm.TransitionChange); !ok || !action.Force {
		return nil
	}
	for _, r := range state.Revivals(c) {
		passed := r.Dates.Due(changereview.CurrentTime(state).UnixMilli())
		if r = r.Filter(func(key string) bool { return passed[key] == "" }); !r.IsEmpty() {
			warnings = append(warnings, problem.New(problem.EndDateRemoved, "%s; remove them, or set their dates again", r.Summary()))
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more flags get targets without their end dates")
}
