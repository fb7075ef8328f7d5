package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"
	"unicode"

	"github.com/hoistflags/hoist/evaluator/unicode15"
)

// The Go SDK also builds with Go 1.24, whose parser accepts a Unicode class only in one spelling, lacks the classes ASCII, Assigned, Cn and
// LC, and omits Cn from C.

var parserIsGo124 = sync.OnceValue(func() bool {
	_, err := syntax.Parse(`\p{Assigned}`, syntax.Perl)
	return err != nil
})

// forParser returns a pattern that means to this build's parser what text means to a server.
func forParser(text string) string {
	if parserIsGo124() {
		return rewriteForGo124(text)
	}
	return text
}

// escapeSyntax matches a Unicode class or another escape.
const escapeSyntax = `\\[pP](?:\{[^}]*\}|.)|\\.`

var (
	escape = regexp.MustCompile(`(?s)` + escapeSyntax)
	// escapeOrBrackets also matches quoted text, and a whole class in brackets.
	escapeOrBrackets = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|` + escapeSyntax + `|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]`)
)

// rewriteForGo124 replaces the Unicode classes of a pattern. The result matches the same strings, with one exception: if case is ignored,
// LC includes U+0345, a combining mark that folds to a letter.
func rewriteForGo124(text string) string {
	return escapeOrBrackets.ReplaceAllStringFunc(text, func(token string) string {
		if token[0] == '[' {
			return escape.ReplaceAllStringFunc(token, rewriteClass)
		}
		if members := rewriteClass(token); members != token {
			return "[" + members + "]"
		}
		return token
	})
}

// rewriteClass returns the members of a Unicode class, for use between brackets. It returns any other escape unchanged.
func rewriteClass(token string) string {
	if token[1] != 'p' && token[1] != 'P' {
		return token
	}
	name, negated := strings.CutPrefix(strings.Trim(token[2:], "{}"), "^")
	choose := func(members, others string) string {
		if negated != (token[1] == 'P') {
			return others
		}
		return members
	}
	switch name = classNames()[normalizeClass(name)]; name {
	case "":
		return token
	case "ASCII":
		return choose(`[:ascii:]`, `[:^ascii:]`)
	case "Assigned":
		return choose(assignedMembers, unassignedMembers())
	case "Cn":
		return choose(unassignedMembers(), assignedMembers)
	case "C":
		return choose(`\p{C}`+unassignedMembers(), graphicMembers)
	case "LC":
		return choose(`\p{Lu}\p{Ll}\p{Lt}`, `\P{L}\p{Lm}\p{Lo}`)
	}
	return choose(`\p{`+name+`}`, `\P{`+name+`}`)
}

const (
	graphicMembers  = `\p{L}\p{M}\p{N}\p{P}\p{S}\p{Z}`
	assignedMembers = graphicMembers + `\p{Cc}\p{Cf}\p{Co}\p{Cs}`
)

var unassignedMembers = sync.OnceValue(func() string {
	var ranges strings.Builder
	for r := rune(0); r <= unicode.MaxRune; r++ {
		first := r
		for r <= unicode.MaxRune && unicode15.Unassigned(r) {
			r++
		}
		if r > first {
			fmt.Fprintf(&ranges, `\x{%X}-\x{%X}`, first, r-1)
		}
	}
	return ranges.String()
})

// classNames maps each normalized name of a class to its usual name. The aliases are those of unicode.CategoryAliases.
var classNames = sync.OnceValue(func() map[string]string {
	names := map[string]string{
		"any": "Any", "ascii": "ASCII", "assigned": "Assigned", "cn": "Cn", "unassigned": "Cn", "lc": "LC", "casedletter": "LC",
		"other": "C", "control": "Cc", "cntrl": "Cc", "format": "Cf", "privateuse": "Co", "surrogate": "Cs",
		"letter": "L", "lowercaseletter": "Ll", "modifierletter": "Lm", "otherletter": "Lo",
		"titlecaseletter": "Lt", "uppercaseletter": "Lu",
		"mark": "M", "combiningmark": "M", "spacingmark": "Mc", "enclosingmark": "Me", "nonspacingmark": "Mn",
		"number": "N", "decimalnumber": "Nd", "digit": "Nd", "letternumber": "Nl", "othernumber": "No",
		"punctuation": "P", "punct": "P", "connectorpunctuation": "Pc", "dashpunctuation": "Pd", "closepunctuation": "Pe",
		"finalpunctuation": "Pf", "initialpunctuation": "Pi", "otherpunctuation": "Po", "openpunctuation": "Ps",
		"symbol": "S", "currencysymbol": "Sc", "modifiersymbol": "Sk", "mathsymbol": "Sm", "othersymbol": "So",
		"separator": "Z", "lineseparator": "Zl", "paragraphseparator": "Zp", "spaceseparator": "Zs",
	}
	for _, tables := range []map[string]*unicode.RangeTable{unicode.Categories, unicode.Scripts} {
		for name := range tables {
			names[normalizeClass(name)] = name
		}
	}
	return names
})
