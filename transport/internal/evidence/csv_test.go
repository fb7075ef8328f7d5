package evidence

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAsText(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", " @SUM(A1)": "' @SUM(A1)", "-2": "'-2", "+2": "'+2", "\t=1": "\t'=1", "a;=1": "a;'=1", "a\n＝1": "a\n'＝1",
		`"=1`: `'"=1`, "a \"b\",\nc": "a \"b\",\nc", "a-b": "a-b",
	} {
		require.Equal(t, want, asText(text))
	}
	require.Less(t, len(asText(strings.Repeat("é", 40_000))), 32_767)
}
