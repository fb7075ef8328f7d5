package fsm

import (
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/model"
)

// An environment stores the names of the outcome events that it has ever accepted. They distinguish a rare event from one that is
// misspelt or not instrumented.

// maxAcceptedEvents is the number of names above which those of deleted metrics are dropped.
const maxAcceptedEvents = 2 * maxMetrics

// AcceptedEvent reports whether the environment has accepted an outcome with this event name since state version 4.
func (l *experimentList) AcceptedEvent(name string) bool {
	_, found := slices.BinarySearch(l.acceptedEvents, name)
	return found
}

// acceptEvents adds event names to the environment, and marks the metrics of live rollouts that count them.
func (d experimentDraft) acceptEvents(names []string) {
	old := d.env.acceptedEvents
	next := slices.Compact(slices.Sorted(slices.Values(slices.Concat(old, names))))
	if len(next) == len(old) {
		return
	}
	if len(next) > maxAcceptedEvents {
		next = slices.DeleteFunc(next, func(name string) bool {
			return !slices.Contains(names, name) && !slices.ContainsFunc(d.env.metrics, func(m *model.OutcomeMetric) bool {
				return m.Event == name
			})
		})
	}
	if len(old) > 0 {
		d.state.restSum.remove(acceptedEventsLeaf(d.env))
	}
	d.env.acceptedEvents, d.otherDataChanged = next, true
	d.state.restSum.add(acceptedEventsLeaf(d.env))
	for _, r := range d.env.LiveRollouts() {
		marked := *r
		marked.Compared = slices.Clone(r.Compared)
		if d.env.markAccepted(marked.Compared) {
			for i, before := range r.Compared {
				counted := before.Seq > 0 || r.AtWeight != nil && r.AtWeight.Metrics[i].Seq > 0
				if m := &marked.Compared[i]; m.Accepted && !before.Accepted && counted {
					m.AcceptedAt = d.state.now
				}
			}
			d.state.rolloutTable().put(d.env, r, &marked)
		}
	}
}

// markAccepted sets Accepted on the metrics whose event the environment has accepted, and reports whether any changed.
func (l *experimentList) markAccepted(metrics []model.MetricOutcomes) (changed bool) {
	for i := range metrics {
		if m := &metrics[i]; !m.Accepted && l.AcceptedEvent(m.Metric.Event) {
			m.Accepted, changed = true, true
		}
	}
	return changed
}

func acceptedEventsLeaf(e *Environment) hashSum {
	return newLeaf(leafAcceptedEvents, e.tenant, e.key).sumWithJSON(e.acceptedEvents)
}

func (l *snapshotLoader) loadAcceptedEvents(r *recordReader) error {
	if err := json.Unmarshal(r.Bytes(), &l.env.acceptedEvents); err != nil {
		return fmt.Errorf("accepted events: %w", err)
	}
	l.state.restSum.add(acceptedEventsLeaf(l.env))
	return nil
}
