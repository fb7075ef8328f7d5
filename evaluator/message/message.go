// Package message separates the wording that users read from the wording that the state machine stores and hashes.
//
// Servers of different releases must hash the same bytes, so a stored string can never change. The source code of evaluator, fsm and
// fsm/model holds the current wording. When a message is edited, a row in frozen.go keeps its released wording, and this package formats
// the same arguments with both. Stored text is never derived by parsing a formatted message, so user input cannot affect the choice.
//
// See "Message text" in fsm/DESIGN.md.
package message

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/evaluator/unicode15"
)

// Text is a formatted message in both wordings. They are equal unless the message or one of its arguments was edited after a release.
type Text struct {
	Current string // for users
	Stored  string // for hashed state
	advice  string // the clauses that WithAdvice has marked, each followed by a line break
	phrases string // the boilerplate of Current, in the same format
}

// WithAdvice marks the last clause of a message as advice for users of the CLI, so that other clients can omit it. That clause follows
// a semicolon, and must not quote free-form input. Format and Join keep the marks of their arguments.
func (t Text) WithAdvice() Text {
	clauses := strings.Split(t.Current, "; ")
	t.advice += clauses[len(clauses)-1] + "\n"
	return t
}

// Advice returns the clauses that WithAdvice has marked.
func (t Text) Advice() []string { return splitLines(t.advice) }

func splitLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines
}

// Source is a message that a helper accepts: a string literal, or the result of Format.
type Source interface{ string | Text }

// Of returns a message as a Text. A string is not interpreted as a format.
func Of[S Source](source S) Text {
	if t, ok := any(source).(Text); ok {
		return t
	}
	literal := any(source).(string)
	return Text{Current: decorate(literal), Stored: storedFormat(literal), phrases: findBoilerplate(literal)}
}

// Format is fmt.Sprintf for both wordings. An argument of type Text contributes the matching wording. The stored wording ignores
// arguments beyond its own verbs, so an edit may append arguments, but must keep the existing ones in order.
func Format(format string, args ...any) Text {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}
	current, stored := make([]any, len(args)), make([]any, len(args))
	advice, phrases := "", findBoilerplate(format)
	for i, arg := range args {
		current[i], stored[i] = arg, arg
		if t, ok := arg.(Text); ok {
			current[i], stored[i] = t.Current, t.Stored
			advice, phrases = advice+t.advice, phrases+t.phrases
		}
	}
	if released, edited := storedFormats[format]; edited {
		stored = stored[:min(len(stored), argumentCount(released))]
	}
	return Text{Current: decorate(fmt.Sprintf(format, current...)), Stored: unicode15.Sprintf(storedFormat(format), stored...),
		advice: advice, phrases: phrases}
}

// Record formats text that every state version stores, such as the reason of an event. It returns the stored wording; Reword turns
// that into the current one for display.
func Record(format string, args ...any) string { return Format(format, args...).Stored }

// Recorded returns both wordings of the result of Record, so that an error can quote it.
func Recorded(stored string) Text { return Text{Current: Reword(stored), Stored: stored} }

// Join is strings.Join for both wordings.
func Join(parts []Text, separator string) Text {
	current, stored := make([]string, len(parts)), make([]string, len(parts))
	var advice, phrases string
	for i, t := range parts {
		current[i], stored[i] = t.Current, t.Stored
		advice, phrases = advice+t.advice, phrases+t.phrases
	}
	return Text{Current: strings.Join(current, separator), Stored: strings.Join(stored, separator), advice: advice, phrases: phrases}
}

// String returns the stored wording, so that a Text which reaches package fmt by mistake cannot make replicas diverge.
func (t Text) String() string { return t.Stored }

// Origin remembers the stored wording of a string field. Public types embed it under an unexported alias, which adds nothing to their API.
type Origin struct{ text Text }

func (o *Origin) origin() *Origin { return o }

type hasOrigin interface{ origin() *Origin }

// Attach remembers t in holder, and returns the current wording for the holder's string field.
func Attach(holder hasOrigin, t Text) string {
	*holder.origin() = Origin{}
	if t.Current != t.Stored {
		holder.origin().text = t
	}
	return t.Current
}

// Recall returns both wordings of the holder's string field. A field that was not set by Attach has only one wording.
func Recall(holder hasOrigin, field string) Text {
	if t := holder.origin().text; t.Current == field {
		return t
	}
	return Text{Current: field, Stored: field}
}

// Decorate, if set, changes the current wording of every message. Tests use it to prove that no hash depends on that wording.
var Decorate func(string) string

func decorate(current string) string {
	if Decorate == nil {
		return current
	}
	return Decorate(current)
}

// edit pairs the format of a message in the source code with the format that released servers store.
type edit struct{ current, stored string }

var storedFormats = func() map[string]string {
	formats := make(map[string]string, len(edits))
	for _, e := range edits {
		formats[e.current] = e.stored
	}
	return formats
}()

func storedFormat(format string) string {
	if stored, ok := storedFormats[format]; ok {
		return stored
	}
	return format
}
