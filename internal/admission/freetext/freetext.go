// Package freetext normalizes reasons, comments and titles. They are pasted from alerts and commit messages, and only describe a write, so
// their content must never fail it.
package freetext

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hoistflags/hoist/fsm/model"
)

// Format describes what a field can store.
type Format struct {
	MaxBytes  int
	Multiline bool // line feeds and tabs are kept
}

// The formats of the fields of a write. Their limits are those that the state machine checks.
var (
	Title   = Format{MaxBytes: model.MaxName}
	Comment = Format{MaxBytes: 512}
	Reason  = Format{MaxBytes: model.MaxReason}
	Notes   = Format{MaxBytes: 4 << 10, Multiline: true} // also the comments of a review
)

const ellipsis = "…"

// Normalize returns text in a form that passes model.CheckText, and whether it was truncated. It is idempotent.
//
// Line breaks and tabs, with the spaces after them, become one space, or nothing at either end. Other control characters, bidirectional
// controls, invalid UTF-8 and U+FFFD become "?". Text that is too long is cut between two characters, and ends with an ellipsis.
func Normalize(text string, f Format) (normalized string, truncated bool) {
	if f.Multiline {
		text = strings.ReplaceAll(text, "\r\n", "\n")
	}
	out := make([]byte, 0, min(len(text), f.MaxBytes+utf8.UTFMax))
	inBreak := false
	for _, r := range text {
		switch {
		case f.Multiline && (r == '\n' || r == '\t'):
		case isBreak(r) || inBreak && r == ' ':
			inBreak = true
			continue
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || r == utf8.RuneError:
			r = '?'
		}
		if inBreak && len(out) > 0 && out[len(out)-1] != ' ' {
			out = append(out, ' ')
		}
		if out, inBreak = utf8.AppendRune(out, r), false; len(out) > f.MaxBytes {
			return strings.ToValidUTF8(string(out[:f.MaxBytes-len(ellipsis)]), "") + ellipsis, true
		}
	}
	return string(out), false
}

func isBreak(r rune) bool {
	return unicode.IsSpace(r) && unicode.IsControl(r) || r == '\u2028' || r == '\u2029'
}

// IsBlank reports whether text has no visible character.
func IsBlank(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsSpace(r) && !unicode.In(r, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
	})
}
