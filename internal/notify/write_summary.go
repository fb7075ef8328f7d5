package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/format/safetext"
)

// Limits of the effect in a change notification.
const (
	maxDiffLines     = 20
	maxDiffLineBytes = 200
	maxSummaryBytes  = 3000
	maxExaminedFlags = 200
	maxEffectRows    = 12

	// The time for the effects of all writes of a log entry, and that time while the notification of a kill is waiting.
	effectBudget       = 500 * time.Millisecond
	urgentEffectBudget = 50 * time.Millisecond
)

// killSummary needs no computation, so that the notification of a kill cannot wait for an effect or fail with it.
const killSummary = "A killed flag serves its off variant to everyone, and so does every flag that requires it."

// writeSummary is what a notification reports about the effect of a write or a change request.
type writeSummary struct {
	text     string
	rows     []effect.Row
	notes    []string
	diff     []string
	moreDiff bool
}

// changeData is a ChangeNotification with the first rows of its effect, and the sentences that follow them.
type changeData struct {
	ChangeNotification
	Rows  []effect.Row `json:"rows,omitempty"`
	Notes []string     `json:"notes,omitempty"`
}

// summarizer describes one write for its receivers.
type summarizer struct {
	*changeNotifier
	state *fsm.State
	row   *model.Audit            // the write's first audit event
	known map[string]writeSummary // by the receiver's view
}

// summaryFor returns the part of the write's effect that concerns a receiver, which subscribes to events.
func (s summarizer) summaryFor(to string, events []*Event) writeSummary {
	env, ok := s.state.Environment(s.row.Tenant, s.row.Environment)
	switch {
	case !ok || !slices.ContainsFunc(events, func(e *Event) bool { return mayHaveEffect(e.Subject) }):
		return writeSummary{}
	case !slices.ContainsFunc(events, func(e *Event) bool { return e.Type != eventKilled }):
		return writeSummary{text: killSummary}
	}
	view := s.newReceiverView(env, to, events)
	key := view.key()
	if _, ok := s.known[key]; !ok {
		s.known[key] = s.withinBudget(func() writeSummary { return s.describe(view) })
	}
	return s.known[key]
}

func mayHaveEffect(subject string) bool {
	kind, _, _ := strings.Cut(subject, "/")
	return slices.Contains([]model.ObjectKind{
		model.ObjectFlag, model.ObjectSegment, model.ObjectChange, model.ObjectExperiment, model.ObjectRoute,
	}, model.ObjectKind(kind))
}

// withinBudget returns the result of describe, or a summary that admits its absence if describe panics or exceeds the time that is left.
// At most one abandoned call keeps running.
func (n *changeNotifier) withinBudget(describe func() writeSummary) writeSummary {
	unexamined := writeSummary{text: effect.Unexamined().Summary}
	left := time.Until(n.effectDeadline)
	if left <= 0 || !n.describing.CompareAndSwap(false, true) {
		return unexamined
	}
	done := make(chan writeSummary, 1)
	go func() {
		result := unexamined
		defer func() {
			if cause := recover(); cause != nil {
				n.Logger.Error("cannot describe the effect of a write; its notification is sent without it", "cause", cause)
			}
			n.describing.Store(false)
			done <- result
		}()
		result = describe()
	}()
	select {
	case result := <-done:
		return result
	case <-time.After(left):
		return unexamined
	}
}

func (s summarizer) describe(view *receiverView) (out writeSummary) {
	write, otherwise := s.effectOf(view.env, view.change)
	if write == nil {
		return writeSummary{text: otherwise}
	}
	hidden, reached := false, view.reachedFlags(write)
	request, _ := view.env.Change(view.change)
	e := effect.Describe(s.state, write, effect.Options{
		Request:   request,
		CountKeys: view.isChat,
		Limit:     maxExaminedFlags,
		Now:       time.UnixMilli(s.row.At),
		Visible: func(f fsm.AffectedFlag) bool {
			visible := view.shows(itemnode.Flag(f.Key), f.Owners, reached[f.Key])
			hidden = hidden || !visible
			return visible
		},
	})
	out.text = e.Summary
	switch {
	case e.Summary == effect.NoneIfResumed, e.Summary == effect.None && isSideEffect(s.row):
		out.text = "" // a plan that is held or late changes nothing now, but users miss what it would have done
	case hidden && e.Summary == effect.None:
		out.text = "No user is affected through the flags that this receiver follows."
	case e.Count == 1 && e.Summary == e.Flags[0].Sentence && (len(view.events) > 1 || view.events[0].Subject != itemnode.Flag(e.Flags[0].Key)):
		out.text = e.Flags[0].Line() // the headline does not name the flag
	}
	lines := strings.Split(out.text, "\n") // the effect escapes the line breaks of user text, and limits its own length
	lines[len(lines)-1] += s.experimentSummary(view)
	for i, line := range lines {
		lines[i] = safetext.Sanitize(line, maxSummaryBytes)
	}
	out.text = strings.Join(lines, "\n")
	if rows, notes := (effect.Format{MaxRows: maxEffectRows}).Select(e.Rows(), e.Notes); len(rows) > 0 {
		for i := range rows {
			rows[i].Details = nil // they can be many times as long as the row
		}
		out.rows, out.notes = rows, notes
		if text := s.experimentSummary(view); text != "" {
			out.notes = append(slices.Clip(notes), safetext.Sanitize(strings.TrimSpace(text), maxSummaryBytes))
		}
	}
	out.diff, out.moreDiff = diffOf(write, view)
	return out
}

