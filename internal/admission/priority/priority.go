// Package priority decides which writes a server still accepts when it is short of disk space, memory or capacity. It runs before a write
// is proposed, so a correction needs no state version.
package priority

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// Level is the priority of a write. A shortage rejects the lowest level first.
type Level int

const (
	// Ordinary writes can wait until the shortage has ended.
	Ordinary Level = iota
	// Supporting writes let operators sign in, and keep rollouts, guards, schedules and notifications running. They may use a part of
	// each reserve.
	Supporting
	// Stopping writes reduce a release, or keep a planned one from starting. They are accepted for as long as the log can be appended to.
	// They are everyday edits too, so the API checks them like any other write.
	Stopping
	// Urgent writes turn a feature off or end an access. They are accepted like Stopping writes, and their callers wait for no check.
	Urgent
)

// Of returns the priority of a command in a state. A command that contains others has the lowest priority among them.
func Of(state *fsm.State, command fsm.Command) Level {
	switch c := command.(type) {
	case fsm.KillRollouts, fsm.FireTrigger, fsm.Freeze, fsm.RevokeToken, fsm.OffboardMember, fsm.CloseSession,
		fsm.HoldPlans,    // planned reductions wait for it
		fsm.SetWorkloads, // it is the only way to remove a binding
		fsm.Commit:       // its parts have been admitted with their own priority
		return Urgent
	case fsm.Kill:
		return urgentIf(!c.Update || !isKilled(state, c), Ordinary)
	case fsm.CreateToken: // a kill needs a token
		return urgentIf(c.Everywhere && c.Name == fsm.RecoveryTokenName, Ordinary)
	case fsm.SetEnabled:
		return urgentIf(!c.Enabled, Ordinary)
	case fsm.PutFlag:
		return ofDefinition(state, c)
	case fsm.Restore:
		env, ok := state.Environment(c.Tenant, c.Environment)
		return stoppingIf(ok && c.Object == model.ObjectFlag && fsm.Check(c) == nil && env.AllowsInEmergency(c))
	case fsm.DropSchedule,
		fsm.Revert: // it only ends a batch, whose other commands decide
		return Stopping
	case fsm.PutSchedule:
		return stoppingIf(postponesSchedule(state, c))
	case fsm.SwitchSchedule:
		return urgentIf(!c.Running, Ordinary)
	case fsm.TransitionExperiment:
		return urgentIf(c.Action == model.ExperimentPause, stoppingIf(c.Action == model.ExperimentKeep))
	case fsm.TransitionRollout:
		return ofRolloutAction(c)
	case fsm.EndGuard:
		return urgentIf(!c.Cancel, Ordinary)
	case fsm.Measured:
		return urgentIf(precedesRollback(c), Supporting)
	case fsm.RecordOutcomes: // a rollout fails by the sum of all servers' outcomes, so no single report shows the failure
		return urgentIf(c.Rollout != "", Supporting)
	case fsm.AdvanceSchedule:
		return urgentIf(!c.Recheck && takesFeatureAway(state, c), Supporting)
	case fsm.ExpireKeys:
		return urgentIf(endsTrial(state, c), Supporting)

	case fsm.SignIn, fsm.SignInWorkload, fsm.OpenSession, fsm.EvaluateGates, fsm.BudgetMeasured, fsm.ReportRoutes,
		fsm.EnqueueNotifications, fsm.RecordDeliveries:
		return Supporting

	case fsm.Batch:
		return lowest(state, c.Commands)
	case fsm.Stage:
		if len(c.Fragment) == 0 {
			return lowest(state, c.Commands)
		}
	case fsm.EditChange:
		return stoppingIf(postponesRequest(state, c))
	case fsm.OpenChange:
		return lowest(state, c.Commands)
	case fsm.TransitionChange:
		return ofChangeAction(state, c)
	}
	return Ordinary
}

// MayBeUrgent reports false for an everyday edit whose priority is expensive to determine, and is never Urgent.
func MayBeUrgent(command fsm.Command) bool {
	put, ok := command.(fsm.PutFlag)
	return !ok || put.Flag != nil && !put.Flag.Enabled
}

// OfProposal is Of for an encoded command. One that cannot be decoded is ordinary; admission rejects it anyway.
func OfProposal(state *fsm.State, p *fsm.Proposal) Level {
	command, err := fsm.DecodeCommand(p.Command)
	if err != nil {
		return Ordinary
	}
	return Of(state, command)
}

func urgentIf(condition bool, otherwise Level) Level {
	if condition {
		return Urgent
	}
	return otherwise
}

