package bridge_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/importer"
	fromunleash "github.com/hoistflags/hoist/internal/importer/unleash"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/bridge/flagd"
	"github.com/hoistflags/hoist/transport/bridge/unleash"
)

// translateFirstFlag translates the first flag.
func translateFirstFlag(t *testing.T, p bridge.Protocol, content fsm.Content) (any, error) {
	s, err := importer.Snapshot(content)
	require.NoError(t, err)
	flag, _, _ := s.Flag(content.Flags[0].Key)
	return p.Flag(s, flag)
}

func TestUnleash_PreservesNamesAndPayloads(t *testing.T) {
	const feature = `{"name":"größe","enabled":true,
		"strategies":[{"name":"flexibleRollout","parameters":{"rollout":"35","groupId":"g","stickiness":"default"}}],
		"variants":[{"name":"extra large","weight":334,"stickiness":"default","payload":{"type":"json","value":"{ \"a\": 1 }"}},
			{"name":"same","weight":333,"stickiness":"default","payload":{"type":"string","value":"same"}},
			{"name":"bare","weight":333,"stickiness":"default"}]}`
	imported, err := fromunleash.System.Import([]byte(`{"features":[`+feature+`]}`), importer.Options{})
	require.NoError(t, err)
	form, err := translateFirstFlag(t, unleash.Protocol, imported.Content)
	require.NoError(t, err)
	text, err := json.Marshal(form)
	require.NoError(t, err)
	require.JSONEq(t, feature, string(text))
}

func TestProtocols_ReportUntranslatableFlags(t *testing.T) {
	const share = `attribute: targetingKey, operator: share, hash: unleash, salt: "g:{key}", `
	for _, c := range []struct{ clause, flagd, unleash string }{
		{`attribute: a, operator: in, values: [x], ignoreCase: true`, "ignore case", "ignore case"},
		{`attribute: a, operator: semver-gt, values: [1.0.0]`, "tagged-version", "full-version"},
		{`attribute: a, operator: gt, values: [1], coerce: true`, "with coerce", "as: number"},
		{`attribute: a, operator: after, values: ["2020-01-01T00:00:00Z"]`, "no operator after", "no operator after"},
		{`attribute: a.b, operator: in, values: [" x"]`, "as a path", "disagree"},
		{`attribute: /a/b, operator: matches, values: [x]`, "no operator matches", "nested"},
		{share + `values: [10-20%]`, "the hash unleash", "begins at 0 %"},
		{share + `values: [20%], negate: true`, "the hash unleash", "begins at 0 %"},
		{share + `values: [20%]}, {` + share + `values: [30%]`, "the hash unleash", "one percentage rollout at most"},
	} {
		content, findings := manifest.Parse(manifest.Source{
			Name: "f.yaml", Data: []byte(`flags: [{key: f, type: boolean, enabled: true, off: b,
  variants: [{key: a, value: true}, {key: b, value: false}], default: {variant: b}, rules: [{id: r, then: {variant: a}, if: [{` +
				c.clause + `}]}]}]`),
		})
		require.Zero(t, findings.Errors(), findings.String())
		for p, want := range map[*bridge.Protocol]string{&flagd.Protocol: c.flagd, &unleash.Protocol: c.unleash} {
			content.Flags[0].Enabled = true
			_, err := translateFirstFlag(t, *p, content)
			require.ErrorContains(t, err, want, c.clause)
			require.ErrorContains(t, err, `rule "r": `)
			content.Flags[0].Enabled = false
			_, err = translateFirstFlag(t, *p, content)
			require.NoError(t, err, "disabled, it goes out")
		}
	}
}

// translateFlagWithClause returns the translation of a flag with further fields. It serves b by default and when off, and a if the clause
// matches. The flags "disabled" and "fixed", which always serves b, exist too.
func translateFlagWithClause(t *testing.T, p bridge.Protocol, fields, clause string) string {
	const variants = `type: boolean, off: b, variants: [{key: a, value: true}, {key: b, value: false}], default: {variant: b}`
	content, findings := manifest.Parse(manifest.Source{
		Name: "f.yaml", Data: []byte(`flags: [{key: a, enabled: true, ` + fields + variants + `,
  rules: [{id: r, then: {variant: a}, if: [{` + clause + `}]}]}, {key: disabled, ` +
			variants + `}, {key: fixed, enabled: true, ` + variants + `}]`),
	})
	require.Zero(t, findings.Errors(), findings.String())
	definition, err := translateFirstFlag(t, p, content)
	require.NoError(t, err)
	text, err := json.Marshal(definition)
	require.NoError(t, err)
	return string(text)
}

func TestFlagd_CoercedValueMatchesStringAndNumber(t *testing.T) {
	const number, text = `},7]`, `},"7"]`
	require.NotContains(t, translateFlagWithClause(t, flagd.Protocol, "", `attribute: id, operator: in, values: ["7"]`), number)
	coerced := translateFlagWithClause(t, flagd.Protocol, "", `attribute: id, operator: in, values: ["7"], coerce: true`)
	require.Contains(t, coerced, number)
	require.Contains(t, coerced, text)
}

func TestFlagd_FlagWithFailedPrerequisiteHasOnlyItsOffVariant(t *testing.T) {
	require.JSONEq(t, `{"state":"ENABLED","variants":{"b":false},"defaultVariant":"b"}`,
		translateFlagWithClause(t, flagd.Protocol, `prerequisites: [{flag: disabled, variants: [a]}], `,
			`attribute: plan, operator: in, values: [pro]`))
}

func TestUnleash_ResolvesPrerequisiteThatIsConstant(t *testing.T) {
	const clause = `attribute: plan, operator: in, values: [pro]`
	require.JSONEq(t, translateFlagWithClause(t, unleash.Protocol, "", clause),
		translateFlagWithClause(t, unleash.Protocol, `prerequisites: [{flag: fixed, variants: [b]}], `, clause))
	require.JSONEq(t, translateFlagWithClause(t, unleash.Protocol, "", clause),
		translateFlagWithClause(t, unleash.Protocol, "", clause+`}, {attribute: fixed, operator: prerequisite, values: [b]`))
}
