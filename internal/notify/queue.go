package notify

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// Audience selects the receivers that subscribe to events, independently of rollout plans.
type Audience interface {
	Listens() bool               // reports whether any receiver subscribes to events
	Listeners(e *Event) []string // returns the names of the receivers that subscribe to e
}

// Limits of change notifications. The changes of one second share a log entry.
const (
	notifyInterval   = time.Second
	cursorInterval   = time.Minute // interval for storing the audit cursor while no event has a subscriber
	auditBatchSize   = 2048        // audit events read per log entry
	maxListedChanges = 20          // changes listed per notification; further ones are only counted
	maxReasonBytes   = 32 << 10    // enough for the blockers of every metric of an experiment; reasonOf clips all other text
)

// ChangeNotification is the Data of a notification about changes other than rollout events. A write causes one notification per receiver,
// however many objects it changed.
type ChangeNotification struct {
	Summary  string           `json:"summary,omitempty"`  // the effect of the write or change request, in plain sentences
	Diff     []string         `json:"diff,omitempty"`     // the first 20 lines
	MoreDiff bool             `json:"moreDiff,omitempty"` // the diff has further lines
	Severity string           `json:"severity"`
	Title    string           `json:"title,omitempty"` // of the change request that the notification is about
	Next     string           `json:"next,omitempty"`  // the approvals that this request still needs
	Count    int              `json:"count"`
	More     bool             `json:"more,omitempty"` // there were more changes than Count
	Changes  []NotifiedChange `json:"changes"`        // the first 20
}

// NotifiedChange is one of the changes in a ChangeNotification.
type NotifiedChange struct {
	Type    string `json:"type"`
	Subject string `json:"subject"`
	Reason  string `json:"reason,omitempty"`
}

// changeNotifier reads the audit log and queues notifications for the receivers that subscribe to its events.
type changeNotifier struct {
	*outbox
	next         uint64    // sequence number of the next audit event to read; earlier ones are handled or have no subscriber
	lastProposed time.Time // time of the last successful proposal

	newestKill     uint64      // sequence number of the newest kill that buildBatch has seen
	effectDeadline time.Time   // until when the current batch may compute effects
	describing     atomic.Bool // an effect is being computed

	ownersOf func(*model.Audit) []string // set during buildBatch
}

// runPass queues notifications for new audit events. It returns when to run again unless the state changes earlier.
func (n *changeNotifier) runPass(now time.Time, state *fsm.State) time.Time {
	newest, _ := state.AuditHead()
	c := fsm.EnqueueNotifications{From: state.NextToNotify(), Next: newest + 1}
	listens := len(state.AllNotificationTargets()) > 0 || n.Audience != nil && n.Audience.Listens()
	n.next = max(n.next, c.From)
	every := notifyInterval
	if listens && c.From > 0 && n.next > newest {
		every = cursorInterval
	}
	switch wait := every - now.Sub(n.lastProposed); {
	case !listens && c.From == 0 || listens && c.From == c.Next:
		return now.Add(proposal.IdleInterval)
	case wait > 0 && wait <= every:
		return now.Add(wait)
	case !listens:
		c.Next = 0
	case c.From > 0 && n.next <= newest: // otherwise the command only initializes or advances the cursor
		c.Next, c.Notifications, c.Partial = n.buildBatch(state)
		// Store the cursor periodically even without notifications: a new leader starts at the stored cursor, possibly with new receivers,
		// and old audit events are evicted from the state.
		if len(c.Notifications) == 0 && c.Next-c.From < auditBatchSize {
			n.next = c.Next
			return now
		}
	}
	if err := n.Propose(c); err != nil {
		if !proposal.IsExpectedRejection(err) {
			n.Logger.Warn("changes could not be queued for webhooks; trying again", "error", err)
		}
		return now.Add(proposal.RetryDelay)
	}
	if c.Partial || c.Next != 0 && c.Next <= n.newestKill { // a kill does not wait for the interval behind large notifications
		return now
	}
	n.lastProposed = now
	return now.Add(notifyInterval)
}

