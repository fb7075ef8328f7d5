package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestMaxStep_ChecksShareClauseWithAlternatives(t *testing.T) {
	const (
		staff    = `{"attribute":"staff","operator":"exists"}`
		testers  = `{"attribute":"tester","operator":"exists"}`
		customer = `{"attribute":"staff","operator":"exists","negate":true}`
	)
	share := func(of string) string {
		return `{"attribute":"targetingKey","operator":"share","values":["` + of + `"],"salt":"s"}`
	}
	either := func(a, b string) string { return `{"operator":"any","clauses":[` + a + `,` + b + `]}` }
	notBoth := func(a, b string) string { return `{"operator":"all","negate":true,"clauses":[` + a + `,` + b + `]}` }
	rule := func(condition string) fsm.Command {
		f := flagServingOff("b")
		return putFlagCommand(t, f[:len(f)-1]+`,"rules":[{"id":"some","if":[`+condition+`],"then":{"variant":"on"}}]}`)
	}
	few := either(staff, share("10%"))
	for name, c := range map[string]struct {
		previous, is string
		rise         int // 0 if the change is allowed
	}{
		"it grows":                   {few, either(staff, share("90%")), 80},
		"it grows by one step":       {few, either(staff, share("30%")), 0},
		"it is added":                {staff, either(staff, share("50%")), 50},
		"it is taken away":           {few, staff, 0},
		"the alternative goes":       {few, share("90%"), 80},
		"the alternative is another": {few, either(testers, share("10%")), 0},
		"deeper":                     {either(testers, few), either(testers, either(staff, share("90%"))), 80},
		"negated":                    {notBoth(customer, share("90%")), notBoth(customer, share("10%")), 80},
		"no share at all":            {either(staff, testers), customer, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(rule(c.previous))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
			if c.rise == 0 {
				n.mustApply(rule(c.is))
				return
			}
			require.Contains(t, n.requireRejected(model.KindInvalid, rule(c.is)).Detail, fmt.Sprintf("would rise by %d%%", c.rise))
		})
	}
	old := nodeAtOldestVersion(t)
	old.raiseStateVersion(2)
	require.Error(t, old.store.State().CheckSupported(rule(few)), "older logs replay without this rule")
}
