package importer_test

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

func flagdFlagFWithTargeting(targeting string) string {
	return `{flags: {f: {state: ENABLED, variants: {a: 1, b: 2}, defaultVariant: a, targeting: ` +
		targeting + `}}, $evaluators: {loop: {and: [{$ref: loop}, {$ref: loop}]}}}`
}

func launchDarklyListDocument(rules string) string {
	return `items: [{key: f, variations: [{value: 1}, {value: 2}], environments: {live: {on: true, fallthrough: {variation: 0}, rules: [` +
		rules + `]}}}]`
}

func goffFlagFWithFields(more string) string {
	return `f: {variations: {a: 1, b: 2}, defaultRule: {variation: a}, ` + more + `}`
}

func goffFlagFWithQuery(query string) string {
	return goffFlagFWithFields(`targeting: [{variation: b, query: '` + query + `'}]`)
}

func TestImport_ReportsInexactTranslations(t *testing.T) {
	for _, c := range []struct {
		system, document string
		status           importer.Status
		note             string
	}{
		{"flagd", flagdFlagFWithTargeting(`{if: [{"==": [{var: x}, {var: y}]}, b]}`), importer.LeftOut, "two attributes"},
		{"flagd", flagdFlagFWithTargeting(`{substr: [{var: x}, 1]}`), importer.LeftOut, "operator substr"},
		{"flagd", flagdFlagFWithTargeting(`{startswith: [{var: x}, a]}`), importer.LeftOut, "operator startswith is unknown"},
		{"flagd", flagdFlagFWithTargeting(`{fractionalEvaluation: [x, [a, 100]]}`), importer.LeftOut, "write fractional"},
		{"flagd", flagdFlagFWithTargeting(`{fractional: [{var: x}, [a, 1], [b, 1]]}`), importer.Different, "without x"},
		{"flagd", flagdFlagFWithTargeting(`{$ref: loop}`), importer.LeftOut, "refers to itself"},
		{"flagd", flagdFlagFWithTargeting(`{if: [{$ref: loop}, b]}`), importer.LeftOut, "refers to itself"},
		{"flagd", flagdFlagFWithTargeting(`{cat: [` + strings.Repeat(`{if: [{var: x}, a, b]},`, 40) + `]}`), importer.LeftOut, "too large"},
		{"flagd", flagdFlagFWithTargeting(`{if: [{">": [{var: $flagd.timestamp}, 1893456000]}, b]}`), importer.Different, "2030-01-01T00:00:01Z"},
		{"flagd", flagdFlagFWithTargeting(`{fractional: [[{if: [{var: x}, a, b]}, 1], [b, 2]]}`), importer.Different, "rounded"},
		{"flagd", `flags: {f: {state: 5}}`, importer.LeftOut, "/state is a number, where a string is expected"},
		{"goff", goffFlagFWithFields(`targeting: [{percentage: {a: "50"}}]`), importer.LeftOut,
			"/percentage/a is a string, where a number is expected"},
		{"goff", goffFlagFWithFields(`experimentation: {end: tomorrow}`), importer.LeftOut, `/experimentation/end: invalid time "tomorrow"`},
		{"goff", goffFlagFWithFields(`experimentation: {end: 2030-01-02}`), importer.Different, "2030-01-02T00:00:00Z"},
		{"goff", goffFlagFWithFields(`experimentation: {end: 2030-01-02 3:04:05}`), importer.Different, "2030-01-02T03:04:05Z"},
		{"goff", goffFlagFWithFields(`scheduledRollout: [{date: 2030-01-02 03:04:05+02:00}]`), importer.Different, "2030-01-02T03:04:05+02:00"},
		{"flagd", `flags: [{key: f, state: ENABLED}, {key: f, state: ENABLED}]`, importer.LeftOut, "two items have this key"},
		{
			"flagd", `flags: [{key: f, state: ENABLED, metadata: {flagSetId: a}}, {key: f, state: ENABLED, metadata: {flagSetId: b}}]`,
			importer.LeftOut, "--project",
		},
		{"flagd", flagdFlagFWithTargeting(`{fractional: [[a, {"-": [{var: $flagd.timestamp}, 5]}], [b, 1]]}`), importer.Different, "frozen"},
		{"flagd", flagdFlagFWithTargeting(`{if: [{"<": [{"%": [{var: $flagd.timestamp}, 86400]}, 3600]}, b]}`), importer.LeftOut, "operator %"},
		{"growthbook", `features: {f: {defaultValue: [1]}}`, importer.Different, `{"value": …}`},
		{"growthbook", `features: {f: {rules: [{force: 1, condition: {x: {$regex: "a(?=b)"}}}]}}`, importer.LeftOut, "look-around"},
		{"growthbook", `features: {f: {rules: [{force: 1, parentConditions: [{id: f}]}]}}`, importer.LeftOut, "cycle"},
		{"unleash", `features: [{name: f, strategies: [{name: byTenant}]}]`, importer.Different, `"byTenant"`},
		{"unleash", `features: [{name: f, strategies: [{name: gradualRolloutRandom, parameters: {percentage: 5}}]}]`,
			importer.Different, "at random on each call"},
		{"launchdarkly", `{segments: {s: {unbounded: true}}, flags: {f: {variations: [1], fallthrough: {variation: 0},
		  rules: [{variation: 0, clauses: [{op: segmentMatch, values: [s]}]}]}}}`, importer.LeftOut, "segment s, which is left out"},
		{"launchdarkly", flagdFlagFWithTargeting(`{}`), importer.LeftOut, "no variations"},
		{"unleash", `features: [{name: f, environments: [{name: live, enabled: true}]}]`, importer.LeftOut, "admin API"},
		{"growthbook", `features: {f: {rules: [{force: 1, condition: '{"x": 1}'}]}}`, importer.LeftOut, "is a string"},
		{
			"launchdarkly",
			launchDarklyListDocument(
				`{rollout: {seed: 1, experimentAllocation: {defaultVariation: 0}, variations: [{variation: 1, weight: 5}]}}`),
			importer.LeftOut, "experiment",
		},
		{"goff", goffFlagFWithQuery(`a eq 1 AND b eq 1`), importer.Different, "may skip"},
		{"goff", goffFlagFWithQuery(`a==1`), importer.Different, "may skip"},
		{"goff", goffFlagFWithQuery(`a in [1, 2.5]`), importer.Different, "may skip"},
		{"goff", goffFlagFWithFields(`targeting: [{variation: b, query: "a eq 1 or\n b eq 1"}]`), importer.Different, "may skip"},
		{"goff", goffFlagFWithQuery(`not ( a.b in ["x", "y"] ) and (c >= -1.5 or d pr)`), importer.Exact, ""},
		{"goff", goffFlagFWithQuery(`a eq 1 and b.c pr`), importer.Different, "if b is missing,"},
		{"goff", goffFlagFWithQuery(`not (a co 5)`), importer.LeftOut, "5 where a string"},
		{"goff", goffFlagFWithQuery(`not (a lt true)`), importer.LeftOut, "true where a number"},
		{"goff", goffFlagFWithQuery(`plan eq`), importer.LeftOut, "its end where a value is expected"},
		{"goff", goffFlagFWithFields(`scheduledRollout: [{date: "2030-01-01T00:00:00Z", disable: true}]`), importer.Different, "2030-01-01"},
	} {
		t.Run(c.note, func(t *testing.T) {
			result, snapshot := mustImport(t, systems[c.system], []byte(strings.ReplaceAll(c.document, "\t", "")), importer.Options{})
			require.Equal(t, c.status, importedItem(t, result, "f").Status)
			require.Contains(t, strings.Join(importedItem(t, result, "f").Notes, "\n"), c.note)
			_, _, served := snapshot.Flag("f")
			require.Equal(t, c.status != importer.LeftOut, served)
		})
	}
}

