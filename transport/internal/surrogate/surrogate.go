// Package surrogate repairs JSON that holds an unpaired UTF-16 surrogate. JavaScript and Python write one for a string that was cut inside
// an emoji. Strict decoders reject it, so one user's display name would fail a whole evaluation or batch of events.
package surrogate

import (
	"bytes"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// Repair returns a copy of data in which every unpaired surrogate is U+FFFD. It returns data itself if that has no escaped surrogate, or
// is invalid for another reason.
func Repair(data []byte) []byte {
	if !bytes.Contains(data, []byte(`\ud`)) && !bytes.Contains(data, []byte(`\uD`)) || !utf8.Valid(data) {
		return data
	}
	repaired, err := jsontext.AppendFormat(nil, data, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return data // the caller's decoder reports the error
	}
	return repaired
}
