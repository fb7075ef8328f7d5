package evaluator

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const flagWithDisabledFirstRule = `{"key":"f","type":"boolean","enabled":true,` +
	`"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","rules":[` +
	`{"id":"all","disabled":true,"then":{"variant":"off"}},` +
	`{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}],"default":{"variant":"off"}}`

func TestCompile_OmitsDisabledRules(t *testing.T) {
	f, err := DecodeFlag([]byte(flagWithDisabledFirstRule))
	require.NoError(t, err)
	require.JSONEq(t, flagWithDisabledFirstRule, string(f.Canonical()))
	require.Empty(t, f.Lint(), "a disabled rule hides no rule")

	compiled, err := CompileOf(f, f.Canonical())
	require.NoError(t, err)
	require.NotContains(t, string(compiled.Record()), `"all"`)
	require.Len(t, f.Rules, 2, "the definition is not modified")
	snapshot := EmptySnapshot("").With(Changes{Revision: 1, Flags: []*Compiled{compiled}})
	e := snapshot.Explain("f", NewContext("ann", Attribute{Name: "plan", Value: String("pro")}))
	require.Equal(t, "on", e.Result.Variant)
	require.Equal(t, "pro", e.Steps[0].ID)
	require.Equal(t, `["pro"]`, e.Steps[0].Clauses[0].Asked)
}

func TestCompile_ValidatesDisabledRules(t *testing.T) {
	f, err := DecodeFlag([]byte(strings.Replace(flagWithDisabledFirstRule, `"then":{"variant":"off"}`, `"then":{"variant":"gone"}`, 1)))
	require.NoError(t, err)
	_, err = Compile(f)
	require.ErrorContains(t, err, "gone")
}
