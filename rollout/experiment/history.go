package experiment

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// Point is what the results said about one metric at an earlier time.
type Point struct {
	At   time.Time // everybody who first saw a variant before it is counted
	Arms []Arm     // the control first
}

// History reads the points that an experiment has kept of the metric with an index, the oldest first.
func History(x *fsm.Experiment, metric int) (out []Point) {
	m := x.Metrics[metric]
	for _, p := range m.History {
		m.Arms, m.Evidence = p.Arms, p.Evidence
		out = append(out, Point{At: time.UnixMilli(p.Until), Arms: metricOf(x, m, metric > 0).Arms})
	}
	return out
}
