// Package alerts reads the notifications that alerting systems send to a trigger.
//
// A payload that is not understood counts as one firing alert, because a kill must not depend on the sender's format. A payload is read in
// one pass, with memory for its largest value and for model.MaxAlerts alerts, however many it has.
package alerts

import (
	"cmp"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/freetext"
)

// MaxBytes is how much of a notification is read. An outage can put thousands of alerts into one.
const MaxBytes = 16 << 20

// Notification is what a trigger needs to know of a payload.
type Notification struct {
	// Firing holds the firing alerts, the newest first. It has at most model.MaxAlerts+1, and each passes Alert.Check.
	Firing []model.Alert
	// Resolved identifies the newest alerts that have stopped firing.
	Resolved []model.AlertID
	// Ignored reports that an alert was left out of Firing, because it is a test or only states that Grafana could not evaluate a rule.
	Ignored bool
	// NameChanged reports that the name of an alert in Firing was normalized.
	NameChanged bool

	// If either of these is set, the sender may have firing alerts that are not in Firing.
	Truncated bool // the sender left out alerts
	TooLarge  bool // the payload continues after MaxBytes, or has a value for which no memory was left
}

// Read reads a notification. It fails only if r does. reserve is called with the bytes that the current value needs, as in
// limit.Claim.Need.
func Read(r io.Reader, reserve func(bytes int64) error) (Notification, error) {
	source := &payloadReader{from: io.LimitedReader{R: r, N: MaxBytes + 1}, reserve: reserve}
	source.decoder = jsontext.NewDecoder(source, lenient...)
	var doc document
	syntaxErr := doc.parse(source.decoder)
	if source.err == nil {
		_, source.err = io.Copy(io.Discard, &source.from)
	}
	if source.err != nil {
		return Notification{}, source.err
	}
	n := Notification{TooLarge: source.from.N == 0 || source.outOfMemory}
	switch {
	case syntaxErr != nil && !n.TooLarge:
		n.Firing = []model.Alert{{}}
	case doc.isAlertmanager():
		for _, a := range doc.withoutStatus {
			if doc.status == statusResolved {
				doc.resolved.add(a)
			} else {
				doc.firing.add(a)
			}
		}
		for _, a := range doc.resolved {
			if a.Fingerprint != "" {
				n.Resolved = append(n.Resolved, a.AlertID)
			}
		}
		n.Firing, n.Ignored, n.Truncated = doc.firing, doc.ignored, doc.truncated
	case doc.isRecovery():
	case doc.isTestEvent():
		n.Ignored = true
	default:
		n.Firing = []model.Alert{{Name: cmp.Or(doc.titles[:]...)}}
	}
	for i, a := range n.Firing {
		n.Firing[i].Name = displayName(a.Name)
		n.NameChanged = n.NameChanged || n.Firing[i].Name != a.Name
	}
	n.Firing = slices.Compact(n.Firing)
	return n, nil
}

// memoryPerByte is the memory for each byte of a value: the decoder's buffer, which grows by doubling, its predecessors, and one copy.
const memoryPerByte = 6

// payloadReader feeds a decoder, and reserves memory for the value that it is buffering.
type payloadReader struct {
	from    io.LimitedReader
	decoder *jsontext.Decoder
	reserve func(bytes int64) error

	err         error // of from; it must not be mistaken for a payload in an unknown format
	outOfMemory bool
}

func (r *payloadReader) Read(p []byte) (int, error) {
	buffered := MaxBytes + 1 - r.from.N - r.decoder.InputOffset()
	if err := r.reserve(buffered * memoryPerByte); err != nil {
		r.outOfMemory = true
		return 0, err
	}
	n, err := r.from.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// newestAlerts holds the model.MaxAlerts+1 distinct alerts that started last, the newest first.
type newestAlerts []model.Alert

func (n *newestAlerts) add(alert model.Alert) {
	i, found := slices.BinarySearchFunc(*n, alert, func(a, b model.Alert) int {
		return cmp.Or(b.Compare(a.AlertID), cmp.Compare(a.Name, b.Name))
	})
	if !found && i <= model.MaxAlerts {
		*n = slices.Insert((*n)[:min(len(*n), model.MaxAlerts)], i, alert)
	}
}

// credential matches a hoist token, which a sender's template may have copied from the trigger's URL.
var credential = regexp.MustCompile(`hst_[a-z]{3}_[A-Za-z0-9_]+`)

// displayName turns untrusted text into one printable line. Its JSON encoding has at most model.MaxAlertName bytes.
func displayName(name string) string {
	name, _ = freetext.Normalize(credential.ReplaceAllString(name, "[redacted]"), freetext.Format{MaxBytes: model.MaxAlertName})
	escapes := strings.Count(name, `"`) + strings.Count(name, `\`)
	name, _ = freetext.Normalize(name, freetext.Format{MaxBytes: model.MaxAlertName - min(escapes, model.MaxAlertName/2)})
	return name
}
