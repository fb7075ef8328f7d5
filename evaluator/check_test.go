package evaluator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// fieldsAndCodes formats each problem as "field code".
func fieldsAndCodes(p evaluator.Problems) []string {
	list := []string{}
	for _, one := range p {
		list = append(list, one.Field+" "+one.Code)
	}
	return list
}

func flagFServingOnIf(clause string) string { return flagServingOnIfClauses("f", clause) }

func flagFWithSplit(split string) string {
	return `{"key":"f",` + onOffFields + `,"default":{"split":{` + split + `}}}`
}

const evenWeights = `"weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]`

func TestFlagCheck_ReportsFieldAndCode(t *testing.T) {
	flag := func(more string) string {
		return `{"key":"f",` + onOffFields + `,"default":{"variant":"on"},` + more + `}`
	}
	kind := func(kind, variants string) string {
		return `{"key":"f","type":"` + kind + `","variants":[` + variants + `],"default":{"variant":"a"}}`
	}
	repeat := func(n int, what func(i int) string) string {
		list := make([]string, n)
		for i := range list {
			list[i] = what(i)
		}
		return strings.Join(list, ",")
	}
	deep := strings.Repeat(`{"a":`, 31) + `{}` + strings.Repeat("}", 31)
	for _, c := range []struct{ name, text, want string }{
		{"key with a slash", strings.Replace(flag(`"owner":"x"`), `"key":"f"`, `"key":"a/b"`, 1), "/key flag.key"},
		{"no key", strings.Replace(flag(`"owner":"x"`), `"key":"f"`, `"key":""`, 1), "/key flag.key"},
		{"long key", strings.Replace(flag(`"owner":"x"`), `"key":"f"`, `"key":"`+strings.Repeat("k", 129)+`"`, 1), "/key flag.key"},
		{"unknown kind", flag(`"kind":"toggle"`), "/kind flag.kind"},
		{"unknown type", `{"key":"f","type":"int","variants":[{"key":"a"}],"default":{"variant":"a"}}`, "/type flag.type"},
		{"control character in the name", flag(`"name":"a\u0007"`), "/name flag.text"},
		{"bidi override in the owner", flag(`"owner":"\u202ecod"`), "/owner flag.text"},
		{"new line in a tag", flag(`"tags":["ok","a\nb"]`), "/tags/1 flag.text"},
		{"metadata of the server", flag(`"metadata":{"hoist.revision":1}`), "/metadata/hoist.revision flag.metadata.reserved"},
		{"metadata with an object", flag(`"metadata":{"a":{}}`), "/metadata/a flag.metadata.type"},
		{"metadata beyond float64", flag(`"metadata":{"a":9007199254740993}`), "/metadata/a flag.value.number"},
		{"temporary without a date (S4-11)", flag(`"temporary":true`), "/expires flag.expires.missing"},
		{"expires is no date", flag(`"expires":"soon"`), "/expires flag.expires"},
		{"value of a flag", flag(`"value":true`), "/value flag.value"},
		{"unknown off variant", strings.Replace(flag(`"owner":"x"`), `"off":"off"`, `"off":"none"`, 1), "/off flag.variant.unknown"},
		{"no default", `{"key":"f",` + onOffFields + `}`, "/default flag.default.missing"},
		{"no variants", `{"key":"f","type":"string","default":{"variant":"a"}}`,
			"/variants flag.variants.missing /default/variant flag.variant.unknown"},
		{"variant twice", kind("string", `{"key":"a"},{"key":"a"}`), "/variants/1/key flag.variants.duplicate"},
		{
			"65 variants", kind("string", `{"key":"a"},`+repeat(64, func(i int) string { return fmt.Sprintf(`{"key":"v%d"}`, i) })),
			"/variants flag.variants.many",
		},
		{"variant of another type", kind("string", `{"key":"a","value":1}`), "/variants/0/value flag.value.type"},
		{"list for an object", kind("object", `{"key":"a","value":[1]}`), "/variants/0/value flag.value.type"},
		{"integer beyond 2^53-1", kind("number", `{"key":"a","value":9007199254740992}`), "/variants/0/value flag.value.number"},
		{"integer beyond 2^53-1 inside", kind("object", `{"key":"a","value":{"x":[9007199254740993]}}`),
			"/variants/0/value/x/0 flag.value.number"},
		{"large value", kind("string", `{"key":"a","value":"`+strings.Repeat("x", 64<<10)+`"}`), "/variants/0/value flag.value.size"},
		{
			"two true variants",
			`{"key":"f","type":"boolean","variants":[{"key":"a","value":true},{"key":"b","value":true}],"default":{"variant":"a"}}`,
			"/variants flag.variants.boolean",
		},
		{"config without value", `{"key":"f","kind":"config","type":"string"}`, "/value flag.value.missing"},
		{"config with rules", `{"key":"f","kind":"config","type":"string","value":"x","enabled":true,"off":"a","variants":[{"key":"a"}]}`,
			"/enabled flag.config /variants flag.config /off flag.config"},
		{"config of another type", `{"key":"f","kind":"config","type":"number","value":"x"}`, "/value flag.value.type"},
		{"neither variant nor split", `{"key":"f",` + onOffFields + `,"default":{}}`, "/default flag.serve.missing"},
		{
			"both variant and split", `{"key":"f",` + onOffFields + `,"default":{"variant":"on","split":{` + evenWeights + `}}}`,
			"/default flag.serve.both",
		},
		{"weights sum", flagFWithSplit(`"weights":[{"variant":"on","weight":50000}]`), "/default/split/weights flag.weights.sum"},
		{"no weights", flagFWithSplit(`"weights":[]`), "/default/split/weights flag.weights.sum"},
		{"negative weight", flagFWithSplit(`"weights":[{"variant":"on","weight":-1},{"variant":"off","weight":100001}]`),
			"/default/split/weights/0/weight flag.weights.range /default/split/weights/1/weight flag.weights.range"},
		{"weight twice", flagFWithSplit(`"weights":[{"variant":"on","weight":50000},{"variant":"on","weight":50000}]`),
			"/default/split/weights/1/variant flag.weights.duplicate"},
		{"weight of an unknown variant", flagFWithSplit(`"weights":[{"variant":"blue","weight":100000}]`),
			"/default/split/weights/0/variant flag.variant.unknown"},
		{"unknown hash", flagFWithSplit(`"hash":"crc","` + evenWeights[1:]), "/default/split/hash flag.split.hash"},
		{"unknown missing variant", flagFWithSplit(`"missing":"blue","` + evenWeights[1:]), "/default/split/missing flag.variant.unknown"},
		{
			"ranges with a gap",
			flagFWithSplit(evenWeights +
				`,"ranges":[{"variant":"on","from":0,"to":2147483648},{"variant":"off","from":2147483649,"to":4294967296}]`),
			"/default/split/ranges flag.ranges.cover",
		},
		{
			"ranges that overlap",
			flagFWithSplit(evenWeights +
				`,"ranges":[{"variant":"on","from":0,"to":2147483648},{"variant":"off","from":2147483647,"to":4294967296}]`),
			"/default/split/ranges flag.ranges.cover",
		},
		{
			"ranges that end early",
			flagFWithSplit(evenWeights +
				`,"ranges":[{"variant":"on","from":0,"to":2147483648},{"variant":"off","from":2147483648,"to":4294967295}]`),
			"/default/split/ranges flag.ranges.cover",
		},
		{
			"ranges of other sizes",
			flagFWithSplit(evenWeights +
				`,"ranges":[{"variant":"on","from":0,"to":1147483648},{"variant":"off","from":1147483648,"to":4294967296}]`),
			"/default/split/ranges flag.ranges.size /default/split/ranges flag.ranges.size",
		},
		{
			"range of a variant without weight",
			flagFWithSplit(`"weights":[{"variant":"on","weight":100000}],"ranges":[{"variant":"off","from":0,"to":4294967296}]`),
			"/default/split/ranges/0/variant flag.ranges.variant",
		},
		{
			"range beyond the space",
			flagFWithSplit(`"weights":[{"variant":"on","weight":100000}],"ranges":[{"variant":"on","from":0,"to":4294967297}]`),
			"/default/split/ranges/0 flag.ranges.order",
		},
		{"own prerequisite", flag(`"prerequisites":[{"flag":"f","variants":["on"]}]`), "/prerequisites/0/flag flag.prerequisites.self"},
		{"prerequisite without variants", flag(`"prerequisites":[{"flag":"g","variants":[]}]`),
			"/prerequisites/0/variants flag.prerequisites.variants"},
		{
			"17 prerequisites",
			flag(`"prerequisites":[` + repeat(17, func(i int) string { return fmt.Sprintf(`{"flag":"g%d","variants":["on"]}`, i) }) + `]`),
			"/prerequisites flag.prerequisites.many",
		},
		{"rule id twice", flag(`"rules":[{"id":"r","then":{"variant":"on"}},{"id":"r","then":{"variant":"on"}}]`),
			"/rules/1/id flag.rules.duplicate"},
		{"rule without id", flag(`"rules":[{"id":"","then":{"variant":"on"}}]`), "/rules/0/id flag.key"},
		{
			"65 rules",
			flag(`"rules":[` + repeat(65, func(i int) string { return fmt.Sprintf(`{"id":"r%d","then":{"variant":"on"}}`, i) }) + `]`),
			"/rules flag.rules.many",
		},
		{"33 clauses", flagFServingOnIf(repeat(33, func(int) string { return `{"attribute":"a","operator":"exists"}` })),
			"/rules/0/if flag.clauses.many"},
		{"unknown operator", flagFServingOnIf(`{"attribute":"a","operator":"eq","values":[1]}`), "/rules/0/if/0/operator flag.operator"},
		{"no attribute", flagFServingOnIf(`{"operator":"in","values":[1]}`), "/rules/0/if/0/attribute flag.attribute.missing"},
		{"bad pointer", flagFServingOnIf(`{"attribute":"/a~2","operator":"in","values":[1]}`), "/rules/0/if/0/attribute flag.attribute"},
		{"exists with values", flagFServingOnIf(`{"attribute":"a","operator":"exists","values":[1]}`),
			"/rules/0/if/0/values flag.clause.field"},
		{"exists with ifMissing", flagFServingOnIf(`{"attribute":"a","operator":"exists","ifMissing":true}`),
			"/rules/0/if/0/ifMissing flag.clause.field"},
		{"segment with an attribute", flagFServingOnIf(`{"attribute":"a","operator":"segment","values":["s"]}`),
			"/rules/0/if/0/attribute flag.clause.field"},
		{"ignoreCase of numbers", flagFServingOnIf(`{"attribute":"a","operator":"lt","values":[1],"ignoreCase":true}`),
			"/rules/0/if/0/ignoreCase flag.clause.field"},
		{"coerce of a prerequisite", flagFServingOnIf(`{"attribute":"g","operator":"prerequisite","values":["on"],"coerce":true}`),
			"/rules/0/if/0/coerce flag.clause.field"},
		{"in with an object", flagFServingOnIf(`{"attribute":"a","operator":"in","values":[{}]}`), "/rules/0/if/0/values/0 flag.value.type"},
		{"empty prefix", flagFServingOnIf(`{"attribute":"a","operator":"starts-with","values":["x",""]}`),
			"/rules/0/if/0/values/1 flag.value.type"},
		{"number as text", flagFServingOnIf(`{"attribute":"a","operator":"lt","values":["1"]}`), "/rules/0/if/0/values/0 flag.value.type"},
		{"date without zone", flagFServingOnIf(`{"attribute":"a","operator":"before","values":["2026-01-01"]}`),
			"/rules/0/if/0/values/0 flag.value.date"},
		{"version with v", flagFServingOnIf(`{"attribute":"a","operator":"semver-eq","values":["v1.0.0"]}`),
			"/rules/0/if/0/values/0 flag.value.version"},
		{"version of four parts", flagFServingOnIf(`{"attribute":"a","operator":"semver-eq","values":["1.0.0.0"],"coerce":true}`),
			"/rules/0/if/0/values/0 flag.value.version"},
		{"mapped prefix", flagFServingOnIf(`{"attribute":"a","operator":"cidr","values":["::ffff:10.0.0.0/104"]}`),
			"/rules/0/if/0/values/0 flag.value.cidr"},
		{
			"a weight without a variant in a default",
			`{"key":"f",` + onOffFields + `,"default":{"split":{"weights":[{"variant":"on","weight":50000},{"weight":50000}]}}}`,
			"/default/split/weights/1/variant flag.weights.variant",
		},
		{
			"only a weight without a variant",
			`{"key":"f",` + onOffFields +
				`,"rules":[{"id":"r","then":{"split":{"weights":[{"weight":100000}]}}}],"default":{"variant":"off"}}`,
			"/rules/0/then/split/weights/0/variant flag.weights.variant",
		},
		{"share of whom", flagFServingOnIf(`{"attribute":"a","operator":"share","values":["20%"]}`), "/rules/0/if/0/salt flag.salt.missing"},
		{"salt of a list", flagFServingOnIf(`{"attribute":"a","operator":"in","values":["x"],"salt":"s"}`),
			"/rules/0/if/0/salt flag.clause.field"},
		{"prefix too long", flagFServingOnIf(`{"attribute":"a","operator":"cidr","values":["10.0.0.0/33"]}`),
			"/rules/0/if/0/values/0 flag.value.cidr"},
		{"look-ahead", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["a(?=b)"]}`), "/rules/0/if/0/values/0 flag.pattern"},
		{"back-reference", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["(a)\\1"]}`),
			"/rules/0/if/0/values/0 flag.pattern"},
		{"long pattern", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["` + strings.Repeat("a", 257) + `"]}`),
			"/rules/0/if/0/values/0 flag.pattern.long"},
		{"costly pattern", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["a{600}b{600}"]}`),
			"/rules/0/if/0/values/0 flag.pattern.cost"},
		{"33 patterns", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":[` + strings.Repeat(`"a",`, 32) + `"a"]}`),
			"/rules/0/if/0/values/32 flag.patterns"},
		{"costly patterns", flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["a{600}","b{600}"]}`),
			"/rules/0/if/0/values/1 flag.patterns"},
		{"long value", flagFServingOnIf(`{"attribute":"a","operator":"in","values":["` + strings.Repeat("a", 1025) + `"]}`),
			"/rules/0/if/0/values/0 flag.value.size"},
		{"10,001 values", flagFServingOnIf(`{"attribute":"a","operator":"in","values":[` + strings.Repeat("1,", 10_000) + `1]}`),
			"/rules/0/if/0/values flag.values.many"},
		{"bad segment key", flagFServingOnIf(`{"operator":"segment","values":["a b"]}`), "/rules/0/if/0/values/0 flag.key"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := decodeFlag(t, c.text)
			require.Equal(t, c.want, strings.Join(fieldsAndCodes(f.Check()), " "))
			_, err := evaluator.Compile(f)
			require.Equal(t, f.Check(), err, "Compile rejects what Check rejects")
			require.NotContains(t, err.Error(), "%!", "the message is well formed")
		})
	}
	require.Empty(t, decodeFlag(t, kind("object", `{"key":"a","value":`+deep+`}`)).Check(), "32 levels")
	require.Empty(t, decodeFlag(t, flag(`"temporary":true,"expires":"2026-12-31","metadata":{"a":1,"b":"x","c":true}`)).Check())
	require.Empty(t, decodeFlag(t, flagFServingOnIf(`{"attribute":"a","operator":"in","values":[]}`)).Check(), "no values are allowed")
}

func TestSegmentCheck_ReportsFieldAndCode(t *testing.T) {
	for text, want := range map[string]string{
		`{"key":"s","include":["a","b"],"exclude":["b"]}`:                    "/exclude/0 segment.members.both",
		`{"key":"s","include":[""]}`:                                         "/include/0 segment.members.key",
		`{"key":"","by":"/"}`:                                                "/key segment.key /by segment.attribute",
		`{"key":"s","rules":[{"if":[{"operator":"in","values":["a"]}]}]}`:    "/rules/0/if/0/attribute segment.attribute.missing",
		`{"key":"s","include":["` + strings.Repeat("k", 513) + `"]}`:         "/include/0 segment.members.key",
		`{"key":"s","rules":[{"if":[{"attribute":"a","operator":"like"}]}]}`: "/rules/0/if/0/operator segment.operator",
	} {
		s, err := evaluator.DecodeSegment([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, strings.Join(fieldsAndCodes(s.Check()), " "), text)
		_, err = evaluator.CompileSegment(s)
		require.Equal(t, s.Check(), err)
	}
}

func TestDecodeFlag_ReportsErrorLocation(t *testing.T) {
	for text, want := range map[string]string{
		`{"key":"f"`:                          " decode.syntax",
		`{"key":"f"} {}`:                      " decode.syntax",
		`{"key":"f","key":"g"}`:               "/key decode.duplicate",
		`{"key":"f","Enabled":true}`:          "/Enabled decode.unknown",
		`{"default":{"variant":"a","if":[]}}`: "/default/if decode.unknown",
		`{"enabled":"yes"}`:                   "/enabled decode.type",
		`{"default":{"split":{"weights":[{"variant":"a","weight":1.5}]}}}`: "/default/split/weights/0/weight decode.type",
		`{"variants":[{"key":"a","value":{"x":1,"x":2}}]}`:                 "/variants/0/value/x decode.duplicate",
		"{\"name\":\"\xff\"}": "/name decode.syntax",
		`[]`:                  " decode.type",
		`{"variants":[{"key":"a","value":` + strings.Repeat("[", 40) + strings.Repeat("]", 40) + `}]}`: "/variants/0/value decode.syntax",
	} {
		_, err := evaluator.DecodeFlag([]byte(text))
		var wrong evaluator.Problems
		require.ErrorAs(t, err, &wrong, text)
		require.True(t, wrong.Undecodable())
		require.Equal(t, want, strings.Join(fieldsAndCodes(wrong), " "), "%s: %v", text, err)
	}
}

func TestDecodeFlag_NamesExpectedType(t *testing.T) {
	for text, want := range map[string]string{
		`{"enabled":"yes"}`:   "/enabled: expected true or false, got a string",
		`{"default":"on"}`:    "/default: expected an object, got a string",
		`{"rules":{"a":1}}`:   "/rules: expected a list, got an object",
		`{"key":5}`:           "/key: expected a string, got a number",
		`{"enabled":["yes"]}`: "/enabled: expected true or false, got a list",
		`{"default":{"split":{"weights":[{"variant":"a","weight":33.3}]}}}`:    "/default/split/weights/0/weight: expected an integer, got 33.3: a weight counts thousandths of a percent, so 33.3 % is 33300",
		`{"default":{"split":{"weights":[{"variant":"a","weight":"50%"}]}}}`:   "thousandths of a percent",
		`{"default":{"split":{"ranges":[{"variant":"a","from":0.5,"to":1}]}}}`: "/default/split/ranges/0/from: expected an integer, got 0.5",
	} {
		_, err := evaluator.DecodeFlag([]byte(text))
		require.ErrorContains(t, err, want)
	}
}

func TestFlagCheck_SuggestsOperator(t *testing.T) {
	for name, want := range map[string]string{
		"equals": "use in; valid operators: in, starts-with, ", "eq": "use in; ",
		"Starts_With": "use starts-with; ", "startsWith": "use starts-with; ",
		"not-in": "use in with negate: true; ", "!=": "use in with negate: true; ", "does not contain": "use contains with negate: true; ",
		"notExists": "use exists with negate: true; ", "isNotOneOf": "use in with negate: true; ", "regex": "use matches; ",
		"semverLte": "use semver-lte; ", ">=": "use gte; ", "": "use one of in, starts-with, ", "nothing": "use one of in, ",
	} {
		message := decodeFlag(t, flagFServingOnIf(`{"attribute":"a","operator":"`+name+`","values":["x"]}`)).Check().Error()
		require.Contains(t, message, want, name)
		require.Contains(t, message, "semver-gte, cidr, share, exists, segment, prerequisite", name)
	}
}

func TestLint_ReportsWarnings(t *testing.T) {
	f := decodeFlag(
		t,
		`{"key":"f","type":"string","enabled":true,"temporary":true,"expires":"2026-05-01","off":"a","variants":[{"key":"a"},{"key":"b"},{"key":"c"}],
		"rules":[{"id":"one","then":{"variant":"a"}},{"id":"two","then":{"variant":"b"}}],"default":{"variant":"a"}}`,
	)
	require.Equal(t, []string{"/rules/1 lint.unreachable", "/variants/2 lint.unserved"},
		fieldsAndCodes(f.Lint()))
	require.Empty(t, f.LintExpiry(time.Date(2026, 5, 1, 23, 0, 0, 0, time.UTC)))
	require.Equal(t, []string{"/expires lint.expired"}, fieldsAndCodes(f.LintExpiry(time.Date(2026, 5, 2, 0, 0, 0, 0, time.UTC))))
	segments := []*evaluator.Segment{{Key: "used"}, {Key: "unused"}}
	user := decodeFlag(t, flagFServingOnIf(`{"operator":"segment","values":["used"]}`))
	require.Equal(t, []string{"unused"}, evaluator.UnusedSegments([]*evaluator.Flag{user}, segments))
}

func TestLint_WarnsAboutSpacesInAttribute(t *testing.T) {
	const clause = `{"attribute":" since ","operator":"exists"}`
	f := decodeFlag(t, flagFServingOnIf(clause+`,{"operator":"any","clauses":[`+clause+`]},{"attribute":"first name","operator":"exists"}`))
	require.Equal(t, []string{"/rules/0/if/0/attribute lint.attribute", "/rules/0/if/1/clauses/0/attribute lint.attribute"},
		fieldsAndCodes(f.Lint()))
}

func TestCheck_ReportsMissingRuleID(t *testing.T) {
	f := decodeFlag(t,
		`{"key":"f",`+onOffFields+`,"rules":[{"then":{"variant":"on"}},{"then":{"variant":"on"}}],"default":{"variant":"off"}}`)
	require.ErrorContains(t, f.Check(), "/rules/0/id: the rule needs an id")
	require.NotContains(t, f.Check().Error(), `""`)
}

// Lint warns about clauses that never or rarely match.
func TestLint_WarnsAboutUnlikelyClauses(t *testing.T) {
	for clauses, want := range map[string]string{
		`{"attribute":"email","operator":"matches","values":["/@shop\\.example$/i"]}`:                                                                    "/if/0/values/0 JavaScript regular expression",
		`{"attribute":"path","operator":"matches","values":["/api/","^/shop/i"]}`:                                                                        "",
		`{"attribute":"a","operator":"in","values":["AT","DE "]}`:                                                                                        "/if/0/values/1 ends with a space",
		`{"attribute":"a","operator":"in","values":["DE\n"]}`:                                                                                            "/if/0/values/0 ends with a line break",
		`{"attribute":"a","operator":"in","values":["New\u00a0York"]}`:                                                                                   "/if/0/values/0 non-breaking space",
		`{"attribute":"a","operator":"in","values":["Ko\u0308ln"]}`:                                                                                      "/if/0/values/0 combining accent",
		`{"attribute":"a","operator":"in","values":["Köln","New York","東京",5,true]}`:                                                                     "",
		`{"attribute":"a","operator":"in","values":["*@shop.example"]}`:                                                                                  "/if/0/values/0 * is not a wildcard",
		`{"attribute":"a","operator":"starts-with","values":["Mozilla "]}`:                                                                               "",
		`{"attribute":"a","operator":"starts-with","values":[" x"]}`:                                                                                     "/if/0/values/0 begins with a space",
		`{"attribute":"a","operator":"ends-with","values":[" GmbH"]}`:                                                                                    "",
		`{"attribute":"a","operator":"in","values":[]}`:                                                                                                  "/if/0 no values",
		`{"operator":"segment","values":[]}`:                                                                                                             "/if/0 no values",
		`{"attribute":"a","operator":"in","values":[],"negate":true}`:                                                                                    "",
		`{"attribute":"a","operator":"after","values":[1747049880]}`:                                                                                     "/if/0/values/0 1747049880 is 1970-01-21T05:17:29Z in milliseconds since 1970; if it is seconds, write 2025-05-12T11:38:00Z",
		`{"attribute":"a","operator":"before","values":[1747049880000000]}`:                                                                              "/if/0/values/0 if it is microseconds, write 2025-05-12T11:38:00Z",
		`{"attribute":"a","operator":"before","values":[0,1747049880000]}`:                                                                               "",
		`{"attribute":"a","operator":"in","values":["DE"]},{"attribute":"a","operator":"in","values":["AT"]}`:                                            "/if/1 no single a matches both this clause and clause 1",
		`{"attribute":"a","operator":"in","values":["DE","AT"]},{"attribute":"a","operator":"in","values":["AT"]}`:                                       "",
		`{"attribute":"a","operator":"in","values":["DE"]},{"attribute":"b","operator":"in","values":["AT"]}`:                                            "",
		`{"attribute":"a","operator":"starts-with","values":["x"]},{"attribute":"a","operator":"in","values":["y"]}`:                                     "/if/1 no single a",
		`{"attribute":"a","operator":"in","values":["y"]},{"attribute":"a","operator":"in","values":["y"],"negate":true}`:                                "/if/1 no single a",
		`{"attribute":"a","operator":"gt","values":[10]},{"attribute":"a","operator":"lt","values":[5]}`:                                                 "/if/1 no single a",
		`{"attribute":"a","operator":"lte","values":[5]},{"attribute":"a","operator":"gte","values":[5]}`:                                                "",
		`{"attribute":"a","operator":"after","values":["2026-02-01T00:00:00Z"]},{"attribute":"a","operator":"before","values":["2026-01-01T00:00:00Z"]}`: "/if/1 no single a",
		`{"attribute":"a","operator":"semver-gte","values":["2.0.0"]},{"attribute":"a","operator":"semver-lt","values":["2.0.0"]}`:                       "/if/1 no single a",
		`{"attribute":"a","operator":"semver-gte","values":["1.0.0"]},{"attribute":"a","operator":"semver-lt","values":["2.0.0"]}`:                       "",
	} {
		f := decodeFlag(t,
			`{"key":"f",`+onOffFields+`,"rules":[{"id":"r","if":[`+clauses+`],"then":{"variant":"on"}}],"default":{"variant":"off"}}`)
		require.Empty(t, f.Check(), clauses)
		s, err := evaluator.DecodeSegment([]byte(`{"key":"s","rules":[{"if":[` + clauses + `]}]}`))
		require.NoError(t, err)
		for _, found := range []evaluator.Problems{f.Lint(), s.Lint()} {
			if want == "" {
				require.Empty(t, found, clauses)
				continue
			}
			at, words, _ := strings.Cut(want, " ")
			require.Len(t, found, 1, clauses)
			require.Equal(t, "/rules/0"+at, found[0].Field, clauses)
			require.Contains(t, found[0].Message, words, clauses)
		}
	}
	s := &evaluator.Segment{Key: "s", Include: []string{"user-1", "user-2 ", "user-3 "}}
	require.Equal(t, []string{"/include/1 lint.text"}, fieldsAndCodes(s.Lint()))
	require.Contains(t, s.Lint()[0].Message, `; also check "user-3 "`)
	f := decodeFlag(t, flagFServingOnIf(`{"attribute":"a","operator":"in","values":["a ","b","c\r","d ","e ","f ","g ","h "]}`))
	require.Contains(t, f.Lint()[0].Message, `; also check "c\r", "d ", "e ", "f ", "g " and 1 more`)
}

// A copied flag selects the same users as the original unless its salts are removed.
func TestLint_WarnsAboutCopiedSalt(t *testing.T) {
	split := func(salt string) string { return `{"split":{"salt":"` + salt + `",` + evenWeights + `}}` }
	f := decodeFlag(t, `{"key":"copy",`+onOffFields+`,"rules":[{"id":"beta","then":`+split("origin/beta")+
		`},{"id":"own","then":`+split("copy/own")+`}],"default":`+split("origin/default")+`}`)
	require.Equal(t, []string{"/rules/0/then/split/salt lint.salt", "/rules/1 lint.unreachable", "/default/split/salt lint.salt"},
		fieldsAndCodes(f.Lint()))
	require.Empty(t, decodeFlag(t, `{"key":"copy",`+onOffFields+`,"default":`+split("shared by two on purpose")+`}`).Lint())
}
