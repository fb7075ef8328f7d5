package pattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/hoistflags/hoist/evaluator/unicode15"
)

// escapes matches quoted text, a Unicode class in braces with its name as the submatch, or another escape.
var escapes = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\[pP]\{\^?([^}]*)\}|\\.`)

// Parse parses an RE2 pattern. It accepts the same patterns with every Go release, namely those that Go 1.26 accepts, because all servers
// must agree on whether a write is valid, and edges and SDKs must compile what the servers have accepted.
func Parse(text string) (*syntax.Regexp, error) {
	for _, at := range escapes.FindAllStringSubmatchIndex(text, -1) {
		if at[2] < 0 || !unsupportedScripts()[normalizeClass(text[at[2]:at[3]])] {
			continue
		}
		// An unknown class in its place makes the parser report an earlier error first.
		const unknown = `\p{?}`
		_, err := syntax.Parse(text[:at[0]]+unknown, syntax.Perl)
		var invalid *syntax.Error
		if errors.As(err, &invalid) && invalid.Expr == unknown {
			invalid.Expr = text[at[0]:at[1]]
		}
		return nil, err
	}
	return syntax.Parse(forParser(text), syntax.Perl)
}

// unsupportedScripts holds the normalized names of the scripts that Go 1.26 rejects: those that are newer than Unicode 15, and those whose
// name has several words, such as Old_Italic and SignWriting.
var unsupportedScripts = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{}
	for name, table := range unicode.Scripts {
		inUnicode15 := slices.ContainsFunc(table.R16, func(r unicode.Range16) bool { return !unicode15.Unassigned(rune(r.Lo)) }) ||
			slices.ContainsFunc(table.R32, func(r unicode.Range32) bool { return !unicode15.Unassigned(rune(r.Lo)) })
		if !inUnicode15 || name[1:] != normalizeClass(name[1:]) {
			names[normalizeClass(name)] = true
		}
	}
	return names
})

// normalizeClass removes the differences between the spellings of a class name: ASCII case, underscores, hyphens and spaces.
func normalizeClass(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '_' || r == '-' || r == ' ':
			return -1
		case r <= unicode.MaxASCII:
			return unicode.ToLower(r)
		}
		return r
	}, name)
}