func stoppingIf(condition bool) Level {
	if condition {
		return Stopping
	}
	return Ordinary
}

func lowest(state *fsm.State, commands []fsm.Command) Level {
	level := Urgent
	for _, c := range commands {
		if level = min(level, Of(state, c)); level == Ordinary {
			break
		}
	}
	return level
}

func isKilled(state *fsm.State, c fsm.Kill) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	return ok && model.Killed(env.Overrides(c.Key))
}

// ofDefinition returns the priority of a whole definition, as the CLI's edits, flag files and Terraform send it.
func ofDefinition(state *fsm.State, c fsm.PutFlag) Level {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok || c.Flag == nil {
		return Ordinary
	}
	stored, ok := env.Flag(c.Flag.Key)
	if !ok || fsm.Check(c) != nil {
		return Ordinary
	}
	before := stored.Flag()
	c.Flag = enddate.Of(c.Flag).Inherit(enddate.Of(before)).Flag
	after := c.Flag.WithRanges(before)
	switch {
	case c.Cuts != "":
		return stoppingIf(env.AllowsInEmergency(c))
	case bytes.Equal(after.Canonical(), stored.Record):
		return Ordinary
	case env.OnlyReducesExposure([]fsm.Command{c}):
		return urgentIf(before.Enabled && !after.Enabled, Stopping)
	}
	return stoppingIf(env.AllowsInEmergency(c) || onlyDisablesRules(before, after))
}

// onlyDisablesRules reports whether after is before with more disabled rules. That stops a pilot, whatever its users get instead.
func onlyDisablesRules(before, after *evaluator.Flag) bool {
	if len(before.Rules) != len(after.Rules) {
		return false
	}
	disabled := *before
	disabled.Rules = slices.Clone(before.Rules)
	for i, rule := range after.Rules {
		disabled.Rules[i].Disabled = disabled.Rules[i].Disabled || rule.Disabled
	}
	return bytes.Equal(disabled.Canonical(), after.Canonical())
}

// ofRolloutAction lets a rollout advance by itself for exactly as long as its measurements are recorded.
func ofRolloutAction(c fsm.TransitionRollout) Level {
	switch c.Action {
	case model.RolloutActionPause, model.RolloutActionAbort, model.RolloutActionDismiss, model.RolloutActionRollback:
		return Urgent
	}
	if c.Rule != "" { // the controller has decided it
		return Supporting
	}
	return Ordinary
}

// precedesRollback reports whether the entry has something that a rollback or a revert waits for: a failure, or what a guard has observed
// about its write.
func precedesRollback(c fsm.Measured) bool {
	failed := func(m model.MetricMeasured) bool { return m.Measurement.Verdict == model.VerdictFailed }
	hasFailure := func(r fsm.RolloutMeasured) bool { return slices.ContainsFunc(r.Metrics, failed) }
	return len(c.Observations) > 0 || slices.ContainsFunc(c.Rollouts, hasFailure) || slices.ContainsFunc(c.Guards, hasFailure)
}

// ofChangeAction gives the actions that lead to a change request's application the priority of its content.
func ofChangeAction(state *fsm.State, c fsm.TransitionChange) Level {
	content := Ordinary
	env, change, ok := state.Change(c.Tenant, c.ID)
	if ok && change.Kind == fsm.ChangeEdit && len(change.Commands()) > 0 {
		content = lowest(state, change.Commands())
	}
	switch c.Action {
	case fsm.ChangeActionApprove, fsm.ChangeActionApply:
		return content
	case fsm.ChangeActionDue:
		return urgentIf(ok && change.OnlyReducesExposure(env) || content == Urgent, Supporting)
	case fsm.ChangeActionCancel, fsm.ChangeActionReject, fsm.ChangeActionReturn:
		return stoppingIf(ok && isScheduledLaunch(env, change))
	case fsm.ChangeActionSchedule:
		return stoppingIf(ok && isScheduledLaunch(env, change) && c.At > change.NotBefore)
	}
	return Ordinary
}

// postponesRequest reports whether an edit moves a scheduled launch to a later time, or removes its time, and keeps its commands.
func postponesRequest(state *fsm.State, c fsm.EditChange) bool {
	env, change, ok := state.Change(c.Tenant, c.ID)
	return ok && isScheduledLaunch(env, change) && c.StartAt != nil && (*c.StartAt == 0 || *c.StartAt > change.NotBefore) &&
		reflect.DeepEqual(c.Commands, change.Commands())
}

func isScheduledLaunch(env *fsm.Environment, c *fsm.Change) bool {
	return c.Status == fsm.ChangeScheduled && !c.OnlyReducesExposure(env)
}
