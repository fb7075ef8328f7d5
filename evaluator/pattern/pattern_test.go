package pattern_test

import (
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator/pattern"
)

func TestCompile_MatchesLikeRegexp(t *testing.T) {
	inputs := []string{"", "1", "abc", "ABC1", "äöü", "abc\n", "x\nabc", "abc)", " abc", "abcd"}
	patterns := []string{
		`^\pL{3}$`, `(?i)^\pL{3}1$`, `^\pL{3}$|^1$`, `(?m)^\pL{3}$`, `^\pL{3}\Q)`, `\pL{4}|`, `^(?P<a>\pL{3})?$`,
	}
	for _, text := range patterns {
		compiled, err := pattern.Compile(text)
		require.NoError(t, err)
		require.NotEqual(t, text, compiled.String(), "the pattern is too small to test the rewrite")
		for _, input := range inputs {
			require.Equal(t, regexp.MustCompile(text).MatchString(input), compiled.MatchString(input), "%s on %q", text, input)
		}
	}
	_, err := pattern.Compile(`*\pL{9}`)
	require.Error(t, err)
}

func TestCompile_KeepsOrdinaryPatternsFast(t *testing.T) {
	for _, text := range []string{`^[a-z0-9._%+-]+@(example|corp)\.com$`, `^[a-z0-9]{1,63}$`, `(?i)^user-\d+$`} {
		compiled, err := pattern.Compile(text)
		require.NoError(t, err)
		require.Equal(t, text, compiled.String())
	}
}

func TestMeasure_BoundsRetainedMemory(t *testing.T) {
	costlyPatterns := []string{
		`^\pL{990}1$`, `^\pL{250}$`, `^(\pL\b){60}$`, "^" + strings.Repeat(`\pL`, 80) + "$", `(?i)^[\pL\pN]{1,120}$`,
	}
	for _, text := range costlyPatterns {
		size, err := pattern.Measure(text)
		require.NoError(t, err)
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		compiled, err := pattern.Compile(text)
		require.NoError(t, err)
		runtime.GC()
		runtime.ReadMemStats(&after)
		require.Less(t, int(after.HeapAlloc)-int(before.HeapAlloc), 2*size.Bytes+32<<10, text)
		runtime.KeepAlive(compiled)
	}
}
