package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type context = map[string]any

// joinNumbered joins n copies of a format, numbered from 0.
func joinNumbered(n int, format string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ", ")
}

func launchDarklyDocument(rules, segments string) string {
	return `{flags: {f: {on: true, variations: [1, 2, 3], fallthrough: {variation: 0}, rules: [` +
		rules + `]}}, segments: {` + segments + `}}`
}

func flagsmithDocument(condition string) string {
	return `{feature_states: [{feature: {name: f}, feature_state_value: 1}], project: {segments: [{id: 1,
 rules: [{type: ALL, conditions: [` + condition + `]}], feature_states: [{feature: {name: f}, feature_state_value: 2}]}]}}`
}

func TestImport_ReadsEveryFileFormat(t *testing.T) {
	const definitions = `{flags: {f: {state: ENABLED, variants: {a: 2}, defaultVariant: a}}}`
	for name, c := range map[string]struct{ system, document string }{
		"resource of flagd's operator": {
			"flagd", `{apiVersion: core.openfeature.dev/v1beta1, kind: FeatureFlag, spec: {flagSpec: ` + definitions + `}}`,
		},
		"list of one resource": {
			"flagd", `{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: FeatureFlag, spec: {flagSpec: ` + definitions + `}}]}`,
		},
		"among other resources": {"flagd", "# shop\r\n---\r\n{apiVersion: v1, kind: ConfigMap, data: {a: b}}\r\n--- # flags\r\n" +
			"{apiVersion: v1, kind: FeatureFlag, spec: {flagSpec: " + definitions +
			"}}\r\n---\r\n{apiVersion: v1, kind: Secret, data: {a: b}}\r\n---\r\n"},
		"ConfigMap": {
			"goff", `{apiVersion: v1, kind: ConfigMap, data: {flags.yaml: "f: {variations: {a: 2}, defaultRule: {variation: a}}"}}`,
		},
		"flags called like a resource": {"goff", `{kind: &f {variations: {a: 2}, defaultRule: {variation: a}}, apiVersion: *f, f: *f}`},
		"response of the relay proxy": {
			"goff", `{flags: {f: {variations: {a: 2}, defaultRule: {variation: a}}}, evaluationContextEnrichment: {env: live}}`,
		},
		"a flag called flags":          {"goff", `{flags: &f {variations: {a: 2}, defaultRule: {variation: a}}, f: *f}`},
		"values of a file data source": {"launchdarkly", `flagValues: {f: 2}`},
		"one flag of the flag API": {
			"launchdarkly",
			`{key: f, kind: multivariate, variations: [{value: 2}], environments: {live: {on: true, rules: [], fallthrough: {variation: 0}}}}`,
		},
		"features without a wrapper": {"growthbook", `{f: {defaultValue: 1, rules: [{force: 2}]}}`},
	} {
		t.Run(name, func(t *testing.T) {
			result, snapshot := mustImport(t, systems[c.system], []byte(c.document), importer.Options{})
			require.Equal(t, importer.Exact, importedItem(t, result, "f").Status)
			require.EqualValues(t, 2, snapshot.Evaluate("f", evaluator.NewContext("k")).Value.AsNumber())
		})
	}
	_, err := systems["flagd"].Import([]byte(definitions+"\n---\n"+definitions), importer.Options{})
	require.ErrorContains(t, err, "a second document begins here")
}

