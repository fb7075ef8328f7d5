package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

func TestPriority_OfCommands(t *testing.T) {
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	kill, disable := fsm.Kill{Scope: dev, Key: "checkout"}, fsm.SetEnabled{Scope: dev, Key: "checkout"}
	edit := fsm.PutFlag{Scope: dev, Flag: checkoutFlagWith(t, checkoutDisabled)} // it also changes the default
	disableInFile := fsm.PutFlag{Scope: dev, Flag: checkoutFlagWith(t, `"enabled":false,"off":"off","default":{"variant":"off"}`)}
	disabling, editing := f.openChangeOf(dev, disable), f.openChangeOf(dev, edit)
	change := func(id string, action fsm.ChangeAction) fsm.Command {
		return fsm.TransitionChange{Scope: dev, ID: id, Action: action}
	}
	measured := func(verdict model.Verdict) fsm.Command {
		metrics := []model.MetricMeasured{{Measurement: model.Measurement{Verdict: verdict}}}
		return fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Metrics: metrics}}}
	}
	for level, commands := range map[priority.Level]map[string]fsm.Command{
		priority.Urgent: {
			"kill":                     kill,
			"first kill with update":   fsm.Kill{Scope: dev, Key: "checkout", Update: true},
			"disable":                  disable,
			"disable in a file":        fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{disableInFile}},
			"part of a large kill":     fsm.Stage{Scope: dev, Change: "c", Commands: []fsm.Command{kill}},
			"request to disable":       fsm.OpenChange{Scope: dev, Commands: []fsm.Command{disable}},
			"approval of that request": change(disabling, fsm.ChangeActionApprove),
			"scheduled disable":        change(disabling, fsm.ChangeActionDue),
			"abort":                    fsm.TransitionRollout{Scope: dev, Action: model.RolloutActionAbort},
			"automatic rollback":       fsm.TransitionRollout{Scope: dev, Action: model.RolloutActionRollback, Rule: "D2"},
			"automatic revert":         fsm.EndGuard{Scope: dev},
			"failed measurement":       measured(model.VerdictFailed),
			"outcomes of a rollout":    fsm.RecordOutcomes{Scope: dev, Rollout: "r"},
			"trigger":                  fsm.FireTrigger{Scope: dev},
			"revocation":               fsm.RevokeToken{},
		},
		priority.Supporting: {
			"sign-in":               fsm.SignIn{},
			"measurement":           measured(model.VerdictSuccessful),
			"automatic advance":     fsm.TransitionRollout{Scope: dev, Action: model.RolloutActionAdvance, Rule: "D11"},
			"schedule":              fsm.AdvanceSchedule{Scope: dev},
			"experiment's outcomes": fsm.RecordOutcomes{Scope: dev, Experiment: "x"},
			"scheduled edit":        change(editing, fsm.ChangeActionDue),
		},
		priority.Ordinary: {
			"enable":                   fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true},
			"unkill":                   fsm.Unkill{Scope: dev, Key: "checkout"},
			"disable with an edit":     edit,
			"kill with an edit":        fsm.Batch{Scope: dev, Commands: []fsm.Command{kill, edit}},
			"approval of an edit":      change(editing, fsm.ChangeActionApprove),
			"cancellation of disable":  change(disabling, fsm.ChangeActionCancel),
			"promotion of a rollout":   fsm.TransitionRollout{Scope: dev, Action: model.RolloutActionPromote},
			"revert that a user wants": fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "checkout"},
			"cancellation of a guard":  fsm.EndGuard{Scope: dev, Cancel: true},
		},
	} {
		for name, command := range commands {
			t.Run(name, func(t *testing.T) {
				encoded, err := fsm.EncodeCommand(command)
				require.NoError(t, err)
				require.Equal(t, level, priority.OfProposal(f.state(), &fsm.Proposal{Command: encoded}))
			})
		}
	}
	for id, level := range map[string]priority.Level{editing: priority.Stopping, disabling: priority.Ordinary} {
		f.apply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: time.Now().Add(time.Hour).UnixMilli()})
		require.Equal(t, level, priority.Of(f.state(), change(id, fsm.ChangeActionCancel)), "only the cancellation of a release stops one")
	}
	f.apply(kill)
	require.Equal(t, priority.Ordinary, priority.Of(f.state(), fsm.Kill{Scope: dev, Key: "checkout", Update: true}),
		"an update changes what a killed flag serves")
}

func TestPriority_OfWritesThatStopLaunches(t *testing.T) {
	f := newFixture(t)
	previous := f.apply(fsm.PutFlag{Scope: dev, Flag: stringConfig(t, "timeout", "30s")}).Revision
	f.putFlags(dev, booleanFlag(t, "live"), flagServing(t, "planned", "off"), flagServing(t, "ramp", "off"),
		stringConfig(t, "timeout", "1ms"))
	launch := []fsm.Command{fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "planned")}}
	id, at := f.openChangeOf(dev, launch...), hoursAhead(2).UnixMilli()
	change := func(action fsm.ChangeAction, at int64) fsm.Command {
		return fsm.TransitionChange{Scope: dev, ID: id, Action: action, At: at}
	}
	ramp := func(at int64) fsm.Command {
		return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "ramp", Variant: "on", Base: "off", Salt: "s",
			Levels: []model.Level{{At: model.Instant(at), Weight: 50_000}}}}
	}
	edit := func(at int64) fsm.Command {
		return fsm.EditChange{Scope: dev, ID: id, StartAt: &at, Commands: f.storedChange(id).Commands()}
	}
	f.apply(change(fsm.ChangeActionSchedule, at))
	f.apply(ramp(at))
	for level, commands := range map[priority.Level][]fsm.Command{
		priority.Stopping: {
			fsm.PutFlag{Scope: dev, Flag: flagServing(t, "live", "off")},
			fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "timeout", Revision: previous},
			fsm.OpenChange{Scope: dev, Commands: []fsm.Command{fsm.DropSchedule{Scope: dev, Flag: "ramp"}}},
			change(fsm.ChangeActionReject, 0), change(fsm.ChangeActionReturn, 0),
			change(fsm.ChangeActionSchedule, at+1), edit(at + 1), ramp(at + 1),
		},
		priority.Ordinary: {
			launch[0], fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "live")}, fsm.PutFlag{Scope: dev, Flag: stringConfig(t, "timeout", "1s")},
			change(fsm.ChangeActionSchedule, at-1), edit(at - 1), ramp(at - 1),
		},
	} {
		for _, command := range commands {
			encoded, err := fsm.EncodeCommand(command)
			require.NoError(t, err)
			require.Equal(t, level, priority.OfProposal(f.state(), &fsm.Proposal{Command: encoded}), "%s", encoded)
		}
	}
}
