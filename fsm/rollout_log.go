package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// RolloutLog is the log of all rollout events and measurements. It is a hash chain like the audit log, with RolloutRecords as records. The
// state holds only the head and a few rows without records, so measurements do not make it grow. The archive has the complete log.
type RolloutLog struct{ tail *auditTail }

// RolloutLog returns the state's rollout log.
func (s *State) RolloutLog() RolloutLog { return RolloutLog{&s.rolloutLog} }

// maxRolloutLogEvents is the number of rows kept in the state, enough to find where an archive diverged from the chain.
const maxRolloutLogEvents = 256

func newRolloutLogTail() auditTail { return auditTail{capacity: maxRolloutLogEvents} }

// AuditHead returns the sequence number and hash of the newest row.
func (l RolloutLog) AuditHead() (seq uint64, hash string) { return l.tail.seq, l.tail.head.Hex() }

// AuditBefore returns the hash of the row that precedes the oldest one in the state.
func (l RolloutLog) AuditBefore() string { return l.tail.previousHash.Hex() }

// Audit returns up to limit retained rows with Seq > after, oldest first.
func (l RolloutLog) Audit(after uint64, limit int) []model.Audit {
	return l.tail.eventsAfter(after, limit)
}

// NewEvents returns the rows written since the previous published state, with their records.
func (l RolloutLog) NewEvents() []model.Written { return l.tail.newEvents }

// Written is like Audit, but returns the type that News does. Record is always nil, because the state keeps no records.
func (l RolloutLog) Written(after uint64, limit int) []model.Written {
	var out []model.Written
	for _, row := range l.Audit(after, limit) {
		out = append(out, model.Written{Audit: row})
	}
	return out
}

// logEvent appends an event to the rollout log. A rollout's first event includes its plan, so the log is readable without the state.
func (t rolloutTable) logEvent(e *Environment, r *model.Rollout, event *model.Event) {
	x := model.RolloutRecord{Event: event}
	if event.Seq == 1 {
		x.Plan = r.Plan()
	}
	t.logRecord(e, r, model.Audit{Actor: event.Actor, Verb: "rollout." + string(event.Action), Reason: event.Why}, x)
}

// logMeasurements appends measurements to the rollout log.
func (t rolloutTable) logMeasurements(e *Environment, r *model.Rollout, taken []model.MeasuredRecord, p *Proposal) {
	t.logRecord(e, r, model.Audit{Actor: p.Actor, Verb: verbMeasured}, model.RolloutRecord{Measured: taken})
}

func (t rolloutTable) logRecord(e *Environment, r *model.Rollout, row model.Audit, x model.RolloutRecord) {
	record := mustEncode(x)
	row.Index, row.At, row.Tenant, row.Environment = t.index, t.now, e.tenant, e.key
	row.Target, row.After = nodeName(model.ObjectRollout, r.ID), model.RecordHash(record)
	t.rolloutLog.write(&row, record)
}

func (t rolloutTable) saveLog(w *snapshotWriter) {
	if t.rolloutLog.seq == 0 {
		return
	}
	w.writeNumbers(t.rolloutLog.seq).writeBytes(t.rolloutLog.head[:]).writeBytes(t.rolloutLog.previousHash[:]).endRecord(recordRolloutLog)
	for _, r := range t.rolloutLog.events {
		w.body = r.AppendFields(w.body)
		w.writeStrings(r.Hash).endRecord(recordRolloutLogEvent)
	}
}

func (t rolloutTable) loadLog(r *recordReader) {
	t.rolloutLog.seq = r.Uvarint()
	copy(t.rolloutLog.head[:], r.Bytes())
	copy(t.rolloutLog.previousHash[:], r.Bytes())
}

// Kinds of rollout notifications. Each event produces one notification.
const (
	NotificationStarted      = "rollout.started"
	NotificationInconclusive = "rollout.inconclusive"
	NotificationNoData       = "rollout.no-data"
	NotificationFrozen       = "rollout.frozen"
	NotificationOverridden   = "rollout.overridden"
)

// rolloutNotificationData is the Data of a rollout notification.
type rolloutNotificationData struct {
	Rollout   string              `json:"rollout"`
	Flag      string              `json:"flag"`
	Controls  string              `json:"seat"`
	Candidate string              `json:"candidate"`
	Stable    string              `json:"stable"`
	Attempt   int                 `json:"attempt"`
	Event     uint64              `json:"event,omitzero"` // sequence number in the rollout's history
	Action    model.RolloutAction `json:"move,omitempty"`
	Step      int                 `json:"step"`
	Steps     int                 `json:"steps"`
	Weight    model.Percent       `json:"weight"`
	Phase     model.Phase         `json:"phase"`
	// why it waits; with several reasons, the newest or the most serious remaining one
	Reason     model.Reason `json:"reason,omitempty"`
	NeedsHuman bool         `json:"needsHuman"`
	Override   bool         `json:"override,omitzero"`
	Rule       string       `json:"rule,omitempty"`
	Why        string       `json:"why,omitempty"`
}