// Covers constructs that neither the conformance suites nor the random generators produce.
func TestImport_FlagsEvaluateAsWritten(t *testing.T) {
	for _, c := range []struct{ system, document, first, second string }{
		{"goff", goffFlagFWithQuery(`key EW "@SHOP.example"`), `[{"key":"x"}]`, `[{"key":"ann@shop.example"}]`},
		{"goff", goffFlagFWithQuery(`a eq 1 or b eq 1 and c.d >= 1.5`),
			`[{"a":1},{"a":"1","c":{"d":2}}]`, `[{"custom":{"b":1,"c":{"d":2}}}]`},
		{"goff", goffFlagFWithQuery(`plan ne "free"`), `[{},{"plan":"FREE"},{"plan":1}]`, `[{"plan":"pro"}]`},
		{"goff", goffFlagFWithQuery(`not (plan in ["a", "b \"c"]) and x pr`), `[{},{"x":0,"plan":"b \\\"c"}]`, `[{"x":0}]`},
		{"goff", goffFlagFWithQuery(`v gt 1.9.0 and anonymous ne true`),
			`[{"v":"1.10"},{"v":"2.0.0","anonymous":true}]`, `[{"v":"1.10.0"}]`},
		{"goff", goffFlagFWithQuery(`{"==": [{"var": "key"}, "k"]}`), `[{}]`, `[{"key":"k"}]`},
		{
			"goff", goffFlagFWithFields(`scheduledRollout: [{date: "2020-01-01T00:00:00Z", targeting: [{query: x pr, variation: b}]}]`),
			`[{}]`, `[{"x":1}]`,
		},
		{"goff", goffFlagFWithQuery(`v ge 3.0.0-12`), `[{"v":"3.0.0-9"}]`, `[{"v":"3.0.0-rc"}]`},
		{"goff", goffFlagFWithQuery(`n gt 5 or n eq 0`), `[{"n":5.5},{"n":-1}]`, `[{"n":6},{"n":-0.5}]`},
		{
			"launchdarkly",
			launchDarklyListDocument(`{disabled: true, variation: 1}, {variation: 1, clauses: [{attribute: key, op: in, values: [k]}]}`),
			`[{"key":"x"}]`, `[{"key":"k"}]`,
		},
		{
			"launchdarkly", `{path: /, data: {flags: {f: {on: true, variations: [1, 2], fallthrough: {variation: 0},
				targets: [{variation: 1, values: [k]}]}}}}`,
			`[{"key":"x"}]`, `[{"key":"k"}]`,
		},
		{"flagd", flagdFlagFWithTargeting(`{var: x}`), `[{},{"x":"a"}]`, `[{"x":"b"}]`},
		{"flagd", flagdFlagFWithTargeting(`{if: [{missing: [x, y]}, b]}`), `[{"x":1,"y":1}]`, `[{"x":1}]`},
		{"flagd", flagdFlagFWithTargeting(`{if: [{in: [{var: x}, "de at"]}, b]}`), `[{"x":"fr"},{}]`, `[{"x":"at"}]`},
		{"flagd", flagdFlagFWithTargeting(`{if: [{"==": [{var: x}, 5]}, b]}`), `[{"x":"5a"}]`, `[{"x":"5.0"}]`},
		{"growthbook", `features: {f: {defaultValue: 1, rules: [{force: 2, condition: {x: {y: {z: [1]}}}}]}}`,
			`[{"x":{"y":{"z":[1,1]}}}]`, `[{"x":{"y":{"z":[1]}}}]`},
	} {
		_, snapshot := mustImport(t, systems[c.system], []byte(c.document), importer.Options{})
		for i, text := range []string{c.first, c.second} {
			var contexts []map[string]any
			require.NoError(t, json.Unmarshal([]byte(text), &contexts))
			for _, context := range contexts {
				require.EqualValues(t, i+1, evaluateFlag(t, systems[c.system], snapshot, "f", context).Value.AsNumber(),
					"%s for %v", c.document, context)
			}
		}
	}
}

