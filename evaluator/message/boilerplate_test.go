package message

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBoilerplate_CoversTheAdviceForCallersOfTheAPI(t *testing.T) {
	var used []string
	for _, s := range scanSites(t) {
		rest := s.text
		for _, phrase := range Of(s.text).Boilerplate() {
			rest, used = strings.Replace(rest, phrase, "", 1), append(used, phrase)
		}
		require.NotRegexp(t, "send the same write|correct the named", rest, "add the phrase of %s to boilerplate.go", s.position)
	}
	require.True(t, slices.Contains(used, "the write is invalid; correct the named fields"))
}

func TestBoilerplate_IgnoresArguments(t *testing.T) {
	const advice = "; correct the named fields"
	require.Empty(t, Format("frozen: %s", "typo"+advice).Boilerplate())
	require.Equal(t, []string{advice}, Format("command 2: %s", Of("typo"+advice)).Boilerplate())
}
