package operations

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// flagEnabling is the edit with which the start of a rollout or an experiment enables its flag. The zero value is no edit.
type flagEnabling struct {
	enabled *evaluator.Flag // the flag as it is written
	since   uint64          // the revision at which the flag was read
}

// enableFlag returns the edit that enables a disabled flag. Its default and the part that the start controls then serve the off variant,
// which all users had. The state machine reports a flag that is missing, archived or a config. code is that of the error.
func enableFlag(state *fsm.State, env *fsm.Environment, key, controls, code string) (flagEnabling, error) {
	record, ok := env.Flag(key)
	if !ok {
		return flagEnabling{}, nil
	}
	flag, options := record.Flag(), "-e "+env.Key()+warnings.ChangeOptionIn(env)
	switch schedule := warnings.HoldingSchedule(env, key, false); {
	case schedule != "" && !flag.Archived:
		remedy := fmt.Sprintf("hoist flag schedule delete %s %s", schedule, options)
		if flag.Enabled { // the deletion alone would release the flag
			remedy = fmt.Sprintf("hoist flag disable %s %s && %s", key, options, remedy)
		}
		return flagEnabling{}, FieldProblem("/enable", code,
			fmt.Sprintf("schedule %s keeps the flag disabled; to start from what users get now, first run: %s", schedule, remedy))
	case flag.Enabled || flag.Archived || flag.Kind == evaluator.KindConfig:
		return flagEnabling{}, nil
	case flag.Off == "":
		return flagEnabling{}, FieldProblem("/enable", code,
			"the flag has no off variant for its users to keep; choose one: hoist flag set "+key+" --off VARIANT "+options)
	}
	off := evaluator.Serve{Variant: flag.Off}
	flag = model.WithServe(model.WithServe(flag, model.TargetDefault, off), cmp.Or(controls, model.TargetDefault), off)
	if schedule := warnings.HoldingSchedule(env, key, true); schedule != "" && !reflect.DeepEqual(flag, record.Flag()) {
		return flagEnabling{}, FieldProblem("/enable", code, fmt.Sprintf(
			"schedule %s keeps the flag enabled, so its users do not start from %s; to keep what they get: hoist flag enable %s %s; "+
				"to return them to %[2]s: hoist flag disable %[3]s %[4]s", schedule, flag.Off, key, options))
	}
	flag.Enabled = true
	return flagEnabling{enabled: flag, since: state.Index()}, nil
}

// followedBy returns one write that makes the edit and then runs start.
func (e flagEnabling) followedBy(scope model.Scope, start fsm.Command) fsm.Command {
	if e.enabled == nil {
		return start
	}
	return fsm.Batch{Scope: scope, Since: e.since, Commands: []fsm.Command{fsm.PutFlag{Scope: scope, Flag: e.enabled}, start}}
}
