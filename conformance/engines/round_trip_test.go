package engines

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	fromflagd "github.com/hoistflags/hoist/internal/importer/flagd"
	fromunleash "github.com/hoistflags/hoist/internal/importer/unleash"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/bridge/flagd"
	"github.com/hoistflags/hoist/transport/bridge/unleash"
)

// protocols lists the systems whose clients hoist serves.
var protocols = map[*importer.System]bridge.Protocol{fromflagd.System: flagd.Protocol, fromunleash.System: unleash.Protocol}

// maxFlagdFlags limits the number of flags for flagd's engines, whose schema validation is slow.
const maxFlagdFlags = 100

// requireRoundTripResults feeds an engine the imported flags as hoist serves them. No flag may be omitted, and each must give its original
// results.
func requireRoundTripResults(
	t *testing.T, p bridge.Protocol, imported *importer.Result, ask engine, q engineInput, before []map[string]flagResult,
) {
	snapshot, err := importer.Snapshot(imported.Content)
	require.NoError(t, err)
	texts, open := map[string]json.RawMessage{}, map[string]bool{}
	for i, flag := range snapshot.Flags() {
		form, err := p.Flag(snapshot, flag)
		if open[flag.Key()] = err == nil; err != nil {
			t.Errorf("seed %d, flag %s is left out: %v\n%s", *seed, flag.Key(), err, flag.Record())
		} else if p.Name == "flagd" && i >= maxFlagdFlags {
			open[flag.Key()] = false
		} else if form != nil {
			texts[flag.Key()] = encodeJSON(t, form)
		}
	}
	document := p.Document(texts, map[string]string{})
	for i, after := range ask(t, engineInput{convertViaJSON[object](t, document), q.Contexts}) {
		for key, want := range before[i] {
			got, responded := after[key]
			// a feature that cannot serve a variant is exported without variants
			if !open[key] || !responded && want.Variant == "disabled" {
				continue
			}
			if !want.Value.Equal(got.Value) || want.Variant != got.Variant {
				open[key] = false
				t.Errorf("seed %d, flag %s, context %s: %s became %s\n%s", *seed, key, encodeJSON(t, q.Contexts[i]),
					encodeJSON(t, want), encodeJSON(t, got), texts[key])
			}
		}
	}
}

// Native hoist flags give the same results in flagd's Go engine, for attributes of any type.
func TestFlagdExport_MatchesGoEngine(t *testing.T) {
	text, n := "flags:\n", 0
	clauses := []string{
		`in, values: [pro, 1, false]`, `in, values: [a, b, c, "7", pro, 1, 2, 3, 4, 5]`, `in, values: [5, true], coerce: true`,
		`starts-with, values: [pr, ü]`, `ends-with, values: [ro]`, `contains, values: [r]`,
		`gte, values: [5]`, `gte, values: [1], as: number`,
		`modulo, values: [3, 2]`, `gt, values: [p], as: text`,
	}
	for _, clause := range clauses {
		for _, more := range []string{"", ", negate: true", ", scalar: true", ", scalar: true, ifMissing: true"} {
			text += fmt.Sprintf(
				`  - {key: %s, type: number, enabled: true, variants: [{key: a, value: 1}, {key: b, value: 2}], default: {variant: b},
      rules: [{id: r, if: [{attribute: x, operator: %s}], then: {variant: a}}]}`+"\n", flagKey(n), clause+more)
			n++
		}
	}
	content, findings := manifest.Parse(manifest.Source{Name: "flags.yaml", Data: []byte(text)})
	require.Zero(t, findings.Errors(), findings.String())
	content.Flags = content.Flags[:min(n, *flagCount)]
	snapshot, err := importer.Snapshot(content)
	require.NoError(t, err)
	var q engineInput
	var want []map[string]flagResult
	attributeValues := list{
		nil, "", "pro", "über", "5", "5x", "true", 0, 1, 5, 7, -1, 2.5, true, false, object{"n": 2},
		list{}, list{0, "pro"}, list{nil, true, list{}},
	}
	for _, x := range attributeValues {
		var context evaluator.Context
		require.NoError(t, evaluator.ParseContext(encodeJSON(t, object{"x": x}), &context))
		responses := map[string]flagResult{}
		for _, f := range content.Flags {
			r := snapshot.Evaluate(f.Key, &context)
			responses[f.Key] = flagResult{r.Value, r.Variant}
		}
		q.Contexts, want = append(q.Contexts, object{"x": x}), append(want, responses)
	}
	requireRoundTripResults(t, flagd.Protocol, &importer.Result{Content: content}, flagdEngine, q, want)
}
