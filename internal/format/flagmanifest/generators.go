package flagmanifest

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
)

// The generators of the OpenFeature CLI paste descriptions and default values into comments and literals without escaping them, and turn
// keys into identifiers. This file adapts the descriptions, and reports the keys and values, which must stay as they are.

var (
	commentEnds = strings.NewReplacer("*/", "* /", `"""`, `'''`)
	// codeEscape matches the escapes that Java and Python also parse in comments and docstrings.
	codeEscape = regexp.MustCompile(`\\+[uUxN]`)
)

// commentText returns a description as one line that is valid inside a comment of every generated language.
func commentText(description string) string {
	line := strings.Join(strings.FieldsFunc(description, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.IsControl(r) || r == '\ufeff'
	}), " ")
	return codeEscape.ReplaceAllStringFunc(commentEnds.Replace(line), func(escape string) string { return escape[:len(escape)-1] + escape })
}

// reservedNames holds the keywords of Python and Java, and the names that generated code uses itself, as returned by identifier.
var reservedNames = strings.Fields(
	`and as assert async await break class continue def del elif else except finally for from global if import
	in is lambda nonlocal not or pass raise return try while with yield abstract boolean byte case catch char const default do double enum
	extends false final float goto implements instanceof int interface long native new null package private protected public short static
	strictfp super switch synchronized this throw throws transient true void volatile client`)

// identifier returns a key without case and separators. Keys with different results get different names in every language.
func identifier(key string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", ".", "").Replace(key))
}

// Warnings names the flags for which a generator produces invalid code, with one message per cause.
func (m Manifest) Warnings() (warnings []string) {
	keys := slices.Sorted(maps.Keys(m.Flags))
	byName := map[string][]string{}
	for _, key := range keys {
		byName[identifier(key)] = append(byName[identifier(key)], key)
	}
	var clashes []string
	for _, key := range keys {
		name := identifier(key)
		group := slices.Concat(byName[name], byName[name+"details"], byName[name+"async"],
			byName[name+"detailsasync"], byName["suspense"+name])
		if len(group) > 1 && group[0] == key {
			clashes = append(clashes, strings.Join(group, " and "))
		}
	}
	add := func(names []string, problem string) {
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %s", strings.Join(names, ", "), problem))
		}
	}
	where := func(affected func(key string, f ManifestFlag) bool) []string {
		return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !affected(key, m.Flags[key]) })
	}
	add(where(func(key string, _ ManifestFlag) bool { return unicode.IsDigit(rune(key[0])) }),
		"an identifier cannot start with a digit, so no generator can use the key")
	add(clashes, "generated accessors of these keys can have the same name")
	add(where(func(key string, _ ManifestFlag) bool { return slices.Contains(reservedNames, identifier(key)) }),
		"the key is a reserved name in generated Python or Java")
	add(where(func(_ string, f ManifestFlag) bool { return needsEscaping(f.DefaultValue) }),
		"the default value has a line break, quote, backslash or */, which some generators do not escape")
	add(where(func(_ string, f ManifestFlag) bool {
		return f.FlagType == "integer" && math.Abs(f.DefaultValue.AsNumber()) >= 1e6
	}),
		"the generators write an integer of a million or more with an exponent, which Java and C# reject")
	add(where(func(_ string, f ManifestFlag) bool {
		n := f.DefaultValue.AsNumber()
		return f.FlagType == "object" || f.FlagType == "float" && n == math.Trunc(n) && math.Abs(n) < 1e6
	}), "only for Java: the generator cannot write the default of an object, or a whole number as that of a float")
	return warnings
}

// needsEscaping reports whether a string or field name inside v would end a comment or a literal.
func needsEscaping(v evaluator.Value) bool {
	text := v.AsString()
	return strings.ContainsAny(text, "\"\\\ufeff\u2028\u2029") || strings.Contains(text, "*/") ||
		strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) ||
		slices.ContainsFunc(v.Elems(), needsEscaping) ||
		slices.ContainsFunc(v.Fields(), func(m evaluator.Attribute) bool {
			return needsEscaping(evaluator.String(m.Name)) || needsEscaping(m.Value)
		})
}
