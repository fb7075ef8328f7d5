package hoisttest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/client/hoisttest"
)

func TestSet_ServesGivenValues(t *testing.T) {
	flags := hoisttest.New(t).Set("on", true).Set("name", "x").Set("count", 3).Set("limits", map[string]int{"max": 7})
	require.True(t, flags.Bool("on", false, nil))
	require.Equal(t, "x", flags.String("name", "", nil))
	require.EqualValues(t, 3, flags.Int("count", 0, nil))
	limits, _ := flags.Object("limits", evaluator.Value{}, nil).Field("max")
	require.EqualValues(t, 7, limits.AsNumber())

	require.False(t, flags.Set("on", false).Bool("on", true, nil))
	require.True(t, flags.Remove("on").Bool("on", true, nil))
	require.Equal(t, "set", flags.Exposures()[0].Variant)
	require.Equal(t, evaluator.ErrorFlagNotFound, flags.Exposures()[5].ErrorCode)
}

func TestSet_IsClientVisible(t *testing.T) {
	bootstrap, err := hoisttest.New(t).Set("banner", "sale").ClientFlags(nil)
	require.NoError(t, err)
	require.Contains(t, string(bootstrap), `"value":"sale"`)
}

func TestDefine_AcceptsFullDefinition(t *testing.T) {
	flags := hoisttest.New(t).Define(`{"key":"plan","type":"boolean","enabled":true,
		"variants":[{"key":"yes","value":true},{"key":"no","value":false}],
		"rules":[{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"yes"}}],
		"default":{"variant":"no"}}`)
	pro := evaluator.NewContext("u", evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")})
	require.True(t, flags.Bool("plan", false, pro))
	require.False(t, flags.Bool("plan", true, nil))
}

func TestDefine_AcceptsTheShortForm(t *testing.T) {
	flags := hoisttest.New(t).Define(`{"key":"a","type":"boolean","enabled":true,"default":{"split":{"on":"100%","off":"0%"}}}`)
	require.True(t, flags.Bool("a", false, evaluator.NewContext("user-1")))
}

func TestObjectAs_DecodesOrReturnsTheDefault(t *testing.T) {
	type limits struct{ Min, Max int }
	flags := hoisttest.New(t).Set("fits", map[string]int{"max": 7, "other": 1}).Set("differs", map[string]any{"min": 2, "max": "7"})
	fallback := limits{1, 3}
	require.Equal(t, limits{Max: 7}, client.ObjectAs(flags.Client, "fits", fallback, nil))
	require.Equal(t, fallback, client.ObjectAs(flags.Client, "differs", fallback, nil))
	require.EqualValues(t, "TYPE_MISMATCH", flags.Exposures()[1].ErrorCode)
	require.Equal(t, fallback, client.ObjectAs(flags.Client, "missing", fallback, nil))
}

var sharedFlags *hoisttest.Flags

func TestMain(m *testing.M) {
	sharedFlags = hoisttest.NewShared().Set("on", true)
	m.Run()
}

func TestNewShared_ServesValuesFromTestMain(t *testing.T) {
	require.True(t, sharedFlags.Bool("on", false, nil))
}

func TestNewShared_PanicsOnInvalidInput(t *testing.T) {
	require.PanicsWithValue(t, "hoisttest: list: no flag serves [1]; use a bool, a string, a number or an object", func() {
		hoisttest.NewShared().Set("list", []int{1})
	})
}

func TestSet_RejectsAKeyThatTheLoadedFileLacks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "flags.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"sdkFormat":1,"environment":"dev","revision":1,"exportedAt":"2027-01-05T04:28:09.996Z",
		"flags":[{"key":"new-checkout","type":"boolean","enabled":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"off"}}],"segments":[]}`), 0o600))
	flags := hoisttest.NewShared().Load(path)
	require.PanicsWithValue(t, "hoisttest: flag new-chekout not found in the loaded file: check the key, or add the flag with Define",
		func() { flags.Set("new-chekout", true) })
	flags.Define(`{"key":"extra","type":"boolean","enabled":true,"default":"off"}`)
	require.True(t, flags.Remove("extra").Set("extra", true).Bool("extra", false, nil))
	require.True(t, flags.Set("new-checkout", true).Bool("new-checkout", false, nil))
}
