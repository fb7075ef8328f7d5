package evaluator_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLint_NamesRuleThatComesFirst(t *testing.T) {
	const (
		pro       = `{"attribute":"plan","operator":"in","values":["pro"]}`
		paying    = `{"attribute":"plan","operator":"in","values":["pro","team"]}`
		notPro    = `{"attribute":"plan","operator":"in","values":["pro"],"negate":true}`
		notPaying = `{"attribute":"plan","operator":"in","values":["pro","team"],"negate":true}`
		german    = `{"attribute":"country","operator":"in","values":["DE"]}`
		weights   = `"weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]`
		on        = `{"variant":"on"}`
		half      = `{"split":{` + weights + `}}`
		halfByOrg = `{"split":{"by":"org",` + weights + `}}`
		passOn    = `{"split":{"weights":[{"variant":"on","weight":50000},{"weight":50000}]}}`
		never     = `never reached: rule "first"`
	)
	for name, c := range map[string]struct{ firstIf, firstThen, secondIf, secondThen, want string }{
		"the same condition":           {pro, on, pro, half, never},
		"two splits":                   {pro, half, pro, half, never},
		"a further clause":             {pro, half, german + "," + pro, half, never},
		"fewer values":                 {paying, on, pro, on, never},
		"a variant after a split":      {pro, half, pro, on, `reached only without a targetingKey: rule "first"`},
		"more values":                  {pro, on, paying, on, ""},
		"fewer negated values":         {notPaying, on, notPro, on, ""},
		"fewer clauses":                {pro + "," + german, on, pro, on, ""},
		"a split that passes users on": {pro, passOn, pro, on, ""},
		"a fallback without the org":   {pro, halfByOrg, pro, half, ""},
	} {
		found := decodeFlag(t, `{"key":"f",`+onOffFields+`,"default":{"variant":"off"},"rules":[`+
			`{"id":"first","if":[`+c.firstIf+`],"then":`+c.firstThen+`},{"id":"second","if":[`+c.secondIf+`],"then":`+c.secondThen+`}]}`).Lint()
		if c.want == "" {
			require.Empty(t, found, name)
			continue
		}
		require.Equal(t, []string{"/rules/1 lint.unreachable"}, fieldsAndCodes(found), name)
		require.Contains(t, found[0].Message, c.want, name)
	}
}
