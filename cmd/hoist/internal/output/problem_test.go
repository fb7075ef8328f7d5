package output

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProblem_PutsListItemsIntoWords(t *testing.T) {
	for pointer, want := range map[string]string{
		"/rules/0/if/1/values/2": "rule 1, clause 2, value 3: bad",
		"/rules/1/then/variant":  "rule 2, then, variant: bad",
		"/steps/0/hold":          "/steps/0/hold: bad",
		"/metadata/a\nb":         `/metadata/a\nb: bad`,
		"":                       "bad",
	} {
		require.Equal(t, want, Problem(pointer, "bad"))
	}
}

func TestSprintf_KeepsOnlyOwnLineBreaks(t *testing.T) {
	require.Equal(t, `a\nb "a\nb" a`+"\n"+`b\u001b 10m`, Sprintf("%s %q %s %s", "a\nb", "a\nb", Lines("a\nb\x1b"), 10*time.Minute))
}