func TestImport_GOFeatureFlagPercentages(t *testing.T) {
	for rule, b := range map[string]struct{ below, of uint32 }{
		`percentage: {a: 89.5, b: 10.5}`: {10_500, 100_000},
		`percentage: {a: 2, b: 1}`:       {1000, 3000},
		`progressiveRollout: {initial: {variation: a, date: "2025-12-31T00:00:00Z"}, end: {variation: b, date: "2026-01-04T00:00:00Z"}}`: {
			25_000, 100_000,
		},
	} {
		_, snapshot := mustImport(t, systems["goff"], []byte(goffFlagFWithFields(`targeting: [{`+rule+`}]`)), importer.Options{})
		for i := range 20_000 {
			h := fnv.New32a()
			fmt.Fprint(h, "f", i)
			require.Equal(t, h.Sum32()%b.of < b.below, snapshot.Evaluate("f", evaluator.NewContext(fmt.Sprint(i))).Variant == "b",
				"%s: %d", rule, i)
		}
	}
}

func TestBorder_SeparatesAdjacentBuckets(t *testing.T) {
	for _, n := range []uint64{3, 100, 9998, 49_999, 99_999, 100_000, 150_000} {
		for k := uint64(1); k < n; k++ {
			if border := importer.Border(int(k), int(n)); (2*k-1)<<31/n >= border || (2*k+1)<<31/n < border {
				t.Fatalf("border %d of %d", k, n)
			}
		}
	}
}

