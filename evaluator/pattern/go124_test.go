package pattern

import (
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// `make same-answers-go` runs the result with the parser of Go 1.24.
func TestRewriteForGo124_KeepsMeaningWithoutNewerNames(t *testing.T) {
	// The rewriting lists the characters that Unicode 15 lacks, because Go 1.24 has that version. This Go's parser has a newer one.
	original, members := unassignedMembers, formatMembers(unicode.Cn)
	unassignedMembers = func() string { return members }
	t.Cleanup(func() { unassignedMembers = original })
	patterns := []string{`\pl+`, `\Q\pl[\E\pl`, `\\pl`, `[]\p{ascii}]`, `[^]\P{ascii}]`, `[[:alpha:]\p{LC}]`, `\[\p{LC}\]`, `[\p{Cn}-z]`}
	names := append(slices.Collect(maps.Keys(unicode.CategoryAliases)), "any", "ASCII", "Assigned", "Cn", "C", "LC", "greek", "l u")
	for _, name := range names {
		for _, form := range []string{`\p{N}`, `\P{N}`, `\p{^N}`, `[^\P{^N}é]`, `(?i)\p{N}`, `(?i)[\P{N}1]`} {
			if !strings.HasPrefix(form, "(?i)") || classNames()[normalizeClass(name)] != "LC" {
				patterns = append(patterns, strings.Replace(form, "N", name, 1))
			}
		}
	}
	for _, text := range patterns {
		want, err := syntax.Parse(text, syntax.Perl)
		require.NoError(t, err)
		rewritten := rewriteForGo124(text)
		got, err := syntax.Parse(rewritten, syntax.Perl)
		require.NoError(t, err, text)
		require.True(t, want.Equal(got), text)
		require.NotRegexp(t, `\\[pP]\{(LC|Cn|[a-z]|\^)`, rewritten, text)
		require.NotRegexp(t, `\\[pP]\{[^}]{3}`, strings.NewReplacer("Any", "", "Greek", "").Replace(rewritten), text)
	}
}

func formatMembers(table *unicode.RangeTable) string {
	var members strings.Builder
	for r := rune(0); r <= unicode.MaxRune; r++ {
		first := r
		for unicode.Is(table, r) {
			r++
		}
		if r > first {
			fmt.Fprintf(&members, `\x{%X}-\x{%X}`, first, r-1)
		}
	}
	return members.String()
}
