package output

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// itemNames holds the name of one item of each list in a flag or a segment.
var itemNames = map[string]string{
	"rules": "rule", "if": "clause", "clauses": "nested clause", "values": "value", "variants": "variant", "weights": "weight",
	"prerequisites": "prerequisite", "include": "included key", "exclude": "excluded key", "tags": "tag", "add": "added key",
}

// Problem returns one escaped line for an error or a warning about a field. A JSON pointer into the lists of a flag or a segment is put
// into words, and counts from 1 as "hoist flag get" does: /rules/0/if/1 becomes "rule 1, clause 2".
func Problem(pointer, message string) string {
	steps := strings.Split(strings.TrimPrefix(pointer, "/"), "/")
	var words []string
	for i, step := range steps {
		if index, err := strconv.Atoi(step); err == nil && i > 0 && itemNames[steps[i-1]] != "" {
			words[len(words)-1] = itemNames[steps[i-1]] + " " + strconv.Itoa(index+1)
		} else {
			words = append(words, step)
		}
	}
	switch {
	case pointer == "" || pointer == "/":
		return oneLine(message)
	case len(words) < len(steps):
		pointer = strings.Join(words, ", ")
	}
	return oneLine(pointer + ": " + message)
}

// WithLocalTimes returns a text with the times that it names in the local time zone.
func WithLocalTimes(text string, times []*hoistv1.NamedTime) string {
	for _, named := range times {
		text = strings.ReplaceAll(text, named.GetText(), Time(named.GetAt()))
	}
	return text
}

// warned is a message of the API with warnings.
type warned interface {
	GetWarnings() []string
	GetWarningDetails() []*hoistv1.Problem
}

// Warnings returns the warnings of a message that need a decision, with fields as in Problem and times in the local time zone.
// targetOptions, which select the server and the environment, end each command.
func Warnings(m warned, targetOptions string) []string {
	texts, details := slices.Clone(m.GetWarnings()), m.GetWarningDetails()
	for i, p := range details[:min(len(details), len(texts))] { // a server of an earlier release sends no details
		if p.GetField() != "" {
			texts[i] = Problem(p.GetField(), p.GetMessage())
		}
		texts[i] = WithLocalTimes(texts[i], p.GetTimes())
		if strings.HasPrefix(p.GetCommand(), "hoist change approve ") || strings.HasPrefix(p.GetCommand(), "hoist promotion ") {
			// These commands find the request in any environment.
			texts[i] += environmentOption.ReplaceAllString(targetOptions, "")
		} else if p.GetCommand() != "" && !slices.Contains(commandsWithoutTarget, p.GetCommand()) {
			texts[i] += targetOptions
		}
	}
	return WithoutInformational(texts, details)
}

// WarningCodes returns the codes of the warnings of a message, in the order of Warnings.
func WarningCodes(m warned) []string {
	codes := make([]string, len(m.GetWarnings()))
	for i, text := range m.GetWarnings() {
		if details := m.GetWarningDetails(); i < len(details) {
			codes[i] = details[i].GetCode()
		} else { // a server of an earlier release sends no details
			codes[i] = phrase.WarningCode(text)
		}
	}
	return WithoutInformational(codes, m.GetWarningDetails())
}

// WithoutInformational returns the strings of a list of warnings whose details the server has not marked as informational.
func WithoutInformational(list []string, details []*hoistv1.Problem) (kept []string) {
	for i, text := range list {
		if i >= len(details) || !details[i].GetInformational() {
			kept = append(kept, text)
		}
	}
	return kept
}

var environmentOption = regexp.MustCompile(`^ -e \S+`)

// commandsWithoutTarget are the commands in warnings that accept no environment.
var commandsWithoutTarget = []string{"hoist validate", "hoist token list"}
