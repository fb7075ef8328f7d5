package valuediff_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
)

func TestFields_NameEveryDifference(t *testing.T) {
	expand := strings.NewReplacer("LONG", strings.Repeat("é", 70), "NEAR", strings.Repeat("é", 16)).Replace
	for _, c := range []struct{ before, after, want string }{
		{`{"a":"LONG","b":{"c":1}}`, `{"b":{"c":2},"a":"LONG"}`, `b.c 1 2`},
		{`{"a":null}`, `{"a.b":1}`, `a null |["a.b"]  1`},
		{`"LONGxLONG"`, `"LONGyLONG"`, ` …NEARxNEAR… …NEARyNEAR…`},
		{`"aLONGb"`, `"cLONGd"`, ` "aLONGb" "cLONGd"`},
		{`"LONG"`, `"LONGé"`, ` …NEAR" …NEARé"`},
		{`["LONG",{"p":1}]`, `["LONG",{"p":2}]`, `[1].p 1 2`},
		{`[1]`, `[1,2]`, ` [1] [1,2]`},
		{`{"a":[1]}`, `{"a":[1]}`, ``},
	} {
		var before, after evaluator.Value
		require.NoError(t, before.UnmarshalJSON([]byte(expand(c.before))))
		require.NoError(t, after.UnmarshalJSON([]byte(expand(c.after))))
		var lines []string
		for _, f := range valuediff.Fields(&before, &after) {
			was, is := f.Excerpts()
			lines = append(lines, f.Path+" "+was+" "+is)
		}
		require.Equal(t, expand(c.want), strings.Join(lines, "|"))
	}
}
