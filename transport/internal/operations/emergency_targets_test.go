package operations_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

func TestEmergency_MovesTargetToOff(t *testing.T) {
	t.Parallel()
	const date, earlier, general = "2990-01-01T00:00:00Z", "2980-01-01T00:00:00Z", "can only reduce exposure"
	type flag = *evaluator.Flag
	for name, c := range map[string]struct {
		stored, written, rejection string
		edit                       func(before, after flag)
	}{
		"undated":        {},
		"date inherited": {stored: date},
		"date removed":   {stored: date, written: evaluator.NoEndDate},
		"date set":       {written: date, rejection: `the end date of "acme"`},
		"date advanced":  {stored: date, written: earlier, rejection: "omit --until"},
		"adds a target": {rejection: general, edit: func(_, after flag) {
			after.Rules[0] = trialFlag(t, `"globex","hooli"`).Rules[0]
		}},
		"other spellings fall through to another variant": {rejection: general, edit: func(before, after flag) {
			before.Rules[0].If[0].IgnoreCase, after.Rules[0].If[0].IgnoreCase = true, true
			before.Variants = append(before.Variants, evaluator.Variant{Key: "beta"})
			before.Default = &evaluator.Serve{Variant: "beta"}
			after.Variants, after.Default = before.Variants, before.Default
		}},
		"a rule precedes the list": {rejection: general, edit: func(before, after flag) {
			rule := trialFlag(t, `"acme"`).Rules[0]
			rule.ID = "pilot"
			before.Rules, after.Rules = append(before.Rules, rule), slices.Insert(after.Rules, 1, rule)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			before, after := datedFlag(t, enddate.Dates{"acme": c.stored, "globex": ""}), excludingFlag(t, enddate.Dates{"acme": c.written})
			before.Default, after.Rules = after.Default, append(trialFlag(t, `"globex"`).Rules, after.Rules...)
			if c.edit != nil {
				c.edit(before, after)
			}
			f.mustPut(dev, before)
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			_, err := f.tryPut(dev, after, &writeOptions{Comment: "incident"})
			require.Equal(t, c.rejection != "", f.servesOn(dev, "trial", "acme"), "%v", err)
			if err != nil {
				requireRejected(t, err, model.KindProtected, c.rejection)
			}
		})
	}
}
