package operations

import (
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// ifPolicy builds c on condition that the environment has the expected policy. A nil policy is unconditional. The command carries the hash
// of the compared settings, so that fsm also rejects a save that is committed after the comparison.
func ifPolicy(c fsm.SetPolicy, expected *hoistv1.EnvironmentPolicy) commandBuilder {
	if expected == nil {
		return fixedCommand(c)
	}
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, c.Scope)
		if err != nil {
			return nil, err
		}
		if g, _ := state.Governance(c.Tenant, c.Environment); !proto.Equal(expected, wire.EncodeGovernance(g)) {
			return nil, settingConflict(c.Verb(), c.Scope, "policy")
		}
		c.IfSettings = state.SettingsHash(env)
		return c, nil
	})
}

// ifBudget is like ifPolicy, for an error budget.
func ifBudget(c fsm.PutBudget, expected *hoistv1.Budget) commandBuilder {
	if expected == nil {
		return fixedCommand(c)
	}
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, c.Scope)
		if err != nil {
			return nil, err
		}
		if !proto.Equal(budgetDefinition(expected), budgetDefinition(wire.EncodeBudget(env))) {
			return nil, settingConflict(c.Verb(), c.Scope, "error budget")
		}
		c.IfSettings = state.SettingsHash(env)
		return c, nil
	})
}

// budgetDefinition returns a budget without its status. For nil it returns an empty budget.
func budgetDefinition(b *hoistv1.Budget) *hoistv1.Budget {
	return &hoistv1.Budget{
		Objective: b.GetObjective(),
		Period:    b.GetPeriod(),
		Interval:  b.GetInterval(),
		Address:   b.GetAddress(),
		Source:    b.GetSource(),
		Bad:       b.GetBad(),
		Total:     b.GetTotal(),
	}
}

func settingConflict(verb string, scope model.Scope, setting string) error {
	return scope.Target(model.ObjectEnvironment, scope.Environment).Annotate(&model.Error{Kind: model.KindConflict, Op: verb,
		Detail: "the " + setting + " was changed meanwhile; read it again and repeat the change"})
}

// checkHasRevision rejects an expected revision that could not detect a concurrent write, because the object has no revision of its own.
// A freeze is a stop, so it runs nevertheless.
func checkHasRevision(cmd fsm.Command, expected *uint64) error {
	if expected == nil {
		return nil
	}
	object, remedy := "", "omit it"
	switch cmd.(type) {
	case fsm.SetPolicy:
		object, remedy = "a policy", "use hoist env policy --if-policy, or SetPolicyRequest.expected"
	case fsm.PutBudget:
		object, remedy = "an error budget", "omit it, or use SetBudgetRequest.expected"
	case fsm.OrderEnvironments:
		object = "the order of environments"
	case fsm.Unfreeze:
		object = "a freeze"
	case fsm.PutMetric, fsm.DeleteMetric:
		if *expected == 0 { // "must not exist" is checked
			return nil
		}
		object = "a metric"
	default:
		return nil
	}
	return &model.Error{Kind: model.KindInvalid, Op: cmd.Verb(),
		Detail: object + " has no revision, so an expected revision cannot detect a concurrent change; " + remedy}
}