// buildBatch returns the notifications for as many of the next audit events as fit into a log entry, and the sequence number of the first
// event that they do not cover. If those of the first write alone do not fit, it returns a part of them; see
// fsm.EnqueueNotifications.Partial.
func (n *changeNotifier) buildBatch(state *fsm.State) (next uint64, notifications []fsm.AddressedNotification, partial bool) {
	rows := state.Audit(n.next-1, auditBatchSize)
	lost := rows[0].Seq > n.next
	if lost {
		n.Logger.Warn("too many changes at once to send to webhooks; the audit log has all of them",
			"changes", rows[0].Seq-n.next)
	}
	n.ownersOf = state.OwnerFinder()
	defer func() { n.ownersOf = nil }() // it keeps the state in memory
	n.effectDeadline = time.Now().Add(effectBudget)
	for i := range rows {
		if eventTypeOf(&rows[i]) == eventKilled {
			n.newestKill, n.effectDeadline = rows[i].Seq, time.Now().Add(urgentEffectBudget)
		}
	}
	budget := proposal.MaxPayloadBytes
	for len(rows) > 0 {
		write := rows[:sameWriteCount(rows)]
		made := withoutNotifiedTargets(state, n.notificationsForWrite(state, write, maxListedChanges, lost), write[0].Seq)
		if len(notifications) == 0 && estimateNotificationBytes(made) > budget { // many receivers with different subscriptions
			if part := partForTargets(state, made); len(part) > 0 {
				if estimateNotificationBytes(part) > budget { // the notification of a single target is too large
					target := part[0].To[0]
					part = keepReceivers(n.notificationsForWrite(state, write, 1, lost), func(name string) bool { return name == target })
				}
				return write[0].Seq, part, true
			}
			made = withoutNotifiedTargets(state, n.notificationsForWrite(state, write, 1, lost), write[0].Seq)
		}
		if budget -= estimateNotificationBytes(made); budget < 0 && len(notifications) > 0 {
			break
		}
		notifications, next, rows, lost = append(notifications, made...), write[len(write)-1].Seq+1, rows[len(write):], false
	}
	return next, notifications, false
}

// sameWriteCount returns the number of leading audit events that belong to one write in one environment. The event of a rollout, of a
// guard or of another open request is always a group of its own.
func sameWriteCount(rows []model.Audit) int {
	first := &rows[0]
	for i := range rows {
		if r := &rows[i]; r.Index != first.Index || r.Tenant != first.Tenant || r.Environment != first.Environment ||
			i > 0 && (hasOwnNotification(r) || hasOwnNotification(first)) {
			return i
		}
	}
	return len(rows)
}

func hasOwnNotification(r *model.Audit) bool {
	return isRolloutEvent(r) || isGuardEvent(r) || isSideEffect(r)
}

// isSideEffect reports whether an audit event records what a write did to another open request or to a schedule.
func isSideEffect(r *model.Audit) bool {
	_, action, _ := strings.Cut(r.Verb, ".")
	return slices.Contains([]string{"reset-approvals", "weaken", "block", "hold", "remind", "not-ready"}, action)
}

func isRolloutEvent(r *model.Audit) bool {
	return strings.HasPrefix(r.Target, string(model.ObjectRollout)+"/")
}

// estimateNotificationBytes estimates the encoded size of notifications in a log entry.
func estimateNotificationBytes(list []fsm.AddressedNotification) (bytes int) {
	for _, t := range list {
		n, by := &t.Notification, &t.Notification.Actor
		// escapes double the size
		bytes += 500 + len(n.Data) + len(n.Tenant) + len(n.Environment) + len(n.Subject) + 2*(len(by.ID)+len(by.Email)+len(by.Owner))
		for _, to := range t.To {
			bytes += len(to) + 3
		}
	}
	return bytes
}

