package valueschema_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/valueschema"
)

func parseValue(t *testing.T, text string) (v evaluator.Value) {
	require.NoError(t, v.UnmarshalJSON([]byte(text)))
	return v
}

// firstProblem returns the first problem as "CODE FIELD: MESSAGE", or "".
func firstProblem(t *testing.T, schema, value string) string {
	validate, problems := valueschema.Compiler(t.Context())(parseValue(t, schema))
	if len(problems) == 0 {
		problems = validate(parseValue(t, value))
	}
	require.LessOrEqual(t, len(problems), 10)
	if len(problems) == 0 {
		return ""
	}
	return problems[0].Code + " " + problems[0].Field + ": " + problems[0].Message
}

// jsonList returns a JSON list of n items. The format gets the index.
func jsonList(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(format, "%d", fmt.Sprint(i))
	}
	return "[" + strings.Join(items, ",") + "]"
}

// exponentialSchema returns a schema in which each of 40 definitions applies the next one twice.
func exponentialSchema(keyword string) string {
	var defs strings.Builder
	for i := range 40 {
		fmt.Fprintf(&defs, `"d%d":{%q:[{"$ref":"#/$defs/d%d"},{"$ref":"#/$defs/d%[3]d"}]},`, i, keyword, i+1)
	}
	return `{"$ref":"#/$defs/d0","$defs":{` + defs.String() + `"d40":{"type":"string"}}}`
}

