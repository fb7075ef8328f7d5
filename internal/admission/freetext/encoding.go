package freetext

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// A string that was cut inside a character cannot be encoded in protobuf or decoded from JSON, so it would never reach Normalize. The
// functions in this file replace the damage with U+FFFD, which Normalize then reports as a change.

// RepairUTF8 returns text with each run of invalid bytes replaced.
func RepairUTF8(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// jsonFields are the free-text fields of Connect and REST requests.
var jsonFields = []jsontext.Pointer{
	"/reason", "/comment", "/notes", "/justification", "/payload", "/write/comment", "/write/changeTitle", "/write/change_title",
}

// RepairJSON returns a request body in which the free-text fields have no invalid UTF-8 and no unpaired surrogates, and whether it had to
// change any. All other bytes are kept, so that a damaged key or value is still rejected.
func RepairJSON(body []byte) (repaired []byte, changed bool) {
	d := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	copied := 0
	for {
		if d.PeekKind() != '"' {
			if _, err := d.ReadToken(); err != nil { // the end, or an error that the caller's decoder reports
				break
			}
			continue
		}
		value, err := d.ReadValue()
		if err != nil {
			break
		}
		if d.StackDepth() > 2 || value.IsValid() || !slices.Contains(jsonFields, d.StackPointer()) {
			continue
		}
		end := int(d.InputOffset())
		text, _ := jsontext.AppendUnquote(nil, value) // its error is the damage that it has replaced
		repaired, _ = jsontext.AppendQuote(append(repaired, body[copied:end-len(value)]...), text)
		copied = end
	}
	if copied == 0 {
		return body, false
	}
	return append(repaired, body[copied:]...), true
}
