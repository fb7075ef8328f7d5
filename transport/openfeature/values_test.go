package openfeature

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

func TestProvider_ReportsNotReadyBeforeInit(t *testing.T) {
	p := NewProvider(client.Config{Addr: "127.0.0.1:1"})
	d := p.BooleanEvaluation(t.Context(), "x", true, nil)
	require.True(t, d.Value)
	require.ErrorContains(t, d.Error(), "PROVIDER_NOT_READY")
	require.NoError(t, p.ShutdownWithContext(t.Context()), "nothing to stop")
}

func TestToNative_MatchesEncodingJSON(t *testing.T) {
	var v evaluator.Value
	require.NoError(t, v.UnmarshalJSON([]byte(`{"a":[1,"x",true,null],"b":{"c":0.5}}`)))
	require.Equal(t, map[string]any{"a": []any{1.0, "x", true, nil}, "b": map[string]any{"c": 0.5}}, toNative(v))
}