func TestCompiler_Results(t *testing.T) {
	const tree = `{"type":"object","properties":{"name":{"type":"string"},"children":{"items":{"$ref":"#"}}},"additionalProperties":false}`
	deep := strings.Repeat(`{"a":`, 30) + "1" + strings.Repeat("}", 30)
	for name, c := range map[string][3]string{
		"recursive": {tree, `{"children":[{"children":[{"name":"x"}]}]}`, ""},
		"path in a tree": {tree, `{"children":[{},{"children":[{"name":1}]}]}`,
			"schema.violation /children/1/children/0/name: got number, want string"},
		"misspelled property": {tree, `{"nmae":"x"}`, "schema.violation : additional properties 'nmae' not allowed"},
		"decimal multiple":    {`{"multipleOf":0.1}`, "0.3", ""},
		"integer":             {`{"type":"integer"}`, "1.5", "schema.violation : got number, want integer"},
		"format":              {`{"format":"email"}`, `"ann"`, "schema.violation : 'ann' is not valid email"},
		"alternatives":        {`{"anyOf":[{"type":"string"},{"minimum":2}]}`, "1", "schema.violation : no alternative matches: "},
		"draft 7": {`{"$schema":"http://json-schema.org/draft-07/schema#","items":[{"type":"string"}]}`,
			"[1]", "schema.violation /0"},
		"own id": {`{"$id":"https://example.com/s","$ref":"https://example.com/s#/$defs/a b","$defs":{"a b":{"maximum":1}}}`,
			"2", "schema.violation : must be at most 1"},
		"annotations": {`{"x-unit":"s","discriminator":{},"properties":{"requird":{"default":{"typ":1}}}}`, "{}", ""},
		"large honest value": {
			`{"items":{"properties":{"id":{"type":"integer"},"tier":{"enum":["a","b"]},"host":{"pattern":"^[a-z0-9]{1,63}$"}}}}`,
			jsonList(1500, `{"id":%d,"tier":"a","host":"host%d"}`), "",
		},
		"many errors": {`{"items":{"type":"string"}}`, jsonList(5000, "%d"), "schema.violation /0"},

		"invalid keyword value": {`{"properties":{"a":{"minimum":"1"}}}`, "1", "schema.invalid /properties/a/minimum"},
		"misspelled keyword": {`{"allOf":[{"properties":{"a/b c":{"maximun":1}}}]}`, "1",
			`schema.keyword /allOf/0/properties/a~1b c/maximun: unknown keyword "maximun"; did you mean "maximum"`},
		"dangling reference":   {`{"$ref":"#/$defs/a"}`, "1", "schema.invalid"},
		"metaschema reference": {`{"$ref":"https://json-schema.org/draft/2020-12/schema"}`, "1", "schema.reference"},
		"dynamic reference":    {`{"$dynamicAnchor":"a","items":{"$dynamicRef":"#a"}}`, "1", "schema.reference /items"},
		"cycle":                {`{"properties":{"a":{"anyOf":[{"$ref":"#/properties/a"}]}}}`, "1", "schema.reference /properties/a"},
		"look-ahead":           {`{"pattern":"(?=a)"}`, `"a"`, "schema.invalid /pattern"},
		"huge pattern":         {`{"pattern":"a{1000}b{1000}c{1000}"}`, `"a"`, "schema.invalid /pattern"},
		"too many subschemas":  {`{"allOf":` + jsonList(2000, "{}") + `}`, "1", "schema.size"},
		"patterns in sum":      {`{"allOf":` + jsonList(100, `{"pattern":"^\\pL{990}%d$"}`) + `}`, "1", "schema.size"},
		"unused patterns": {
			`{"$defs":{"a":{"allOf":` + jsonList(100, `{"patternProperties":{"^a{990}%d$":{}}}`) + `}}}`, "1", "schema.size",
		},
		"repeated pattern":     {`{"allOf":` + jsonList(500, `{"pattern":"^\\pL{990}$"}`) + `}`, "1", ""},
		"pattern in a message": {`{"pattern":"^\\pL{9}$"}`, `"a"`, `schema.violation : 'a' does not match pattern '^`},
		"patterns as values":   {`{"items":{"format":"regex"}}`, jsonList(100, `"^\\pL{990}%d$"`), ""},
		"invalid regex value":  {`{"format":"regex"}`, `"("`, "schema.violation"},

		"backtracking pattern":  {`{"pattern":"^(a+)+$"}`, `"` + strings.Repeat("a", 60_000) + `b"`, "schema.violation"},
		"exponential allOf":     {exponentialSchema("allOf"), "1", "schema.cost"},
		"exponential anyOf":     {exponentialSchema("anyOf"), "1", "schema.cost"},
		"exponential in depth":  {`{"additionalProperties":{"allOf":[{"$ref":"#"},{"$ref":"#"},{"$ref":"#"}]}}`, deep, "schema.cost"},
		"enumeration and items": {`{"items":{"enum":` + jsonList(4000, "%d") + `}}`, jsonList(10_000, "-1"), "schema.cost"},
		"pattern and long text": {`{"pattern":"(a?){400}b"}`, `"` + strings.Repeat("a", 60_000) + `"`, "schema.cost"},
	} {
		t.Run(name, func(t *testing.T) {
			got := firstProblem(t, c[0], c[1])
			assert.True(t, strings.HasPrefix(got, c[2]) && (got == "") == (c[2] == ""), "got %q", got)
			assert.Less(t, len(got), 400)
		})
	}
}

func TestCompiler_NamesIntendedKeyword(t *testing.T) {
	for schema, want := range map[string]string{
		`{"max":5}`: "maximum", `{"min":5}`: "minimum", `{"minLen":5}`: "minLength",
		`{"max_len":5}`: "maxLength", `{"regex":"a"}`: "pattern",
		`{"MAX_ITEMS":5}`: "maxItems", `{"type":"string","max":5}`: "maxLength", `{"type":"array","minLen":5}`: "minItems",
	} {
		assert.Contains(t, firstProblem(t, `{"properties":{"r":`+schema+`}}`, "{}"), fmt.Sprintf("did you mean %q?", want), schema)
	}
	assert.Empty(t, firstProblem(t, `{"x-max":1,"properties":{"max":{"default":{"min":1}}}}`, "{}"))
}

