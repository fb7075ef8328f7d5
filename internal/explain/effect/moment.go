package effect

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/zone"
)

// The indexes of the two sides of a write.
const (
	beforeSide = iota
	afterSide
)

// moment is a point of a timeline at which something has happened.
type moment struct {
	at     int64   // unix ms
	causes []cause // empty for the first moment
	sides  [2]sideState
	prior  sideState // the side after the write, just before the moment

	describer *describer // nil until the sides are compared
}

// sideState is one side of a write at one time.
type sideState struct {
	view *fsm.EnvironmentView
	env  *fsm.Environment // exact for the items of the timeline
}

// cause is a step that has run at a moment.
type cause struct {
	step
	ran [2]bool // on which sides
}

// limitsWrite reports whether a step that ends a row makes the write temporary. A plan that runs without the write too does not.
func (c cause) limitsWrite() bool { return c.kind == expiry || !c.ran[beforeSide] }

// causeOf returns the last cause that changed a flag itself, or else the last cause. The moment must have one.
func (m *moment) causeOf(key string) cause {
	for _, c := range slices.Backward(m.causes) {
		if c.flag == key && c.kind != rolloutStep {
			return c
		}
	}
	return m.causes[len(m.causes)-1]
}

// Stage is a later moment at which a flag serves something else than it would without the write. The snapshots are exact for that flag if
// the write is the newest of its environment, as in a preview.
type Stage struct {
	Before, After *evaluator.Snapshot
}

// compareAt returns the describer of a moment.
func (f *future) compareAt(m *moment) *describer {
	if m.describer == nil {
		m.describer = &describer{write: &fsm.WriteEffect{Before: m.sides[beforeSide].view, After: m.sides[afterSide].view}}
		if len(f.requests)+len(f.skipped) == 0 { // only requests and expiries change a segment
			if f.present.segments == nil {
				f.present.segments = map[string]*segmentPair{}
			}
			m.describer.segments = f.present.segments
		}
	}
	return m.describer
}

// timeIn returns a time in the named zone, or else in UTC.
func timeIn(ms int64, zoneName string) time.Time {
	if location, err := zone.Load(zoneName); zoneName != "" && err == nil {
		return time.UnixMilli(ms).In(location)
	}
	return time.UnixMilli(ms).UTC()
}

// parseInstant returns a stored time, or the zero time for an empty string.
func parseInstant(instant string) time.Time {
	at, _ := time.Parse(model.InstantLayout, instant) // the state machine has validated it
	return at
}
