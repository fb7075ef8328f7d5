package output

import (
	"fmt"
	"io"
	"strings"
	"unicode"
)

// oneLine escapes untrusted text for one line of a terminal. Otherwise the author of a title or value could forge table rows, clear the
// screen, or reverse the text that an approver reads.
func oneLine(text string) string { return Escaped(text, "") }

// Paragraph escapes untrusted multi-line text. It indents each line, so that none can be mistaken for hoist's own output.
func Paragraph(text string) string {
	return "  " + strings.ReplaceAll(Escaped(strings.TrimRight(text, "\n"), "\n"), "\n", "\n  ")
}

// Escaped replaces control characters, line separators and bidirectional marks with JSON-style escapes, except for the characters in
// allowed.
func Escaped(text, allowed string) string {
	needsEscape := func(r rune) bool {
		return (unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) || unicode.Is(unicode.Bidi_Control, r)) &&
			!strings.ContainsRune(allowed, r)
	}
	if strings.IndexFunc(text, needsEscape) < 0 {
		return text
	}
	var out strings.Builder
	for _, r := range text {
		switch {
		case !needsEscape(r):
			out.WriteRune(r)
		case r == '\n':
			out.WriteString(`\n`)
		case r == '\r':
			out.WriteString(`\r`)
		case r == '\t':
			out.WriteString(`\t`)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.String()
}

// Printf is fmt.Fprintf for untrusted text: strings and errors among args are escaped to one line. Line breaks belong in format.
func Printf(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = oneLine(arg)
		case error:
			args[i] = oneLine(arg.Error())
		}
	}
	fmt.Fprintf(w, format, args...)
}
