package evaluator_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

var updateGolden = flag.Bool("update", false, "rewrite golden files")

// requireGolden compares got with a file of testdata, or writes it with -update.
func requireGolden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *updateGolden {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

// This covers the content of explanations. TestEvaluate_SharedCases checks that their results equal those of Evaluate.
func TestExplain_MatchesGoldenFile(t *testing.T) {
	s := snapshotAtRevision7(
		t,
		`{"key":"checkout","type":"string","enabled":true,"off":"old","variants":[{"key":"old","value":"classic"},{"key":"new","value":"express"}],
		  "prerequisites":[{"flag":"payments","variants":["on"]}],
		  "rules":[
		   {"id":"staff","if":[{"attribute":"email","operator":"ends-with","values":["@example.com"]},{"attribute":"version","operator":"semver-gte","values":["3.0.1"]},{"attribute":"age","operator":"gt","values":[18]}],"then":{"variant":"new"}},
		   {"id":"company","if":[{"operator":"segment","values":["beta"]}],"then":{"split":{"by":"company","salt":"c","weights":[{"variant":"new","weight":100000}]}}},
		   {"id":"beta","if":[{"operator":"segment","values":["beta"]}],"then":{"split":{"salt":"checkout/beta","weights":[{"variant":"new","weight":25000},{"variant":"old","weight":75000}]}}},
		   {"id":"never","then":{"variant":"old"}}],
		  "default":{"variant":"old"}}`,
		`{"key":"payments",`+onOffFields+`,"default":{"variant":"on"}}`,
		`{"key":"dark","type":"string","variants":[{"key":"a","value":"A"}],"off":"a","default":{"variant":"a"}}`,
		`{"key":"blocked",`+onOffFields+
			`,"prerequisites":[{"flag":"dark","variants":["a"]},{"flag":"payments","variants":["on"]}],"rules":[{"id":"r","then":{"variant":"on"}}],"default":{"variant":"on"}}`,
		`{"key":"keyless",`+onOffFields+`,"default":{"split":{"by":"company","salt":"c",`+evenWeights+`}}}`,
		`{"key":"fallback",`+onOffFields+`,"default":{"split":{"missing":"on","salt":"c",`+evenWeights+`}}}`,
		`{"key":"config","kind":"config","type":"number","value":3}`,
		`{"key":"beta","include":["user-1"]}`,
	)
	c := parseContext(t, `{"targetingKey":"user-1","email":"ann@example.org","version":"v9"}`)
	var all []*evaluator.Explanation
	for _, key := range []string{"checkout", "dark", "blocked", "keyless", "fallback", "config", "unknown"} {
		e := s.Explain(key, c)
		require.Equal(t, s.Evaluate(key, c), e.Result)
		all = append(all, e)
	}
	all = append(all, s.Explain("fallback", evaluator.NewContext("")))
	text, err := json.MarshalIndent(all, "", " ")
	require.NoError(t, err)
	requireGolden(t, "explain.json", append(text, '\n'))
}

// During an outage, the explanation must name the kill instead of claiming that the flag has no rules.
func TestExplain_NamesKill(t *testing.T) {
	s := snapshotAtRevision7(t, `{"key":"killed",`+onOffFields+`,"default":{"variant":"off","label":"kill"}}`,
		`{"key":"behind",`+onOffFields+`,"prerequisites":[{"flag":"killed","variants":["on"]}],"default":{"variant":"on"}}`)
	c := evaluator.NewContext("u")
	require.Equal(t, "the flag is killed; this flag serves its off variant off", s.Explain("killed", c).Steps[0].Why)
	require.Contains(t, s.Explain("behind", c).Steps[0].Why, "the flag is killed; ")
}

func TestExplain_TruncatesLongValueLists(t *testing.T) {
	s := snapshotAtRevision7(t,
		flagServingOnIfClauses("f", `{"attribute":"plan","operator":"in","negate":true,"values":[`+quotedStringList("p", 12)+`]}`))
	clause := s.Explain("f", evaluator.NewContext("u")).Steps[0].Clauses[0]
	require.Equal(t, `["p0","p1","p2","p3","p4"] and 7 more`, clause.Asked)
	require.True(t, clause.Negate)
}

// If a rule unexpectedly misses or matches, the explanation names the likely cause.
func TestExplain_DiagnosesCause(t *testing.T) {
	const staff = `{"key":"staff","rules":[{"if":[{"attribute":"account","operator":"in","values":[1337]}]}]}`
	for _, c := range []struct{ clause, context, want string }{
		{
			`{"attribute":"account","operator":"in","values":[1337]}`, `{"account":"1337"}`,
			`account in is false; "1337" differs from a listed value only in type; use the same type, or set coerce: true`,
		},
		{`{"attribute":"account","operator":"in","values":["1337"]}`, `{"account":1337}`, `1337 differs from a listed value only in type`},
		{`{"attribute":"account","operator":"in","values":["1337"]}`, `{"account":[1337]}`,
			`[1337] differs from a listed value only in type`},
		{`{"attribute":"paid","operator":"in","values":[true]}`, `{"paid":"true"}`, `"true" differs from a listed value only in type`},
		{`{"attribute":"account","operator":"in","negate":true,"values":[1337]}`, `{"account":"1337"}`,
			`every clause is true; "1337" differs from a listed value only in type`},
		{`{"operator":"segment","values":["staff"]}`, `{"account":"1337"}`,
			`in segment staff, account in: "1337" differs from a listed value only in type`},
		{`{"operator":"segment","values":["gone"]}`, `{}`, `segment not found: gone`},
		{`{"attribute":"age","operator":"gte","values":[18]}`, `{"age":"21"}`,
			`age gte is false; it expects a number, not "21"; coerce: true accepts this value`},
		{`{"attribute":"age","operator":"gte","values":[18]}`, `{"age":"old"}`, `age gte is false; it expects a number, not "old"`},
		{`{"attribute":"t","operator":"after","values":["2025-05-12T00:00:00Z"]}`, `{"t":"2025-05-13T10:00Z"}`,
			`it expects a time such as 2025-05-13T10:00:00Z, or milliseconds since 1970, not "2025-05-13T10:00Z"; coerce`},
		{`{"attribute":"t","operator":"after","values":["2025-05-12T00:00:00Z"]}`, `{"t":1836277747}`,
			`1836277747 is 1970-01-22T06:04:37Z in milliseconds since 1970; if it is seconds, write 2028-03-10T05:09:07Z`},
		{`{"attribute":"t","operator":"after","values":[1747049880]}`, `{"t":"2001-01-01T00:00:00Z"}`,
			`every clause is true; 1747049880 is 1970-01-21T05:17:29Z`},
		{`{"attribute":"v","operator":"semver-gte","values":["3.0.1"]}`, `{"v":"4.0.0.0"}`,
			`it expects a version such as 2.1.0, not "4.0.0.0"; coerce: true`},
		{`{"attribute":"id","operator":"share","values":["20%"],"salt":"early"}`, `{"id":"user-2"}`,
			`"user-2" is bucketed at 43.523 % with salt "early"`},
		{`{"attribute":"id","operator":"share","values":["20%"],"salt":"early"}`, `{"id":1.5}`,
			`it expects a string, an integer or a boolean, not 1.5`},
		{`{"attribute":"ip","operator":"cidr","values":["10.0.0.0/8"]}`, `{"ip":"10.0.0.1:443"}`,
			`it expects an IP address such as 10.1.2.3, not "10.0.0.1:443"; coerce: true`},
		{`{"attribute":"plan","operator":"in","values":["pro"]}`, `{"plan":"Pro"}`, `"Pro" differs only in case; set ignoreCase: true`},
		{`{"attribute":"plan","operator":"in","values":["pro"]}`, `{"plan":"pro "}`, `"pro " has leading or trailing white space`},
		{`{"attribute":"plan","operator":"in","values":["pro"]}`, `{"plan":"free"}`, `plan in is false`},
		{`{"attribute":"account.plan","operator":"in","values":["pro"]}`, `{"account":{"plan":"pro"}}`,
			`there is an object account; write /account/plan`},
		{`{"attribute":"signed_up","operator":"exists"},{"attribute":"app_version","operator":"semver-gte","values":["1.0.0"]}`,
			`{"signed_up":1,"appVersion":"2.0.0"}`, `the context has "appVersion"; use the same spelling`},
		{`{"attribute":"account.plan","operator":"exists"}`, `{"account":{"plan":"pro"}}`, `write /account/plan`},
		{`{"attribute":"nothing","operator":"in","values":["pro"]}`, `{"account":{"plan":"pro"}}`,
			`nothing in is false: the attribute or prerequisite result is missing`},
	} {
		s := snapshotAtRevision7(t, flagServingOnIfClauses("f", c.clause), staff)
		why := s.Explain("f", parseContext(t, c.context)).Steps[0].Why
		require.Contains(t, why, c.want, c.clause)
		if strings.HasSuffix(c.want, "false") || strings.HasSuffix(c.want, "missing") {
			require.Equal(t, c.want, why, "nothing is made up")
		}
	}
}

func TestExplain_NamesSimilarKeyOfSegment(t *testing.T) {
	f, err := evaluator.DecodeFlag([]byte(`{"key":"f","type":"boolean","enabled":true,"default":{"variant":"off"},
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"rules":[{"id":"r","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"on"}}]}`))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	segment, err := evaluator.CompileSegment(&evaluator.Segment{
		Key: "staff", By: "email", Include: []string{"P1@Example.com", "p1@example.org"},
	})
	require.NoError(t, err)
	snapshot := evaluator.EmptySnapshot("").With(evaluator.Changes{
		Revision: 1, Flags: []*evaluator.Compiled{compiled}, Segments: []*evaluator.CompiledSegment{segment},
	})
	why := func(attribute, value string) string {
		user := evaluator.NewContext("k", evaluator.Attribute{Name: attribute, Value: evaluator.String(value)})
		return snapshot.Explain("f", user).Steps[0].Why
	}
	require.Contains(t, why("email", "p1@example.com"), `staff, email "p1@example.com" differs from the listed key "P1@Example.com"`)
	require.Contains(t, why("Email", "p1@example.org"), `email is missing: the context has "Email"`)
	require.NotContains(t, why("email", "p1@example.org"), "in segment staff,")
	require.NotContains(t, why("email", "p2@example.org"), "in segment staff,")
}

func TestExplain_NamesWhatDecidedAMembership(t *testing.T) {
	f, err := evaluator.DecodeFlag([]byte(`{"key":"f","type":"boolean","enabled":true,"default":{"variant":"off"},
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"rules":[{"id":"r","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"on"}}]}`))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	definition, err := evaluator.DecodeSegment([]byte(`{"key":"staff","by":"email","include":["a@x.example"],"exclude":["b@y.example"],
		"rules":[{"if":[{"attribute":"email","operator":"ends-with","values":["@y.example"]}]}]}`))
	require.NoError(t, err)
	segment, err := evaluator.CompileSegment(definition)
	require.NoError(t, err)
	snapshot := evaluator.EmptySnapshot("").With(evaluator.Changes{
		Revision: 1, Flags: []*evaluator.Compiled{compiled}, Segments: []*evaluator.CompiledSegment{segment},
	})
	for email, want := range map[string]string{
		"a@x.example": `email "a@x.example" is included in segment staff`,
		"b@y.example": `email "b@y.example" is excluded from segment staff`,
		"c@y.example": `a rule of segment staff matches`,
		"d@z.example": `email "d@z.example" is not listed in segment staff, and none of its rules matches`,
	} {
		user := evaluator.NewContext("k", evaluator.Attribute{Name: "email", Value: evaluator.String(email)})
		require.Equal(t, want, snapshot.Explain("f", user).Steps[0].Clauses[0].Membership)
	}
	require.Contains(t, snapshot.Explain("f", evaluator.NewContext("k")).Steps[0].Clauses[0].Membership, "segment staff compares email")
}