// notificationsForWrite returns the notifications for the audit events of one write. For a rollout they are those that a plan would send.
// Otherwise each receiver gets one notification, which lists a limited number of changes.
func (n *changeNotifier) notificationsForWrite(state *fsm.State, rows []model.Audit, most int, lost bool) []fsm.AddressedNotification {
	if isRolloutEvent(&rows[0]) {
		return n.notificationsForRollout(state, &rows[0])
	}
	if isGuardEvent(&rows[0]) {
		return n.notificationsForGuard(state, &rows[0])
	}
	byReceiver := map[string][]*Event{}
	for i, events := range eventsOfWrite(state, rows) {
		notified := map[string]bool{}
		for _, e := range events {
			for _, to := range n.listeners(state, &rows[i], e) {
				if !notified[to] {
					byReceiver[to], notified[to] = append(byReceiver[to], e), true
				}
			}
		}
	}
	var out []fsm.AddressedNotification
	summaries := summarizer{changeNotifier: n, state: state, row: &rows[0], known: map[string]writeSummary{}}
	for _, to := range slices.Sorted(maps.Keys(byReceiver)) {
		data := changeData{ChangeNotification: ChangeNotification{More: lost}}
		if most == maxListedChanges { // otherwise the log entry has no capacity for it
			summary := summaries.summaryFor(to, byReceiver[to])
			data.Summary, data.Diff, data.MoreDiff = summary.text, summary.diff, summary.moreDiff
			data.Rows, data.Notes = summary.rows, summary.notes
		}
		notification := newChangeNotification(state, &rows[0], byReceiver[to], most, data)
		// Receivers with identical notifications share one copy.
		if at := slices.IndexFunc(out, func(t fsm.AddressedNotification) bool {
			return t.Notification.Kind == notification.Kind && bytes.Equal(t.Notification.Data, notification.Data)
		}); at >= 0 {
			out[at].To = append(out[at].To, to)
			continue
		}
		out = append(out, fsm.AddressedNotification{To: []string{to}, Notification: notification})
	}
	return out
}

// newChangeNotification completes data for the events of a write. If the events include a change request, a promotion or a failed
// guardrail, the notification takes its type and subject from that event.
func newChangeNotification(state *fsm.State, row *model.Audit, events []*Event, most int, data changeData) fsm.Notification {
	lead := &Event{Type: "changes", Subject: string(model.ObjectEnvironment) + "/" + row.Environment}
	isCause := func(e *Event) bool {
		return strings.HasPrefix(e.Subject, string(model.ObjectChange)+"/") || e.Type == eventGuardrailFailed
	}
	if at := slices.IndexFunc(events, isCause); at >= 0 || len(events) == 1 {
		lead = events[max(at, 0)]
	}
	if at := slices.IndexFunc(events, func(e *Event) bool { return strings.HasPrefix(e.Type, "promotion.") }); at >= 0 {
		lead = events[at] // and not the change request of its rollback
	}
	severity := Info
	for _, e := range events {
		severity = max(severity, SeverityOf(e.Type))
		if len(data.Changes) < most {
			data.Changes = append(data.Changes, NotifiedChange{
				Type:    e.Type,
				Subject: e.Subject,
				Reason:  safetext.Sanitize(e.Reason, maxReasonBytes),
			})
		}
	}
	data.Severity, data.Count = severity.String(), len(events)
	if id, ok := strings.CutPrefix(lead.Subject, string(model.ObjectChange)+"/"); ok {
		data.Title, data.Next = changeTitle(state, row, id), neededApprovals(state, row, id)
	}
	encoded, err := json.Marshal(data)
	if err != nil {
		panic("rollout: cannot encode a notification: " + err.Error())
	}
	return fsm.Notification{
		Kind:        lead.Type,
		At:          row.At,
		Tenant:      row.Tenant,
		Environment: row.Environment,
		Subject:     lead.Subject,
		Revision:    row.Index,
		Actor:       row.Actor,
		Data:        encoded,
	}
}

