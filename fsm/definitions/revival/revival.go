// Package revival describes the keys that a write would add again without their end dates. The state machine does not store its text.
package revival

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// Targets lists the targets that a copied or restored definition adds to a flag without the end dates that they had in state version 7.
type Targets struct {
	Flag  string
	Dates enddate.Dates // the targets whose dates are known

	// Unknown has the targets that may have had a date until the flag was deleted, at the revision Deletion. See enddate.Item.AllKeys.
	Unknown  enddate.Dates
	Deletion uint64
}

// Filter returns the revival of the keys that keep selects.
func (t Targets) Filter(keep func(key string) bool) Targets {
	t.Dates, t.Unknown = t.Dates.Filter(keep), t.Unknown.Filter(keep)
	return t
}

// IsEmpty reports whether the revival has no targets.
func (t Targets) IsEmpty() bool { return len(t.Dates)+len(t.Unknown) == 0 }

// Summary describes the revival in one clause.
func (t Targets) Summary() string {
	if len(t.Unknown) > 0 {
		return fmt.Sprintf("flag %q was deleted before cluster version 8, together with any end dates of these targets: %s",
			t.Flag, KeysText(t.Unknown))
	}
	return fmt.Sprintf("flag %q gets these targets without their end dates: %s", t.Flag, KeysText(t.Dates))
}

// KeysText lists the first keys for a message, each with its date if it has one.
func KeysText(d enddate.Dates) string {
	const maxKeys = 5
	var texts []string
	for _, key := range d.Keys()[:min(len(d), maxKeys)] {
		text := fmt.Sprintf("%.80q", key)
		if d.At(key) != 0 {
			text += " (" + d[key] + ")"
		}
		texts = append(texts, text)
	}
	if len(d) > maxKeys {
		return fmt.Sprintf("%s and %d more", strings.Join(texts, ", "), len(d)-maxKeys)
	}
	return strings.Join(texts, ", ")
}