func TestCompiler_DescribesBounds(t *testing.T) {
	for _, c := range [][3]string{
		{`{"maximum":1000000}`, "1000001", "be at most 1000000, got 1000001"},
		{`{"minimum":0.5}`, "0.1", "be at least 0.5, got 0.1"},
		{`{"exclusiveMinimum":1}`, "1", "be greater than 1, got 1"},
		{`{"exclusiveMaximum":1}`, "2", "be less than 1, got 2"},
		{`{"multipleOf":2}`, "3", "be a multiple of 2, got 3"},
		{`{"minLength":1}`, `""`, "have at least 1 character, got 0"},
		{`{"maxLength":2}`, `"abc"`, "have at most 2 characters, got 3"},
		{`{"minItems":2}`, "[1]", "have at least 2 items, got 1"},
		{`{"maxItems":1}`, "[1,2]", "have at most 1 item, got 2"},
		{`{"minProperties":1}`, "{}", "have at least 1 property, got 0"},
		{`{"maxProperties":0}`, `{"a":1}`, "have at most 0 properties, got 1"},
		{`{"contains":{"const":1},"minContains":2}`, "[1,2]", `have at least 2 items that match "contains", got 1`},
		{`{"contains":{"const":1},"maxContains":1}`, "[1,1]", `have at most 1 item that matches "contains", got 2`},
	} {
		assert.Equal(t, "schema.violation : must "+c[2], firstProblem(t, c[0], c[1]))
	}
}

func TestCompiler_LoadsNothing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the schema was requested") }))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "schema.json")
	require.NoError(t, os.WriteFile(file, []byte("{}"), 0o600))
	for _, address := range []string{server.URL, "file://" + filepath.ToSlash(file), filepath.ToSlash(file), "other.json"} {
		assert.Contains(t, firstProblem(t, fmt.Sprintf(`{"$ref":%q}`, address), "1"), "hoist loads no files or URLs", address)
		assert.NotEmpty(t, firstProblem(t, fmt.Sprintf(`{"$schema":%q}`, address), "1"), address)
	}
}

func TestCompiler_StopsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	compile := valueschema.Compiler(ctx)
	validate, problems := compile(parseValue(t, "{}"))
	require.Empty(t, problems)
	cancel()
	require.Equal(t, "schema.timeout", validate(evaluator.Number(1))[0].Code)
	_, problems = compile(parseValue(t, "{}"))
	require.Equal(t, "schema.timeout", problems[0].Code)
}

// expiringContext is done after its Err has been called a number of times.
type expiringContext struct {
	context.Context
	calls int
}

func (c *expiringContext) Err() error {
	if c.calls--; c.calls < 0 {
		return context.Canceled
	}
	return nil
}

func TestCompiler_StopsBetweenPatterns(t *testing.T) {
	_, problems := valueschema.Compiler(&expiringContext{t.Context(), 2})(
		parseValue(t, `{"allOf":[{"pattern":"a"},{"pattern":"b"},{"pattern":"c"}]}`))
	require.Equal(t, "schema.timeout", problems[0].Code)

	ctx := &expiringContext{t.Context(), 100}
	validate, problems := valueschema.Compiler(ctx)(parseValue(t, `{"items":{"format":"regex"}}`))
	require.Empty(t, problems)
	ctx.calls = 2
	require.Equal(t, "schema.timeout", validate(parseValue(t, `["a","b","c"]`))[0].Code)
}

func TestCompiler_EnforcesAddressFormats(t *testing.T) {
	for format, values := range map[string]map[string]bool{
		"email": {`"ann@example.com"`: true, `"@example.com"`: false, `"zoë@example.com"`: false, `1`: true},
		"idn-email": {
			`"zoë@bücher.example"`: true, `"ann@[127.0.0.1]"`: true, `"@bücher.example"`: false, `"zoë"`: false, `"a b@example.com"`: false,
		},
		"idn-hostname": {
			`"bücher.example"`: true, `"Example.com"`: true, `"-bücher.example"`: false, `"a b"`: false, `""`: false, `"a..b"`: false,
		},
	} {
		for value, valid := range values {
			assert.Equal(t, valid, firstProblem(t, `{"format":"`+format+`"}`, value) == "", "%s %s", format, value)
		}
	}
}
