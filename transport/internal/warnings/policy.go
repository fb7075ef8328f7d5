package warnings

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// defaultPolicyWarnings lists the policies that a new order or the deletion of an environment changes, because their defaults follow from
// the position of their environment.
func (*Checker) defaultPolicyWarnings(_ context.Context, w *Write) (warnings problem.List) {
	if !w.movesEnvironments {
		return nil
	}
	for _, env := range w.After.Environments(w.Target.Tenant) {
		key := env.Key()
		was, existed := w.Before.Governance(env.Tenant(), key)
		is, _ := w.After.Governance(env.Tenant(), key)
		add := func(setting string, before, after any) {
			warning := problem.New(problem.PolicyChanged, "the %s of %s: %v → %v", setting, key, before, after)
			warnings = append(warnings,
				warning.About(model.ObjectEnvironment, key).WithRemedy("to override this default, set it in the policy"))
		}
		if existed && was.RequiredApprovals != is.RequiredApprovals {
			add("required approvals", was.RequiredApprovals, is.RequiredApprovals)
		}
		if existed && !slices.Equal(was.AllowFrom, is.AllowFrom) {
			add("promotion source", cmp.Or(strings.Join(was.AllowFrom, ", "), "none"), cmp.Or(strings.Join(is.AllowFrom, ", "), "none"))
		}
	}
	return warnings
}
