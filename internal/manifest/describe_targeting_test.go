package manifest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
)

// describeFiles returns the diff between two flag files.
func describeFiles(t *testing.T, from, to string) []string {
	var sides [2]fsm.Content
	for i, text := range []string{from, to} {
		content, findings := manifest.Parse(flagsYAMLFile(text))
		require.False(t, findings.Failed(), findings.String())
		sides[i] = content
	}
	return manifest.Describe(sides[0], sides[1], false)
}

// numberedKeys returns a list such as "u1, u2, u3".
func numberedKeys(count int) string {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprintf("u%d", i+1)
	}
	return strings.Join(keys, ", ")
}

func TestDescribe_ShowsConditionsOfDisabledFlag(t *testing.T) {
	rule := func(id, clauses string) string { return `{id: ` + id + `, if: [` + clauses + `], then: "on"}` }
	staff := func(domain string) string {
		return rule("staff", `{attribute: email, operator: ends-with, values: ["`+domain+`"]}`)
	}
	targets := func(count int) string {
		return rule("t", `{attribute: targetingKey, operator: in, values: [`+numberedKeys(count)+`]}`)
	}
	sample := func(salt string) string {
		return rule("s", `{attribute: targetingKey, operator: share, values: ["10%"], salt: `+salt+`}`)
	}
	europe := rule("eu",
		`{attribute: country, operator: in, values: [DE, AT]}, {attribute: plan, operator: in, values: [free], negate: true}`)
	const inEurope = "on if country is DE or AT, and plan is not free"
	for name, c := range map[string]struct{ from, to, want string }{
		"added":       {staff("@a"), staff("@a") + "," + europe, "rule eu added: " + inEurope},
		"added first": {staff("@a"), europe + "," + staff("@a"), "rule eu added before staff: " + inEurope},
		"removed":     {europe, "", "rule eu removed: " + inEurope},
		"edited":      {staff("@a"), staff(".com"), "rule staff: if email ends with @a → if email ends with .com"},
		"emptied":     {staff("@a"), rule("staff", ""), "rule staff: if email ends with @a → for all users"},
		"long list":   {targets(30), targets(31), "rule t: targetingKey +1 −0: adds u31"},
		"salt":        {sample("a"), sample("b"), "rule s: targetingKey: salt a → b"},
	} {
		file := func(rules string) string {
			return `flags: [{key: f, type: boolean, default: "off", rules: [` + rules + `]}]`
		}
		lines := describeFiles(t, file(c.from), file(c.to))
		require.Equal(t, "flag f: "+c.want, lines[len(lines)-1], name)
	}
}

func TestDescribe_NamesKeysAndRulesOfSegment(t *testing.T) {
	rules := func(plans ...string) string {
		for i, plan := range plans {
			plans[i] = `{if: [{attribute: plan, operator: in, values: [` + plan + `]}]}`
		}
		return "rules: [" + strings.Join(plans, ",") + "]"
	}
	for name, c := range map[string]struct{ from, to, want string }{
		"keys":         {"exclude: [a, b]", `exclude: [b, "c d"]`, `excluded +1 −1: adds "c d"; removes a`},
		"many keys":    {"", "include: [" + numberedKeys(25) + "]", " and 5 more"},
		"added rule":   {rules("pro"), rules("team", "pro"), "rule added: if plan is team"},
		"removed rule": {rules("pro"), "", "rule removed: if plan is pro"},
		"edited rule":  {rules("pro"), rules("team"), "rule 1: if plan is pro → if plan is team"},
	} {
		lines := describeFiles(t, "segments: [{key: s, "+c.from+"}]", "segments: [{key: s, "+c.to+"}]")
		require.Len(t, lines, 1, name)
		require.Contains(t, lines[0], c.want, name)
	}
}
