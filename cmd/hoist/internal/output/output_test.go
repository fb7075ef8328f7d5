package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Chunked output must equal the output of converting the whole list.
func TestYAML_ChunkedListsMatchWholeOutput(t *testing.T) {
	var long []any
	for i := range 100 {
		long = append(long, map[string]any{"key": fmt.Sprint("k", i), "off": "on", "text": "<a>: \n- b", "list": []any{1.5, nil, "no"}})
	}
	for _, value := range []any{
		map[string]any{
			"flags": long, "on": long, "position": map[string]any{"revision": 7}, "empty": []any{}, "none": nil, "text": "a\nb\n",
		},
		map[string]any{"lists": []any{long, long}}, map[string]any{}, []any{1, 2}, long, "text", 5,
	} {
		data, err := json.Marshal(value)
		require.NoError(t, err)
		var once, parts bytes.Buffer
		require.NoError(t, writeNode(&once, data, false))
		require.NoError(t, YAML(&parts, data))
		require.Equal(t, once.String(), parts.String())
	}
}

func TestIsTerminal_RejectsNullDevice(t *testing.T) {
	null, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer null.Close()
	require.False(t, IsTerminal(null))
}
