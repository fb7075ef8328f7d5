// Package safetext makes external text acceptable to the state machine.
package safetext

import (
	"strings"
	"unicode"
)

// Clip sanitizes external text and truncates it to the size of a measurement's detail.
func Clip(s string) string { return Sanitize(s, 300) }

// Sanitize turns external text into one line of at most the given number of bytes, plus an ellipsis if it was truncated. The state machine
// rejects control and bidi characters, and a rollback must not fail because of the text of its reason.
func Sanitize(s string, most int) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !unicode.IsSpace(r) || unicode.Is(unicode.Bidi_Control, r) {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(s, "?"))
	s = strings.Join(strings.Fields(s), " ")
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}
