package evaluator_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// labeledEvenSplit serves on to half of the users who have a targeting key, with the label x.
const labeledEvenSplit = `{"split":{"missing":"off","weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]},"label":"x"}`

func flagFWithLabeledSplit(more string) string {
	return `{"key":"f",` + onOffFields + more + `,"default":` + labeledEvenSplit + `}`
}

// anyUserGetsCandidate reports whether any of 200 users is served on with the label x.
func anyUserGetsCandidate(s *evaluator.Snapshot) bool {
	for i := range 200 {
		c := evaluator.NewContext(fmt.Sprint("user-", i),
			evaluator.Attribute{Name: "country", Value: evaluator.String([]string{"de", "fr"}[i%2])})
		if r := s.Evaluate("f", c); r.Label == "x" && r.Variant == "on" {
			return true
		}
	}
	return false
}

func TestUnreachableReason_NamesTheCause(t *testing.T) {
	allUsers := `{"id":"front","then":{"variant":"off"}}`
	country := `{"attribute":"country","operator":"in","values":["de"]}`
	behind := func(clauses string) string {
		return `,"rules":[{"id":"front","if":[` + clauses + `],"then":{"variant":"off"}}]`
	}
	for name, c := range map[string]struct {
		want  string // substring of the reason; empty if the variant is reachable
		items []string
	}{
		"nothing":         {"", []string{flagFWithLabeledSplit("")}},
		"a rule for some": {"", []string{flagFWithLabeledSplit(behind(country))}},
		"disabled": {"the flag is disabled", []string{
			strings.Replace(flagFWithLabeledSplit(""), `"enabled":true`, `"enabled":false`, 1),
		}},
		"a rule without conditions": {`rule "front" stands before it`, []string{flagFWithLabeledSplit(`,"rules":[` + allUsers + `]`)}},
		"a rule that splits": {`rule "front"`, []string{
			flagFWithLabeledSplit(`,"rules":[{"id":"front","then":{"split":{"weights":[{"variant":"on","weight":100000}]}}}]`),
		}},
		"a rule for all with a key": {`rule "front"`, []string{
			flagFWithLabeledSplit(behind(`{"attribute":"targetingKey","operator":"exists"}`)),
		}},
		"a rule for all but a few": {"", []string{
			flagFWithLabeledSplit(behind(`{"operator":"segment","values":["few"],"negate":true}`)),
			`{"key":"few","include":["user-1","user-2","user-3"]}`,
		}},
		"a rule that excludes no user": {`rule "front"`, []string{
			flagFWithLabeledSplit(behind(`{"operator":"segment","values":["none"],"negate":true}`)), `{"key":"none"}`,
		}},
		"a prerequisite that is off": {"its prerequisite p is disabled", []string{
			flagFWithLabeledSplit(`,"prerequisites":[{"flag":"p","variants":["on"]}]`),
			`{"key":"p","type":"boolean","off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
		}},
		"a killed prerequisite": {"its prerequisite p is killed", []string{
			flagFWithLabeledSplit(`,"prerequisites":[{"flag":"p","variants":["off"]}]`),
			`{"key":"p",` + onOffFields + `,"default":{"variant":"off","label":"kill"}}`,
		}},
		"a prerequisite never so": {"its prerequisite p serves nobody on", []string{
			flagFWithLabeledSplit(`,"prerequisites":[{"flag":"p","variants":["on"]}]`),
			`{"key":"p",` + onOffFields +
				`,"rules":[{"id":"r","if":[{"operator":"segment","values":["none"]}],"then":{"variant":"on"}}],"default":{"variant":"off"}}`,
			`{"key":"none"}`,
		}},
		"a prerequisite for some": {"", []string{
			flagFWithLabeledSplit(`,"prerequisites":[{"flag":"p","variants":["on"]}]`), flagServingOnIfClauses("p", country),
		}},
		"a rule that passes some on": {"", []string{
			flagFWithLabeledSplit(
				`,"rules":[{"id":"front","then":{"split":{"weights":[{"variant":"off","weight":50000},{"weight":50000}]}}}]`),
		}},
		"a rule for who has another": {"", []string{
			flagFWithLabeledSplit(behind(`{"attribute":"p","operator":"prerequisite","values":["on"]}`)),
			`{"key":"p",` + onOffFields + `,"default":{"split":{"by":"other","weights":[{"variant":"on","weight":100000}]}}}`,
		}},
		"a prerequisite of that": {"its prerequisite p serves nobody on", []string{
			flagFWithLabeledSplit(`,"prerequisites":[{"flag":"p","variants":["on"]}]`),
			`{"key":"p",` + onOffFields + `,"prerequisites":[{"flag":"q","variants":["on"]}],"default":{"variant":"on"}}`,
			`{"key":"q",` + onOffFields + `,"default":{"variant":"off"}}`,
		}},
		"a rule that no user matches": {`rule "beta" matches nobody`, []string{
			`{"key":"f",` + onOffFields + `,"rules":[{"id":"beta","if":[{"operator":"segment","values":["none"]}],"then":` +
				labeledEvenSplit + `}],"default":{"variant":"off"}}`, `{"key":"none"}`,
		}},
		"a clause on a disabled flag": {`rule "beta" matches nobody`, []string{
			`{"key":"f",` + onOffFields +
				`,"rules":[{"id":"beta","if":[{"attribute":"p","operator":"prerequisite","values":["on"]}],"then":` + labeledEvenSplit +
				`}],"default":{"variant":"off"}}`,
			`{"key":"p","type":"boolean","off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := snapshotAtRevision7(t, c.items...)
			got := s.UnreachableReason("f", "x", "on", "")
			require.Contains(t, got, c.want)
			require.Equal(t, c.want == "", got == "", got)
			require.Equal(t, got == "", anyUserGetsCandidate(s), "the variants that users are served")
		})
	}
}

// For random flags, a variant that UnreachableReason reports as unreachable is served to no user.
func TestUnreachableReason_HasNoFalsePositives(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		pick := func(name string, from ...string) string { return rapid.SampledFrom(from).Draw(rt, name) }
		clause := func(name string) string {
			return strings.Replace(pick(name,
				`{"attribute":"country","operator":"in","values":["de"]}`,
				`{"attribute":"none","operator":"in","values":["de"],"ifMissing":true}`,
				`{"attribute":"targetingKey","operator":"exists"}`, `{"operator":"segment","values":["s"]}`,
				`{"operator":"segment","values":["u","s"]}`,
				`{"attribute":"p","operator":"prerequisite","values":["on"]}`,
				`{"attribute":"p","operator":"prerequisite","values":["off"],"ifMissing":true}`,
			), `}`, pick(name+"-negate", `}`, `,"negate":true}`), 1)
		}
		serve := func(name string) string {
			if strings.HasSuffix(name, "-then") && rapid.Bool().Draw(rt, name+"-passes") {
				return `{"split":{"weights":[{"variant":"off","weight":50000},{"weight":50000}]}}`
			}
			return pick(name, labeledEvenSplit, `{"variant":"on"}`, `{"variant":"off"}`,
				`{"split":{"by":"other","weights":[{"variant":"on","weight":100000}]}}`)
		}
		rule := func(name string) string {
			return `{"id":"` + name + `","if":[` + clause(name) + `],"then":` + serve(name+"-then") + `}`
		}
		flag := func(key, more string) string {
			return strings.Replace(`{"key":"`+key+`",`+onOffFields+`,"rules":[`+rule(key+"1")+`,`+
				rule(key+"2")+`]`+more+`,"default":`+serve(key)+`}`,
				`"enabled":true`, `"enabled":`+pick(key+"-enabled", "true", "true", "true", "false"), 1)
		}
		needs := pick("needs", "", `,"prerequisites":[{"flag":"p","variants":["`+pick("variant", "on", "off")+`"]}]`)
		p := strings.ReplaceAll(flag("p", ""), `"attribute":"p"`, `"attribute":"q"`)
		q := `{"key":"q",` + onOffFields + `,"default":{"variant":"` + pick("q", "on", "off") + `"}}`
		segment := func(key string) string {
			return pick(key, `{"key":"`+key+`"}`, `{"key":"`+key+`","include":["user-7"]}`,
				`{"key":"`+key+`","exclude":["user-7"],"rules":[{"if":[{"attribute":"targetingKey","operator":"exists"}]}]}`)
		}
		s := snapshotAtRevision7(t, flag("f", needs), p, q, segment("s"), segment("u"))
		if why := s.UnreachableReason("f", "x", "on", ""); why != "" && anyUserGetsCandidate(s) {
			rt.Fatalf("reported as unreachable, although a user gets it: %s", why)
		}
	})
}
