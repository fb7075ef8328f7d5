package experiment

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// Point is the result of one metric at an earlier look. Its verdicts are those of that look alone; they do not latch.
type Point struct {
	At   time.Time // all users first exposed before it are counted
	Arms []Arm     // the control first
}

// History returns the stored points of the metric with an index, the oldest first.
func History(x *model.Experiment, metric int) (out []Point) {
	for _, p := range x.Metrics[metric].History {
		arms := armsOf(x, metric, p.Arms, func(c comparison) *Difference { return c.at(p) })
		out = append(out, Point{At: time.UnixMilli(p.Until), Arms: arms})
	}
	return out
}