func TestImport_CompactsLargeFlags(t *testing.T) {
	const inSegment = `{variation: 1, clauses: [{op: segmentMatch, values: [s]}]}`
	for name, c := range map[string]struct {
		document string
		want     map[string]float64 // by user key
	}{
		"rules": {launchDarklyDocument(joinNumbered(50, `{variation: 1, clauses: [{attribute: key, op: in, values: [a%d]}]}`)+", "+
			joinNumbered(50, `{variation: 2, clauses: [{attribute: key, op: startsWith, values: [a%d]}]}`), ""),
			map[string]float64{"a49": 2, "a490": 3, "b": 1}},
		"clauses": {
			launchDarklyDocument(`{variation: 1, clauses: [`+joinNumbered(40, `{attribute: key, op: in, values: [k, a%d]}`)+`]}`, ""),
			map[string]float64{"k": 2, "a0": 1},
		},
		"patterns": {
			launchDarklyDocument(`{variation: 1, clauses: [{attribute: key, op: matches, values: ["(?i)^x", `+
				joinNumbered(8, `"^a%d$"`)+`]}]}`, ""),
			map[string]float64{"a7": 2, "X": 2, "A7": 1, "a77": 1},
		},
		"rules of a segment": {
			launchDarklyDocument(inSegment,
				`s: {rules: [`+joinNumbered(70, `{clauses: [{attribute: key, op: endsWith, values: [a%d]}]}`)+`]}`),
			map[string]float64{"xa69": 2, "a70": 1},
		},
		"members that no key can match": {launchDarklyDocument(inSegment, `s: {included: [k, "", `+strings.Repeat("x", 600)+`]}`),
			map[string]float64{"k": 2, "b": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			result, snapshot := mustImport(t, systems["launchdarkly"], []byte(c.document), importer.Options{})
			require.Equal(t, importer.Exact, importedItem(t, result, "f").Status, importedItem(t, result, "f").Notes)
			for key, want := range c.want {
				require.Equal(t, want, snapshot.Evaluate("f", evaluator.NewContext(key)).Value.AsNumber(), key)
			}
		})
	}
}

func TestImport_InvalidMetadataDoesNotExcludeFlag(t *testing.T) {
	result, _ := mustImport(t, systems["unleash"],
		[]byte(`{features: [{name: f, description: "a\u202ab\nc\vd"}], segments: [{id: 1, name: "a\tb"}]}`), importer.Options{})
	require.Len(t, result.Content.Flags, 1)
	require.Equal(t, "ab\nc d", result.Content.Flags[0].Description)
	require.Equal(t, "a b", result.Content.Segments[0].Name)

	result, _ = mustImport(t, systems["goff"],
		[]byte(goffFlagFWithFields(`metadata: {hoist.x: 1, ticket: 12345678901234567890, team: web}`)), importer.Options{})
	require.Len(t, importedItem(t, result, "f").Notes, 2)
	require.Equal(t, []string{"team"}, importer.Sorted(result.Content.Flags[0].Metadata))
}

func TestImport_KeepsUnleashTags(t *testing.T) {
	result, _ := mustImport(t, systems["unleash"], []byte(`{features: [{name: f}],
 featureEnvironments: [{featureName: f, environment: live, enabled: true}],
 featureTags: [{featureName: f, tagType: simple, tagValue: cart}, {featureName: f, tagType: team, tagValue: web}]}`), importer.Options{})
	require.Equal(t, []string{"cart", "team:web"}, result.Content.Flags[0].Tags)
}

func TestImport_ReportsWhatServerWouldReject(t *testing.T) {
	result, _ := mustImport(t, systems["unleash"], []byte(`features: [{name: newCart}, {name: NewCart}, {name: other}, {id: nameless}]`),
		importer.Options{})
	require.Len(t, result.Content.Flags, 1)
	require.Contains(t, importedItem(t, result, "newCart").Notes[0], "only in case")
	require.Contains(t, importedItem(t, result, "NewCart").Notes[0], "only in case")
}

func TestImport_BooleanVariantKeepsServedName(t *testing.T) {
	const variations = `f: {variations: {Default: false, "False": false, "True": true}, `
	result, snapshot := mustImport(t, systems["goff"], []byte(variations+`defaultRule: {variation: "False"}}`), importer.Options{})
	require.Equal(t, importer.Exact, importedItem(t, result, "f").Status)
	require.Equal(t, "False", snapshot.Evaluate("f", evaluator.NewContext("k")).Variant)

	result, _ = mustImport(t, systems["goff"],
		[]byte(variations+`defaultRule: {variation: Default}, targeting: [{percentage: {"False": 0, "True": 100}}]}`), importer.Options{})
	require.Equal(t, importer.Exact, importedItem(t, result, "f").Status)

	result, _ = mustImport(t, systems["goff"],
		[]byte(variations+`defaultRule: {variation: Default}, targeting: [{query: x pr, variation: "False"}]}`), importer.Options{})
	require.Contains(t, importedItem(t, result, "f").Notes[0], "same value")
}

