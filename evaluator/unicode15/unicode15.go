// Package unicode15 gives the results of Unicode 15 with every Go release.
//
// Go 1.26 has the tables of Unicode 15, and Go 1.27 those of Unicode 17. Evaluation results and hashed text must not depend on the release
// that compiled a server or an application, so this package treats every newer character as unassigned.
package unicode15

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
)

// Unassigned reports whether Unicode 15 has no character at r.
func Unassigned(r rune) bool {
	return r >= rune(unassigned.R16[0].Lo) && unicode.Is(unassigned, r)
}

// ToLower is unicode.ToLower for Unicode 15.
func ToLower(r rune) rune {
	if lower := unicode.ToLower(r); lower != r && !Unassigned(r) && !Unassigned(lower) {
		return lower
	}
	return r
}

// Sprintf is fmt.Sprintf for Unicode 15: the verb %q escapes newer characters. The format must not use %T, %p or a width of *.
func Sprintf(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	if !strings.ContainsFunc(text, Unassigned) {
		return text
	}
	wrapped := make([]any, len(args))
	for i, arg := range args {
		wrapped[i] = argument{arg}
	}
	return fmt.Sprintf(format, wrapped...)
}

// argument formats its value as package fmt does, and escapes the unassigned characters that %q has left.
type argument struct{ value any }

// Format implements fmt.Formatter.
func (a argument) Format(state fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(state, verb), a.value)
	if verb == 'q' {
		text = escapeUnassigned(text)
	}
	_, _ = io.WriteString(state, text) // the state of Sprintf is a buffer
}

func escapeUnassigned(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if Unassigned(r) {
			escaped.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}
