package flagcmd

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// flagWithEditedTargets has lists as edits in a file leave them: after a rule, with a description, a number, and acme on both.
func flagWithEditedTargets(t *testing.T) *evaluator.Flag {
	t.Helper()
	flag, err := evaluator.DecodeFlag([]byte(`{"key":"f","type":"boolean",
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"off"},"rules":[
		{"id":"staff","if":[{"attribute":"plan","operator":"in","values":["staff"]}],"then":{"variant":"on"}},
		{"id":"targets-off","description":"Blocked","if":[{"attribute":"targetingKey","operator":"in","values":["acme",12345]}],
			"then":{"variant":"off"}},
		{"id":"targets-on","if":[{"attribute":"targetingKey","operator":"in","values":["acme"]}],"then":{"variant":"on"}}]}`))
	require.NoError(t, err)
	return flag
}

func ruleValues(flag *evaluator.Flag) (rules []string) {
	for _, rule := range flag.Rules {
		rules = append(rules, fmt.Sprintf("%s %s", rule.ID, evaluator.List(rule.If[0].Values).AppendJSON(nil)))
	}
	return rules
}

func TestRemoveTargets_ClearsEveryListOfTheUser(t *testing.T) {
	flag := flagWithEditedTargets(t)
	require.ErrorContains(t, removeTargets(flag, "on", []string{"acme"}, ""), "target of off")
	require.NoError(t, removeTargets(flag, "off", []string{"acme", "12345"}, ""))
	require.Equal(t, []string{`staff ["staff"]`}, ruleValues(flag))
}

func TestRemoveTargets_FollowsListThatIgnoresCase(t *testing.T) {
	flag := flagWithEditedTargets(t)
	flag.Rules[1].If[0].IgnoreCase = true
	require.ErrorContains(t, removeTargets(flag, "on", []string{"ACME"}, ""), "target of off")
	require.NoError(t, removeTargets(flag, "off", []string{"ACME", "12345"}, ""))
	require.Equal(t, []string{`staff ["staff"]`, `targets-on ["acme"]`}, ruleValues(flag))
}

func TestAddTargets_ExtendsEditedList(t *testing.T) {
	flag := flagWithEditedTargets(t)
	require.Equal(t, 1, addTargets(flag, "off", []string{"12345", "acme", "hooli"}))
	require.Equal(t, []string{`staff ["staff"]`, `targets-off ["acme","12345","hooli"]`}, ruleValues(flag))
	require.Equal(t, "Blocked", flag.Rules[1].Description)
}
