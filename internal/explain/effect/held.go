package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
)

// ifResumed is the event of a held request's row that has no other event.
const ifResumed = "if the request is resumed"

// isHeld reports whether a request, which may be nil, does not run until it is resumed.
func isHeld(request *fsm.Change) bool { return request != nil && request.Open() && request.IsHeld() }

// markHeld adds the resume to the conditions of the rows, if they are those of a held request.
func markHeld(rows []Row, request *fsm.Change) {
	if !isHeld(request) {
		return
	}
	for i := range rows {
		switch r := &rows[i]; {
		case slices.Contains(request.Hold.Kills, r.Flag): // the kills of a held request still run
		case r.Event == "":
			r.Event = ifResumed
		case strings.HasPrefix(r.Event, "if "):
			r.Event += " and the request is resumed"
		default:
			r.Event += ", " + ifResumed
		}
	}
}
