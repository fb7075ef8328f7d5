package evaluator_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestVisitPrerequisites_VisitsOnlyEvaluatedFlags(t *testing.T) {
	serves := func(key, variant, prerequisites string) string {
		return fmt.Sprintf(`{"key":%q,%s,"prerequisites":[%s],"default":{"variant":%q}}`, key, onOffFields, prerequisites, variant)
	}
	needs := func(key string) string { return fmt.Sprintf(`{"flag":%q,"variants":["on"]}`, key) }
	const clause = `{"attribute":"yes","operator":"prerequisite","values":["on"]}`
	s := snapshotAtRevision7(t, serves("yes", "on", ""), serves("no", "off", ""),
		serves("direct", "on", needs("yes")), serves("indirect", "on", needs("direct")),
		serves("stops", "on", needs("no")+","+needs("yes")),
		flagServingOnIfClauses("clause", clause), flagServingOnIfClauses("group", `{"operator":"any","clauses":[`+clause+`]}`),
		flagServingOnIfClauses("unreached", `{"attribute":"plan","operator":"exists"},`+clause),
		flagServingOnIfClauses("segments", `{"operator":"segment","values":["outer"]}`),
		`{"key":"outer","rules":[{"if":[{"operator":"segment","values":["inner"]}]}]}`, `{"key":"inner","rules":[{"if":[`+clause+`]}]}`)
	c := evaluator.NewContext("ann")
	for key, want := range map[string][]string{
		"yes": nil, "unreached": nil, "direct": {"yes=on"}, "indirect": {"yes=on", "direct=on"}, "stops": {"no=off"},
		"clause": {"yes=on"}, "group": {"yes=on"}, "segments": {"yes=on"},
	} {
		flag, _, _ := s.Flag(key)
		var got []string
		s.VisitPrerequisites(flag, c, func(f *evaluator.Compiled, r *evaluator.Result) { got = append(got, f.Key()+"="+r.Variant) })
		require.Equal(t, want, got, key)
		requireNoAllocations(t, func() { s.VisitPrerequisites(flag, c, func(*evaluator.Compiled, *evaluator.Result) {}) }, key)
	}
}
