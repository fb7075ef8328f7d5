package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The evaluator confirms each reduction: no user may get another result than before, except for off.
func TestOnlyReducesExposure(t *testing.T) {
	serve := func(variant string) string { return fmt.Sprintf(`{"variant":%q}`, variant) }
	split := func(a string, percent int, b, more string) string {
		return fmt.Sprintf(`{"split":{"weights":[{"variant":%q,"weight":%d},{"variant":%q,"weight":%d}]%s}}`,
			a, percent*1000, b, (100-percent)*1000, more)
	}
	rule := func(id, keys, variant string) string {
		return fmt.Sprintf(`{"id":%q,"if":[{"attribute":"targetingKey","operator":"in","values":[%s]}],"then":%s}`,
			id, keys, serve(variant))
	}
	flag := func(enabled bool, rules, otherwise string) string {
		return fmt.Sprintf(`{"key":"f","type":"string","enabled":%t,"off":"off","rules":[%s],"default":%s,
			"variants":[{"key":"a","value":"a"},{"key":"b","value":"b"},{"key":"off","value":"off"}]}`, enabled, rules, otherwise)
	}
	serving := func(otherwise string) string { return flag(true, "", otherwise) }
	ruled := func(clause, then, otherwise string) string {
		return flag(true, `{"id":"r","if":[`+clause+`],"then":`+then+`}`, serve(otherwise))
	}
	listed := func(fields, keys string) string { return ruled(`{`+fields+`,"values":[`+keys+`]}`, serve("a"), "off") }
	const keyIn, keyStartsWith = `"attribute":"targetingKey","operator":"in"`, `"attribute":"targetingKey","operator":"starts-with"`
	half, quarter := split("a", 50, "off", ""), func(more string) string { return split("a", 25, "off", more) }
	one, two := `"user-1"`, `"user-1","user-2"`
	for name, c := range map[string]struct {
		before, after string
		reduces       bool
	}{
		"disable":                   {serving(serve("a")), flag(false, "", serve("a")), true},
		"enable":                    {flag(false, "", serve("a")), serving(serve("a")), false},
		"default of a disabled one": {flag(false, "", serve("off")), flag(false, "", serve("a")), false},
		"off with a description":    {serving(serve("a")), `{"description":"ended","tags":["x"],` + serving(serve("off"))[1:], true},
		"only a description":        {serving(serve("a")), `{"description":"ended",` + serving(serve("a"))[1:], false},
		"off with another owner":    {serving(serve("a")), `{"owner":"other",` + serving(serve("off"))[1:], false},
		"50 to 25":                  {serving(split("a", 50, "off", "")), serving(split("a", 25, "off", "")), true},
		"0 to 25":                   {serving(split("a", 0, "off", "")), serving(split("a", 25, "off", "")), false},
		"all to 25":                 {serving(serve("a")), serving(split("a", 25, "off", "")), true},
		"off to 25":                 {serving(serve("off")), serving(split("a", 25, "off", "")), false},
		"25 with another salt":      {serving(split("a", 50, "off", "")), serving(split("a", 25, "off", `,"salt":"other"`)), false},
		"to the larger variant":     {serving(split("a", 60, "b", "")), serving(serve("a")), false},
		"new rule for off":          {serving(serve("a")), flag(true, rule("r", one, "off"), serve("a")), true},
		"new rule for a variant":    {serving(serve("a")), flag(true, rule("r", one, "b"), serve("a")), false},
		"target removed":            {flag(true, rule("r", two, "a"), serve("off")), flag(true, rule("r", one, "a"), serve("off")), true},
		"target added":              {flag(true, rule("r", one, "a"), serve("off")), flag(true, rule("r", two, "a"), serve("off")), false},
		"exclusion added":           {flag(true, rule("r", one, "off"), serve("a")), flag(true, rule("r", two, "off"), serve("a")), true},
		"exclusion narrowed":        {flag(true, rule("r", two, "off"), serve("a")), flag(true, rule("r", one, "off"), serve("a")), false},
		"rule removed":              {flag(true, rule("r", one, "a"), serve("off")), serving(serve("off")), true},
		"exclusion removed":         {flag(true, rule("r", one, "off"), serve("a")), serving(serve("a")), false},
		"25 by another attribute":   {serving(half), serving(quarter(`,"by":"company"`)), false},
		"25 with another hash":      {serving(half), serving(quarter(`,"hash":"rox-md5"`)), false},
		"25 and users without key":  {serving(half), serving(quarter(`,"missing":"b"`)), false},
		"off without key":           {serving(half), serving(quarter(`,"missing":"off"`)), true},
		"50 to 25 in a rule":        {ruled(clauseIsTester, half, "b"), ruled(clauseIsTester, quarter(""), "b"), true},
		"shorter negated list":      {listed(keyIn+`,"negate":true`, two), listed(keyIn+`,"negate":true`, one), false},
		"list of another attribute": {listed(`"attribute":"email","operator":"in"`, two), listed(keyIn, one), false},
		"list of another operator":  {listed(keyStartsWith, two), listed(keyStartsWith, one), false},
		"description of a rule":     {listed(keyIn, one), strings.Replace(listed(keyIn, one), `"id"`, `"description":"x","id"`, 1), false},
		"exclusion moved down": {
			flag(true, rule("x", one, "off")+","+rule("r", two, "a"), serve("off")),
			flag(true, rule("r", two, "a")+","+rule("x", one, "off"), serve("off")), false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(c.before)
			before, put := n.devEnv(), putFlagCommand(t, c.after)
			require.Equal(t, c.reduces, before.OnlyReducesExposure([]fsm.Command{put}))
			n.mustApply(put)
			for i := 0; c.reduces && i < 200; i++ {
				user := evaluator.NewContext(fmt.Sprint("user-", i))
				require.Contains(t, []string{"off", before.Snapshot().Evaluate("f", user).Variant},
					n.devEnv().Snapshot().Evaluate("f", user).Variant)
			}
		})
	}
}