// recordEvent appends an event to the rollout's history and the rollout log, and notifies the plan's receivers.
func (t rolloutTable) recordEvent(e *Environment, r *model.Rollout, event model.Event) {
	r.Note(event)
	event.Seq = r.Events
	t.logEvent(e, r, &event)
	t.notify(e, r, notificationKind(r, &event), event)
}

// notify enqueues a notification for each receiver in the rollout's plan.
func (t rolloutTable) notify(e *Environment, r *model.Rollout, kind string, event model.Event) {
	if to := r.Plan().Receivers(); len(to) > 0 {
		t.enqueueNotification(rolloutNotificationOf(e, r, kind, &event), to)
	}
}

// NotificationsOf returns the notifications for a rollout's events at a revision, for receivers that subscribe to changes. The plan's own
// receivers have already been sent the same ones.
func (e *Environment) NotificationsOf(r *model.Rollout, revision uint64) (list []Notification) {
	for _, event := range r.History() {
		if event.Revision == revision {
			n := rolloutNotificationOf(e, r, notificationKind(r, &event), &event)
			n.At, n.Revision = event.At, revision
			list = append(list, n)
		}
	}
	return list
}

func rolloutNotificationOf(e *Environment, r *model.Rollout, kind string, event *model.Event) Notification {
	data := rolloutNotificationData{
		Rollout:   r.ID,
		Flag:      r.Flag,
		Controls:  r.Controls,
		Candidate: r.Candidate,
		Stable:    r.Stable,
		Attempt:   event.Attempt,
		Event:     event.Seq,
		Action:    event.Action,
		Step:      event.Step,
		Steps:     len(r.Steps()),
		Weight:    event.Weight,
		Phase:     event.Phase,
		Reason:    cmp.Or(event.Added, event.Pause),
		NeedsHuman: event.Phase == model.PhasePaused &&
			event.Pause.NeedsOperator(),
		Override: event.Override,
		Rule:     event.Rule,
		Why:      event.Why,
	}
	return Notification{
		Kind:        kind,
		Tenant:      e.tenant,
		Environment: e.key,
		Subject:     nodeName(model.ObjectRollout, r.ID),
		Actor:       event.Actor,
		Data:        mustEncode(data),
	}
}

// notificationKind returns the notification kind of an event. The first matching case wins, so a completion is reported as such regardless
// of the action that caused it.
func notificationKind(r *model.Rollout, e *model.Event) string {
	about := cmp.Or(e.Added, e.Pause)
	switch {
	case e.Kind == model.EventCompleted:
	case e.Action == model.RolloutActionStart || e.Action == model.RolloutActionRetry:
		return NotificationStarted
	case e.Override:
		return NotificationOverridden
	case e.Kind == model.EventPaused && about == model.ReasonInconclusive && hasWorsenedMetric(r, e):
		return "rollout." + model.EventAlarm
	case e.Kind == model.EventPaused && (about == model.ReasonInconclusive || about == model.ReasonStableUnhealthy):
		return NotificationInconclusive
	case e.Kind == model.EventPaused && (about == model.ReasonNoData || about == model.ReasonNoDataTimeout):
		return NotificationNoData
	}
	return "rollout." + e.Kind
}

// hasWorsenedMetric reports whether an outcomes metric in the evidence of an event has become much worse at 100 %.
func hasWorsenedMetric(r *model.Rollout, e *model.Event) bool {
	if r.StartVersion < stateversion.RolloutAlarms {
		return false
	}
	return slices.ContainsFunc(e.Evidence, func(x model.Evidence) bool {
		return !x.DryRun && x.Newest() != nil && strings.HasPrefix(x.Newest().Detail, rolloutrule.WorsenedPrefix)
	})
}

// notifyFrozen notifies the receivers of each live rollout about a freeze. It is not a rollout event, so it has no event number.
func (t rolloutTable) notifyFrozen(e *Environment, f *model.Frozen) {
	for _, r := range e.LiveRollouts() {
		if r.Phase.Live() {
			t.notify(e, r, NotificationFrozen, model.Event{
				Attempt: r.Attempt,
				Step:    r.Step,
				Weight:  r.Weight,
				Phase:   r.Phase,
				Pause:   r.Reason,
				Actor:   f.By,
				Why:     f.Reason,
			})
		}
	}
}