func TestImport_SelectsEnvironmentAndProject(t *testing.T) {
	const export = `
features: [{name: f, project: shop}, {name: g, project: blog}]
featureEnvironments: [{featureName: f, environment: test, enabled: true}, {featureName: f, environment: live, enabled: true}]
featureStrategies: [{featureName: f, environment: live, strategyName: userWithId, parameters: {userIds: x}}]`
	const list = `
items:
  - key: f
    variations: [{value: true}, {value: false}]
    environments: {test: {on: true, rules: [], fallthrough: {variation: 0}}, live: {on: true, rules: [], fallthrough: {variation: 1}}}`
	for system, document := range map[string]string{"unleash": export, "launchdarkly": list} {
		_, err := systems[system].Import([]byte(document), importer.Options{})
		require.ErrorContains(t, err, "live, test")
		for environment, want := range map[string]string{"test": "on", "live": "off"} {
			_, snapshot := mustImport(t, systems[system], []byte(document), importer.Options{Environment: environment})
			require.Equal(t, want, snapshot.Evaluate("f", evaluator.NewContext("k")).Variant)
		}
	}
	result, _ := mustImport(t, systems["unleash"], []byte(export), importer.Options{Environment: "live", Project: "shop"})
	require.Len(t, result.Items, 1)
	_, err := systems["unleash"].Import([]byte(export), importer.Options{Environment: "live", Project: "shpo"})
	require.ErrorContains(t, err, "blog, shop")
}

func TestImport_UnleashExportWithOnlyDisabledStrategiesIsOn(t *testing.T) {
	_, snapshot := mustImport(t, systems["unleash"], []byte(`
features: [{name: f}]
featureEnvironments: [{featureName: f, environment: live, enabled: true}]
featureStrategies: [{featureName: f, name: default, disabled: true}]`), importer.Options{})
	require.Equal(t, "on", snapshot.Evaluate("f", evaluator.NewContext("k")).Variant)
}

func TestImport_KeepsDisabledRules(t *testing.T) {
	const export = `{features: [{name: f}], featureEnvironments: [{featureName: f, environment: live, enabled: true}], featureStrategies: [
		{featureName: f, name: userWithId, parameters: {userIds: ann}}, {featureName: f, disabled: true, %s}]}`
	for _, c := range []struct{ system, document, description, limit string }{
		{"launchdarkly", launchDarklyListDocument(`{disabled: true, variation: 1}`), "", ""},
		{"goff", goffFlagFWithFields(`targeting: [{query: key pr, variation: b, disable: true}]`), "", ""},
		{"goff", goffFlagFWithFields(`targeting: [{query: key pr, variation: c, disable: true}]`), "", "not among its variations"},
		{"unleash", fmt.Sprintf(export, `name: default`), "", ""},
		{"unleash", fmt.Sprintf(export, `name: gradualRolloutRandom, parameters: {percentage: "99"}`), "at random", ""},
		{"unleash", fmt.Sprintf(export, `name: custom`), "", "custom strategy"},
		{"unleash", fmt.Sprintf(export, `name: default, segments: [7]`), "", "needs segment segment-7"},
	} {
		result, snapshot := mustImport(t, systems[c.system], []byte(c.document), importer.Options{})
		require.Equal(t, importer.Exact, result.Items[0].Status, c.document)
		require.Empty(t, snapshot.Evaluate("f", evaluator.NewContext("k")).RuleID, c.document)
		flag := result.Content.Flags[0]
		if c.limit != "" {
			require.Same(t, flag, flag.WithoutDisabledRules(), c.document)
			require.Contains(t, strings.Join(result.Limits, "\n"), c.limit)
			continue
		}
		last := flag.Rules[len(flag.Rules)-1]
		require.True(t, last.Disabled, c.document)
		require.Contains(t, last.Description, c.description)
	}
}