func TestOnlyReducesExposure_NotIfUsersGetToARollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(`{"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":["free"]}],"then":{"variant":"off"}}],` +
		flagServingOff("f")[1:])
	removal := []fsm.Command{putFlagCommand(t, flagServingOff("f"))}
	require.True(t, n.devEnv().OnlyReducesExposure(removal))
	n.startRollout(planForFlagF(t, holdAtTenPercent))
	require.False(t, n.devEnv().OnlyReducesExposure(removal))
	require.False(t, n.devEnv().OnlyReducesExposure(nil))
}

func TestChangeOnlyReducesExposure_ConsidersLaterWrites(t *testing.T) {
	type commands = []fsm.Command
	edited := func(edit func(*evaluator.Flag)) fsm.Command {
		put := putVariantsOfFlagF(t, "on").(fsm.PutFlag)
		edit(put.Flag)
		return put
	}
	withOwner := edited(func(f *evaluator.Flag) { f.Owner = "payments" })
	for name, c := range map[string]struct {
		later   commands
		reduces bool
	}{
		"no write":            {nil, true},
		"another owner":       {commands{withOwner}, true},
		"another default":     {commands{putVariantsOfFlagF(t, "old")}, false},
		"another off variant": {commands{edited(func(f *evaluator.Flag) { f.Off = "old" })}, false},
		"created again":       {commands{fsm.DeleteFlag{Scope: dev, Key: "f"}, withOwner}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putVariantsOfFlagF(t, "on"))
			id := n.openEdit(0, edited(func(f *evaluator.Flag) {
				f.Rules = []evaluator.Rule{{ID: "r", Then: evaluator.Serve{Variant: "off"}}}
			}))
			for _, later := range c.later {
				n.mustApply(later)
			}
			require.Equal(t, c.reduces, n.changeRequest(dev, id).OnlyReducesExposure(n.devEnv()))
		})
	}
}

func TestChangeOnlyReducesExposure_ComparesCreationWithRestoredFlag(t *testing.T) {
	n := newNode(t)
	created := n.mustApply(putFlagCommand(t, flagServingOn("f", ""))).Revision
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
	id := n.openEdit(0, putFlagCommand(t, flagServingOff("f")))
	require.False(t, n.changeRequest(dev, id).OnlyReducesExposure(n.devEnv()))
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: created})
	require.True(t, n.changeRequest(dev, id).OnlyReducesExposure(n.devEnv()))
}