// effectOf returns the effect of the write, or else of the change request with the given ID that the write concerns. If a request has
// none, it returns a sentence instead.
func (s summarizer) effectOf(env *fsm.Environment, changeID string) (write *fsm.WriteEffect, otherwise string) {
	c, ok := env.Change(changeID)
	switch {
	case changeID == "" || ok && c.Undone == s.row.Index:
		return env.EffectAt(s.row.Index), ""
	case !ok:
		return nil, effect.Unknown
	case c.Kind == fsm.ChangeReview:
		return env.EffectAt(c.Base), ""
	case c.Undone > 0 && s.row.Index > c.Executed: // the rollback was requested, and has happened since
		return env.EffectAt(c.Undone), ""
	case c.Executed >= s.row.Index:
		return env.EffectAt(c.Executed), ""
	case !c.Open() && !c.AwaitsRollback():
		return nil, "Nothing was applied."
	case c.Oversized():
		return nil, effect.Unexamined().Summary
	}
	after, err := s.state.AfterChange(env, c.ID)
	if err != nil {
		return nil, "The effect is unknown, because the request cannot be applied as it is."
	}
	return fsm.EffectBetween(env, after), ""
}

// experimentSummary returns the flag and the result of the first experiment among the events, after a space, or "".
func (s summarizer) experimentSummary(view *receiverView) string {
	for _, e := range view.events {
		key, isExperiment := strings.CutPrefix(e.Subject, model.OwnerExperiment)
		x, ok := view.env.Experiment(key)
		if !isExperiment || !ok {
			continue
		}
		text := fmt.Sprintf(" Experiment `%s` tests flag `%s`", x.Key, x.Flag)
		if x.StartedAt == 0 || x.StartedAt >= s.row.At {
			return text + "."
		}
		return text + ": " + experiment.Of(x, s.row.At).Summary + "."
	}
	return ""
}

// receiverView is the part of a write that one receiver may see.
type receiverView struct {
	env      *fsm.Environment
	events   []*Event        // those that it subscribes to
	change   string          // ID of the change request among the events, if any
	subjects map[string]bool // of the events, if all are flags and segments; otherwise nil
	owners   []string        // the filter of a notification target
	receiver string          // the name of any other receiver, whose filters only audience knows
	audience Audience
	isChat   bool
}

func (s summarizer) newReceiverView(env *fsm.Environment, to string, events []*Event) *receiverView {
	v := &receiverView{env: env, events: events, subjects: map[string]bool{}, isChat: s.isChat(s.state, to)}
	if t, ok := s.state.TargetOfQueue(to); ok {
		v.owners = t.Settings.Owners
	} else {
		v.receiver, v.audience = to, s.Audience
	}
	onlyItems := true
	for _, e := range events {
		kind, key, _ := strings.Cut(e.Subject, "/")
		if kind == string(model.ObjectChange) {
			v.change = cmp.Or(v.change, key)
		}
		v.subjects[e.Subject], onlyItems = true, onlyItems && (kind == string(model.ObjectFlag) || kind == string(model.ObjectSegment))
	}
	if !onlyItems {
		v.subjects = nil
	}
	return v
}

// key is equal for views that get the same summary.
func (v *receiverView) key() string {
	parts := append([]string{v.receiver, strconv.FormatBool(v.isChat)}, v.owners...)
	for _, e := range v.events {
		parts = append(parts, "", e.Subject)
	}
	return strings.Join(parts, "\x00")
}

// reachedFlags returns the keys of the flags that depend on a changed item among the receiver's subjects.
func (v *receiverView) reachedFlags(write *fsm.WriteEffect) map[string]bool {
	var changed []string
	for _, node := range slices.Sorted(maps.Keys(v.subjects)) {
		kind, key, _ := strings.Cut(node, "/")
		if len(changed) < maxExaminedFlags && write.Changes(model.ObjectKind(kind), key) {
			changed = append(changed, node)
		}
	}
	reached := map[string]bool{}
	for key := range write.Dependents(changed...) {
		reached[key] = true
	}
	return reached
}

// shows reports whether the receiver sees a flag or segment that has these owners. isReached is set for the flags of reachedFlags.
func (v *receiverView) shows(node string, owners []string, isReached bool) bool {
	switch {
	case v.subjects != nil && !v.subjects[node] && !isReached:
		return false
	case v.audience == nil:
		return len(v.owners) == 0 || slices.ContainsFunc(owners, func(owner string) bool { return slices.Contains(v.owners, owner) })
	}
	e := *v.events[0] // it passes all filters, so only the tags decide
	e.Subject, e.Tags = node, func() []string {
		if key, isFlag := itemnode.CutFlag(node); isFlag {
			return tagsOf(v.env, key)
		}
		return nil
	}
	return slices.Contains(v.audience.Listeners(&e), v.receiver)
}
