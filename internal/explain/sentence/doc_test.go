package sentence

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithReason_EndsTheSentenceOnce(t *testing.T) {
	for reason, want := range map[string]string{
		"":       "Paused by ann.",
		"lunch":  "Paused by ann: “lunch”.",
		"Lunch.": "Paused by ann: “Lunch.”",
		"why?":   "Paused by ann: “why?”",
		"stop!":  "Paused by ann: “stop!”",
	} {
		require.Equal(t, want, withReason("Paused by ann", reason))
	}
}