func TestImport_FlagdFallsBackToTargetingKey(t *testing.T) {
	for dialect, fallsBack := range map[string]bool{"v1": true, "v2": true, "v3": false} {
		o := importer.Options{Dialect: dialect}
		_, byKey := mustImport(t, systems["flagd"], []byte(flagdFlagFWithTargeting(`{fractional: [[a, 50], [b, 50]]}`)), o)
		for _, hashed := range []string{"{var: email}", "null"} {
			_, snapshot := mustImport(t, systems["flagd"],
				[]byte(flagdFlagFWithTargeting(`{fractional: [`+hashed+`, [a, 50], [b, 50]]}`)), o)
			for i := range 50 {
				evalContext, want := evaluator.NewContext(fmt.Sprint(i)), "a"
				if fallsBack {
					want = byKey.Evaluate("f", evalContext).Variant
				}
				require.Equal(t, want, snapshot.Evaluate("f", evalContext).Variant, "%s, %s", dialect, hashed)
			}
		}
	}
}

func TestImport_UncommonConditions(t *testing.T) {
	const notMobile = `features: {f: {defaultValue: 1, rules: [{force: 2, condition: {agent: {$notRegexi: mobile}}}]}}`
	for _, c := range []struct {
		system, document, key string
		outside, inside       context
	}{
		{"growthbook", notMobile, "f", context{"agent": "a Mobile"}, context{"agent": "a desktop"}},
		{"growthbook", notMobile, "f", context{}, context{"agent": ""}},
		{"flagsmith", flagsmithDocument(`{property: "$.identity.traits['a.b']", operator: EQUAL, value: x}`),
			"f.value", context{}, context{"a.b": "x"}},
		{"flagsmith", flagsmithDocument(`{property_: plan, operator: EQUAL, value: x}`), "f.value",
			context{}, context{"traits": context{"plan": context{"value": "x", "transient": true}}}},
	} {
		_, snapshot := mustImport(t, systems[c.system], []byte(c.document), importer.Options{})
		require.EqualValues(t, 1, evaluateFlag(t, systems[c.system], snapshot, c.key, c.outside).Value.AsNumber(), c.document)
		require.EqualValues(t, 2, evaluateFlag(t, systems[c.system], snapshot, c.key, c.inside).Value.AsNumber(), c.document)
	}
}

func TestImport_FreezesFlagdTimeBasedRollout(t *testing.T) {
	const now = 1_767_225_600 // the time that imported uses
	_, byClock := mustImport(t, systems["flagd"], []byte(flagdFlagFWithTargeting(fmt.Sprintf(
		`{fractional: [[b, {"-": [{var: $flagd.timestamp}, %d]}], [a, {"-": [%d, {var: $flagd.timestamp}]}]]}`, now-300, now+700))),
		importer.Options{})
	_, fixed := mustImport(t, systems["flagd"], []byte(flagdFlagFWithTargeting(`{fractional: [[b, 30], [a, 70]]}`)), importer.Options{})
	for i := range 200 {
		evalContext := evaluator.NewContext(fmt.Sprint(i))
		require.Equal(t, fixed.Evaluate("f", evalContext).Variant, byClock.Evaluate("f", evalContext).Variant)
	}
}

func TestImport_ReportsEmptyUnleashGroup(t *testing.T) {
	for rest, want := range map[string]importer.Status{
		`rollout: "50", groupId: ""}`:  importer.Different,
		`rollout: "50", groupId: g}`:   importer.Exact,
		`rollout: "50"}`:               importer.Exact,
		`rollout: "100", groupId: ""}`: importer.Exact,
		`rollout: "100", groupId: ""}, variants: [{name: a, weight: 500}, {name: b, weight: 500}]`: importer.Different,
	} {
		document := `features: [{name: f, enabled: true, strategies: [{name: flexibleRollout, parameters: {stickiness: userId, ` +
			rest + `}]}]`
		result, _ := mustImport(t, systems["unleash"], []byte(document), importer.Options{})
		item := importedItem(t, result, "f")
		if len(result.Content.Flags) > 1 {
			item = importedItem(t, result, "f.variant")
		}
		require.Equal(t, want, item.Status, rest)
		if want == importer.Different {
			require.Contains(t, item.Notes[0], "groupId is empty")
		}
	}
}
