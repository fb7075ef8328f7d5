package flagcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Text that the user has not touched must not change the flag, nor move any user to another variant.
func TestEncodeShortForm_RoundTrips(t *testing.T) {
	const onOff = `"type":"boolean","off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}]`
	for definition, want := range map[string]string{
		onOff + `,"default":{"variant":"on"}`: "type: boolean\n  default: \"on\"\n",
		onOff + `,"default":{"split":{"weights":[{"variant":"on","weight":12500},{"variant":"off","weight":87500}]}}`: `{"on": 12.5%, "off": 87.5%}`,
		onOff + `,"default":{"split":{"by":"org","salt":"x","weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}],
			"ranges":[{"variant":"off","from":0,"to":2147483648},{"variant":"on","from":2147483648,"to":4294967296}]}}`: "weights: {",
		onOff + `,"default":{"variant":"off"},
			"rules":[{"id":"r","then":{"split":{"weights":[{"variant":"on","weight":10000},{"weight":90000}]}}}]`: "weight: 90000",
		`"type":"string","variants":[{"key":"z","value":"a\nb: 1"},{"key":"1","value":"007"}],"default":{"variant":"1"}`: `"1": "007"`,
		`"type":"object","variants":[{"key":"z"},{"key":"a","value":{"n":null}}],"default":{"variant":"a"}`:              "key: z",
		`"kind":"config","type":"number","value":0.25`:                                                                   "kind: config",
	} {
		flag, err := evaluator.DecodeFlag([]byte(`{"key":"f",` + definition + `}`))
		require.NoError(t, err)
		flag = flag.WithRanges(nil)
		text, err := encodeShortForm(flag)
		require.NoError(t, err)
		require.Contains(t, string(text), want)
		content, findings := manifest.Parse(manifest.Source{Name: "f.yaml", Data: text})
		require.False(t, findings.Failed(), "%s\n%s", text, findings)
		require.Equal(t, string(flag.Canonical()), string(restoreLayout(content.Flags[0], flag).Canonical()))
	}
}