// notificationsForRollout returns the notifications that a plan would send for a rollout's audit event. It omits the receivers that the
// plan names, because the state machine has already notified them.
func (n *changeNotifier) notificationsForRollout(state *fsm.State, row *model.Audit) (out []fsm.AddressedNotification) {
	env, ok := state.Environment(row.Tenant, row.Environment)
	if !ok {
		return nil
	}
	_, id, _ := strings.Cut(row.Target, "/")
	r, ok := env.Rollout(id)
	if !ok {
		return nil
	}
	for _, notification := range env.NotificationsOf(r, row.Index) {
		listeners := n.listeners(state, row, &Event{
			Type:        notification.Kind,
			Subject:     notification.Subject,
			Tenant:      notification.Tenant,
			Environment: notification.Environment,
			Tags:        func() []string { return tagsOf(env, r.Flag) },
		})
		listeners = slices.DeleteFunc(listeners, func(name string) bool { return slices.Contains(r.Plan().Receivers(), name) })
		if len(listeners) > 0 {
			out = append(out, fsm.AddressedNotification{To: listeners, Notification: notification})
		}
	}
	return out
}

// neededApprovals returns a sentence about the approvals that a request lacks, or "" if it has them or has changed since the audit event.
func neededApprovals(state *fsm.State, row *model.Audit, id string) string {
	env, c, ok := state.Change(row.Tenant, id)
	if ok && c.RevertedBy != "" {
		c, ok = env.Change(c.RevertedBy)
	}
	if !ok || c.Revision != row.Index || c.Status != fsm.ChangePending && c.Status != fsm.ChangeValidated {
		return ""
	}
	var needs []string
	if missing := state.WithRequiredApprovals(env, c).Required - c.ValidApprovals(); missing > 0 {
		needs = append(needs, english.Plural(missing, "more approval", ""))
	}
	if teams := state.MissingTeams(env, c); len(teams) > 0 {
		needs = append(needs, "the approval of each of these teams: "+safetext.Clip(strings.Join(teams, ", ")))
	}
	if state.NeedsOperator(env, c, model.Actor{Kind: model.ActorSystem}) {
		needs = append(needs, "an operator to approve or apply the unkill")
	}
	if len(needs) == 0 && c.Status == fsm.ChangePending && len(c.Approvals) > 0 {
		needs = append(needs, "the approval of another approver group")
	}
	if len(needs) == 0 {
		return ""
	}
	noun := "change"
	if c.Kind == fsm.ChangePromotion {
		noun = "promotion"
	}
	return "It needs " + strings.Join(needs, ", and ") + ". To approve it: hoist " + noun + " approve " + c.ID
}

// changeTitle returns the title of a change request in the environment of an audit event, or "" if it is no longer stored.
func changeTitle(state *fsm.State, row *model.Audit, id string) string {
	if env, ok := state.Environment(row.Tenant, row.Environment); ok {
		if change, ok := env.Change(id); ok {
			return safetext.Clip(change.Title)
		}
	}
	return ""
}

func isGuardEvent(r *model.Audit) bool {
	return strings.HasPrefix(r.Target, string(model.ObjectGuard)+"/")
}

// notificationsForGuard returns the notification for a guard's audit event. It omits the receivers that the template names, because the
// state machine has already notified them.
func (n *changeNotifier) notificationsForGuard(state *fsm.State, row *model.Audit) []fsm.AddressedNotification {
	_, id, _ := strings.Cut(row.Target, "/")
	env, g, ok := state.Guard(row.Tenant, id)
	if !ok {
		return nil
	}
	notification := fsm.GuardNotification(g, row)
	listeners := n.listeners(state, row, &Event{
		Type:        notification.Kind,
		Subject:     notification.Subject,
		Tenant:      row.Tenant,
		Environment: row.Environment,
		Tags: func() (tags []string) {
			for _, object := range g.Objects {
				if key, ok := itemnode.CutFlag(object); ok {
					tags = append(tags, tagsOf(env, key)...)
				}
			}
			return tags
		},
	})
	if listeners = slices.DeleteFunc(listeners, func(name string) bool { return slices.Contains(g.Notify, name) }); len(listeners) == 0 {
		return nil
	}
	return []fsm.AddressedNotification{{To: listeners, Notification: notification}}
}
