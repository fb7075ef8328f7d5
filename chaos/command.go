package chaos

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// Register returns a flag that serves one string value to all users.
func Register(key, value string) *evaluator.Flag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(
		nil,
		`{"key":%q,"type":"string","enabled":true,"variants":[{"key":"on","value":%q},{"key":"off","value":"off"}],"off":"off","default":{"variant":"on"}}`,
		key,
		value,
	))
	if err != nil {
		panic("chaos: invalid register flag: " + err.Error()) // keys and values come from this package
	}
	return f
}

// Target returns a boolean flag for rollouts and schedules to control.
func Target(key string) *evaluator.Flag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(
		nil,
		`{"key":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
		key,
	))
	if err != nil {
		panic("chaos: invalid target flag: " + err.Error())
	}
	return f
}

// Command returns the state machine command for an input.
func Command(in Input) (fsm.Command, error) {
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: in.Environment}
	switch in.Kind {
	case Put, CAS:
		// An input without a value creates a target flag.
		if in.Value == "" {
			return fsm.PutFlag{Scope: scope, Flag: Target(in.Key)}, nil
		}
		return fsm.PutFlag{Scope: scope, Flag: Register(in.Key, in.Value)}, nil
	case Delete:
		return fsm.DeleteFlag{Scope: scope, Key: in.Key}, nil
	case Enable, Disable:
		return fsm.SetEnabled{Scope: scope, Key: in.Key, Enabled: in.Kind == Enable}, nil
	case Kill:
		return fsm.Kill{Scope: scope, Key: in.Key, Reason: "chaos"}, nil
	case Unkill:
		return fsm.Unkill{Scope: scope, Key: in.Key}, nil
	case Batch:
		b := fsm.Batch{Scope: scope}
		for _, part := range in.Parts {
			c, err := Command(part)
			if err != nil {
				return nil, err
			}
			b.Commands = append(b.Commands, c)
		}
		return b, nil
	}
	return controlCommand(in, scope)
}

// Encoded returns the result of Command in the log's encoding.
func Encoded(in Input) ([]byte, error) {
	c, err := Command(in)
	if err != nil {
		return nil, err
	}
	return fsm.EncodeCommand(c)
}

func promotionCommand(in Input, scope model.Scope) (fsm.Command, error) {
	switch in.Kind {
	case Promote:
		return fsm.OpenPromotion{Scope: scope, Source: Rollouts, Type: fsm.PromotionFull}, nil
	case Step:
		command := fsm.TransitionChange{Scope: scope, ID: in.Key, Action: fsm.ChangeAction(in.Value)}
		if in.Plan != "" {
			at, err := time.Parse(time.RFC3339Nano, in.Plan)
			if err != nil {
				return nil, err
			}
			command.At = at.UnixMilli()
		}
		return command, nil
	}
	return nil, fmt.Errorf("%q is not a write", in.Kind)
}

// controlCommand handles rollouts, freezes and schedules.
func controlCommand(in Input, scope model.Scope) (fsm.Command, error) {
	switch in.Kind {
	case Start:
		plan, err := rollout.ParsePlan([]byte(in.Plan))
		if err != nil {
			return nil, err
		}
		return fsm.StartRollout{Scope: scope, Plan: plan, Supersede: in.Value == "supersede"}, nil
	case Move:
		return fsm.TransitionRollout{Scope: scope, ID: in.Key, Action: model.RolloutAction(in.Value), Reason: "chaos"}, nil
	case Create, Template, Cancel:
		return guardCommand(in, scope), nil
	case Freeze:
		return fsm.Freeze{Scope: scope, Reason: "chaos"}, nil
	case Unfreeze:
		return fsm.Unfreeze{Scope: scope}, nil
	case Schedule:
		s, err := model.DecodeSchedule([]byte(in.Plan))
		if err != nil {
			return nil, err
		}
		return fsm.PutSchedule{Scope: scope, Schedule: s}, nil
	}
	return promotionCommand(in, scope)
}
