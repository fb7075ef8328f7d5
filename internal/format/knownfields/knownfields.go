// Package knownfields defines the header in which a client names the fields of definitions that it knows.
//
// A client that reads a flag and writes it back drops the fields that it does not know. Where that would change what users are served, the
// server accepts the absence of a field only from a client that names it. Older servers ignore the header, whereas they would reject a new
// field of the request.
package knownfields

import (
	"net/http"
	"strings"
)

// Header is the name of the request header. Its value is a comma-separated list of fields.
const Header = "Hoist-Known-Fields"

// RuleDisabled names the field disabled of a flag's rules.
const RuleDisabled = "rules.disabled"

// EndDates names the field until of flags and segments. Responses omit it for a client that would fail on it.
const EndDates = "until"

// All is the value that the clients of this release send. The web UI repeats it in web/app/src/server/api.ts.
const All = RuleDisabled + ", " + EndDates

// Has reports whether the headers of a request name a field.
func Has(h http.Header, field string) bool {
	for name := range strings.SplitSeq(strings.Join(h.Values(Header), ","), ",") {
		if strings.TrimSpace(name) == field {
			return true
		}
	}
	return false
}
