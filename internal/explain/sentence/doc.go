// Package sentence describes rollouts, guards and their metrics in plain sentences, for the API and for notifications.
//
// The sentences are derived from structured fields, and never repeat the controller's own messages. They do not depend on the current
// time, so a stored or retried response stays true. They contain user text, such as reasons, and must be shown as plain text.
package sentence

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// join joins the sentences that are not empty.
func join(sentences ...string) (text string) {
	for _, s := range sentences {
		if s != "" && text != "" {
			text += " "
		}
		text += s
	}
	return text
}

// withReason ends a sentence, with the reason that an operator gave if there is one.
func withReason(sentence, reason string) string {
	if reason == "" {
		return sentence + "."
	}
	sentence += ": “" + reason + "”"
	if strings.ContainsAny(reason[len(reason)-1:], ".?!") {
		return sentence
	}
	return sentence + "."
}

func actorName(a model.Actor) string {
	if a.Kind == model.ActorSystem || a == (model.Actor{}) {
		return "hoist"
	}
	return cmp.Or(a.ID, a.Owner, "An unknown caller")
}

// FormatDuration formats a duration in its two largest units, such as "2 h 30 min".
func FormatDuration(d time.Duration) string {
	var parts []string
	for _, unit := range []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}} {
		if d >= unit.size && len(parts) < 2 {
			parts = append(parts, fmt.Sprintf("%d %s", d/unit.size, unit.name))
		}
		d %= unit.size
	}
	return cmp.Or(strings.Join(parts, " "), "less than 1 s")
}
