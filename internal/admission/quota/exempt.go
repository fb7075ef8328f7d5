package quota

import (
	"bytes"
	"iter"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

// isExempt reports whether a command passes whatever the size of the state. That holds for mitigations, for the writes that end one, for
// removals, and for what running rollouts and access to the cluster need. A command that contains others is checked by its content.
func isExempt(state *fsm.State, by model.Actor, command fsm.Command) bool {
	all := func(commands iter.Seq[fsm.Command]) bool {
		for c := range commands {
			if !isExempt(state, model.Actor{}, c) {
				return false
			}
		}
		return true
	}
	switch c := command.(type) {
	case fsm.Batch:
		return all(slices.Values(c.Commands))
	case fsm.Commit:
		return all(state.StagedCommands(c))
	case fsm.OpenChange:
		return len(c.Commands) > 0 && all(slices.Values(c.Commands))
	case fsm.TransitionChange:
		_, change, ok := state.Change(c.Tenant, c.ID)
		switch {
		case c.Action == fsm.ChangeActionCancel, c.Action == fsm.ChangeActionReject, c.Action == fsm.ChangeActionRollback,
			ok && (change.Kind == fsm.ChangeReview || change.Reverts != ""),
			ok && len(change.Commands()) > 0 && all(slices.Values(change.Commands())):
			return true
		case c.Action == fsm.ChangeActionDue: // the cluster only executes what a user has requested
			return priority.Of(state, c) > priority.Supporting
		}

	case fsm.Kill, fsm.Unkill, fsm.SetEnabled, fsm.Unfreeze, fsm.SwitchSchedule, fsm.EndGuard, fsm.ResolveGuard,
		fsm.BootstrapToken, fsm.CreateToken,
		fsm.SetArchived, fsm.DeleteFlag, fsm.DeleteSegment, fsm.DeleteEnvironment, fsm.DeleteTenant, fsm.DeleteExperiment, fsm.DeleteMetric,
		fsm.DeleteRoute, fsm.DeleteTemplate, fsm.DeleteNotificationTarget:
		return true
	case fsm.Restore: // an earlier segment can be as large as the whole quota
		return c.Object == model.ObjectFlag
	case fsm.EditMembers:
		return len(c.Add) == 0 || blocksFewUsers(state, c)
	case fsm.TransitionRollout:
		return c.Action != model.RolloutActionRetry
	case fsm.PutFlag:
		if onlyEnables(state, c) || onlySetsSmallValue(state, c) {
			return true
		}
	}
	return by.Kind == model.ActorSystem || priority.Of(state, command) > priority.Ordinary
}

// onlyEnables reports whether a whole definition, as flag files and Terraform send it, differs from the stored one only by being enabled.
func onlyEnables(state *fsm.State, c fsm.PutFlag) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok || c.Flag == nil || !c.Flag.Enabled {
		return false
	}
	stored, ok := env.Flag(c.Flag.Key)
	if !ok {
		return false
	}
	before := state.Decode(stored)
	if before.Enabled {
		return false
	}
	disabled := *c.Flag.WithRanges(before)
	disabled.Enabled = false
	return bytes.Equal(disabled.Canonical(), stored.Record)
}

// maxExemptValue is the size in bytes of the largest value that a config can get above the quota.
const maxExemptValue = 1024

// onlySetsSmallValue reports whether a definition changes nothing but the value of a config. A config has no off variant, so that is how
// an operator mitigates with it. The limit of its history bounds the growth.
func onlySetsSmallValue(state *fsm.State, c fsm.PutFlag) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok || c.Flag == nil || c.Flag.Kind != evaluator.KindConfig || c.Flag.Value == nil {
		return false
	}
	stored, ok := env.Flag(c.Flag.Key)
	if !ok || len(c.Flag.Value.AppendJSON(nil)) > maxExemptValue {
		return false
	}
	unchanged := *c.Flag
	unchanged.Value = state.Decode(stored).Value
	return bytes.Equal(unchanged.Canonical(), stored.Record)
}
