package output

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/fsm/replay/duration"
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

// Lines is text whose line breaks are hoist's own, because the user text in it is already escaped. Printf keeps them.
type Lines string

// Printf is fmt.Fprintf with the arguments of Sprintf.
func Printf(w io.Writer, format string, args ...any) { fmt.Fprint(w, Sprintf(format, args...)) }

// Sprintf is fmt.Sprintf for untrusted text: strings and errors among args are escaped to one line. Line breaks belong in format, or in an
// argument of type Lines. A duration has no trailing zero units.
func Sprintf(format string, args ...any) string {
	shown := slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			shown[i] = escapedText{arg, ""}
		case Lines:
			shown[i] = escapedText{string(arg), "\n"}
		case interface{ Lines() Lines }:
			shown[i] = escapedText{string(arg.Lines()), "\n"}
		case error:
			shown[i] = escapedError(arg)
		case time.Duration:
			shown[i] = duration.Format(arg)
		}
	}
	return fmt.Sprintf(format, shown...)
}

// escapedError keeps the line breaks of an error that joins several errors, one per line.
func escapedError(err error) escapedText {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) || errors.As(err, new(*yaml.LoadErrors)) {
		return escapedText{err.Error(), "\n"}
	}
	return escapedText{err.Error(), ""}
}

// escapedText escapes after formatting, so that %q does not escape twice.
type escapedText struct{ text, allowed string }

func (t escapedText) Format(state fmt.State, verb rune) {
	fmt.Fprint(state, Escaped(fmt.Sprintf(fmt.FormatString(state, verb), t.text), t.allowed))
}