func TestRehash_PredictsFractionOfReassignedUsers(t *testing.T) {
	result, before := mustImport(t, systems["unleash"],
		[]byte(`features: [{name: f, enabled: true, strategies: [{name: gradualRolloutUserId,
  parameters: {percentage: 25, groupId: f}, variants: [{name: a, weight: 1}, {name: b, weight: 1}]}]}]`), importer.Options{})
	changed, rehashed := importer.Rehash(result.Content, map[string]bool{"unleash/f": true})
	after, err := importer.Snapshot(changed)
	require.NoError(t, err)
	const users = 20_000
	moved, variants := 0.0, map[string]float64{}
	for i := range users {
		c := evaluator.NewContext(fmt.Sprint(i))
		if before.Evaluate("f", c).Variant != after.Evaluate("f", c).Variant {
			moved++
		}
		variants[after.Evaluate("f.variant", c).Variant]++
	}
	require.InDelta(t, rehashed[0].Share, moved/users, 0.01)
	require.InDelta(t, 0.125, variants["b"]/users, 0.01, "both flags select the same users, and variants are assigned independently")
}

// GO Feature Flag decodes YAML into typed fields, so quoting a name or spelling a boolean out must not change the import.
func TestImport_GOFeatureFlagReadsScalarsByFieldType(t *testing.T) {
	for plain, explicit := range map[string]string{
		`f: {variations: {True: x, False: y, control: z}, defaultRule: {percentage: {True: 30, False: 30, control: 40}}}`:                     `f: {variations: {"True": x, "False": y, control: z}, defaultRule: {percentage: {"True": 30, "False": 30, control: 40}}}`,
		`f: {variations: {1.10: x, 1.1: y, 007: z}, defaultRule: {variation: 1.10}, targeting: [{name: 2024, query: a pr, variation: 007}]}`:  `f: {variations: {"1.10": x, "1.1": y, "007": z}, defaultRule: {variation: "1.10"}, targeting: [{name: "2024", query: a pr, variation: "007"}]}`,
		`f: {variations: {a: yes, b: no}, defaultRule: {variation: a}, disable: yes, targeting: [{query: a pr, variation: b, disable: Off}]}`: `f: {variations: {a: "yes", b: "no"}, defaultRule: {variation: a}, disable: true, targeting: [{query: a pr, variation: b, disable: false}]}`,
		`f: {variations: {True: &t True, False: false}, defaultRule: {variation: *t }}`:                                                       `f: {variations: {"True": true, "False": false}, defaultRule: {variation: "True"}}`,
		`f: {<<: {variations: {True: 1, False: 2}}, defaultRule: {variation: False}}`:                                                         `f: {variations: {"True": 1, "False": 2}, defaultRule: {variation: "False"}}`,
		`{"f": {"variations": {"1.10": 1}, "defaultRule": {"variation": 1.10}}}`:                                                              `f: {variations: {"1.10": 1}, defaultRule: {variation: "1.10"}}`,
		"apiVersion: v1\nkind: ConfigMap\ndata:\n  flags.yaml: 'f: {variations: {True: 1}, defaultRule: {variation: True}}'":                  `f: {variations: {"True": 1}, defaultRule: {variation: "True"}}`,
	} {
		record := func(document string) string {
			_, snapshot := mustImport(t, systems["goff"], []byte(document), importer.Options{})
			flag, _, ok := snapshot.Flag("f")
			require.True(t, ok, document)
			return string(flag.Record())
		}
		require.Equal(t, record(explicit), record(plain), plain)
	}
}

func TestImport_ListsLimitOnce(t *testing.T) {
	const mobile = `{variations: [1], fallthrough: {variation: 0}, clientSideAvailability: {usingMobileKey: true}}`
	result, _ := mustImport(t, systems["launchdarkly"], []byte(`flags: {f: `+mobile+`, g: `+mobile+`}`), importer.Options{})
	require.Equal(t, 1, strings.Count(strings.Join(result.Limits, "\n"), "Flags for mobile apps"))
}

func TestAnd_DropsDuplicateClauses(t *testing.T) {
	a, b := importer.Exists("a"), importer.Exists("b")
	require.Equal(t, importer.And(a, b), importer.And(a, importer.And(b, a)))
}
