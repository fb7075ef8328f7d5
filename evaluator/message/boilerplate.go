package message

import "strings"

const titleOptions = " (`--change TITLE` on the command line, the header Hoist-Change over REST)"

// boilerplate lists the phrases of errors that only a direct caller of the API needs. The CLI lists the invalid fields, or suggests a whole
// command, in their place. A phrase precedes any shorter phrase that it contains.
var boilerplate = []string{
	"the definition is invalid; correct the named fields",
	"the experiment is invalid; correct the named fields",
	"the policy is invalid; correct the named fields",
	"the request is invalid; correct the named fields",
	"the schema is invalid; correct the named fields",
	"the write is invalid; correct the named fields",
	"the order is invalid; correct the named field",
	"the route is invalid; correct the named field",
	"the template is invalid; correct the named field",
	"the plan does not fit the flag; correct the named fields",
	"the schedule does not fit the flag; correct the named fields",
	"; correct the named fields",
	"; correct the named field",

	"; send the same write with a title for the request" + titleOptions,
	"; send the same write with a title for a change request" + titleOptions,
	": send the same write with a title for a change request" + titleOptions,
	": send the same write with a title" + titleOptions,
	", or open a promotion; kill and abort always work directly",
	"; kill and abort always work directly",
	"; pause, abort and kill always work directly",
}

// Boilerplate returns the phrases of a message that only a direct caller of the API needs.
func (t Text) Boilerplate() []string { return splitLines(t.phrases) }

// findBoilerplate returns those phrases of a literal of the source code, each followed by a line break. Arguments are never searched.
func findBoilerplate(literal string) string {
	var phrases strings.Builder
	for _, phrase := range boilerplate {
		if before, after, found := strings.Cut(literal, phrase); found {
			phrases.WriteString(phrase + "\n")
			literal = before + after
		}
	}
	return phrases.String()
}
