package evidence

import (
	"cmp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Origin names the users behind a write.
type Origin struct {
	Authors   []string
	Approvers []string
	ChangeID  string // empty for a direct write
	Title     string
	Reason    string
}

const (
	verbRequestRollback = "promotion.rollback-requested"
	rollbackTitle       = "rollback of the "
)

// The verbs of the events that make their actor an author of a request, and of those that apply a request.
var (
	authoringVerbs = []string{"change.open", "change.edit", "promotion.open", "promotion.edit"}
	applyingVerbs  = []string{"change.apply", "promotion.execute"}
)

// request is what the events of a change request, a promotion or a review record.
type request struct {
	id     string
	events []*model.Written // oldest first
}

func (r *Reader) requestOf(event *model.Audit) *request {
	if known := r.requests[event.Target]; known != nil {
		return known
	}
	_, id := targetOf(event)
	found := &request{id: id, events: slices.Collect(r.find(eventsOf(event, event.Target), 0))}
	slices.Reverse(found.events)
	if len(r.requests) >= 64 { // their records are large, and the events of one request are close together
		clear(r.requests)
	}
	r.requests[event.Target] = found
	return found
}

// originOf returns the origin of a write that a user made, directly or through a request.
func (r *Reader) originOf(event *model.Audit) Origin {
	rollback := r.findRequestEvent(event, isRollback)
	applied := r.findRequestEvent(event, isApplication)
	kind, _ := targetOf(event)
	switch {
	case applied != nil && (kind != model.ObjectChange || isApplication(event) || isRollback(event)):
		o := r.requestOrigin(applied)
		o.Approvers = splitApprovals(applied)
		if rollback != nil && o.Approvers == nil {
			o.Approvers = r.rollbackApprovers(applied, o.Authors)
		}
		return o
	case rollback != nil && (kind != model.ObjectChange || isRollback(event)):
		o := r.requestOrigin(rollback)
		o.Authors, o.Title, o.Reason = []string{ActorName(event.Actor)}, rollbackTitle+o.Title, rollback.Reason
		o.Approvers = r.rollbackRequesters(rollback, o.Authors)
		return o
	case kind == model.ObjectChange:
		o := r.requestOrigin(event)
		o.Reason = "" // the event has its own
		if event.Verb == verbRequestRollback {
			o.Authors, o.Title = []string{ActorName(event.Actor)}, rollbackTitle+o.Title
		}
		return o
	case event.Approvals != "": // the event of its request has expired, and the actor may only have applied that request
		return Origin{Authors: []string{NotRecorded}, Approvers: splitApprovals(event)}
	}
	return Origin{Authors: []string{ActorName(event.Actor)}}
}

func isApplication(event *model.Audit) bool {
	return !isItem(event) && slices.Contains(applyingVerbs, event.Verb)
}

func isRollback(event *model.Audit) bool { return !isItem(event) && event.Verb == "promotion.rollback" }

func splitApprovals(event *model.Audit) []string {
	return appendDistinct(nil, strings.Split(event.Approvals, ",")...)
}

// requestOrigin returns the authors, the title and the notes that a request had at one of its events.
func (r *Reader) requestOrigin(event *model.Audit) Origin {
	request := r.requestOf(event)
	o := Origin{ChangeID: request.id}
	if len(request.events) == 0 || actionOf(&request.events[0].Audit) != string(fsm.ChangeActionOpen) { // that event has expired
		o.Authors = []string{NotRecorded}
	}
	for _, w := range request.events {
		if w.Seq > event.Seq {
			break
		}
		if action := fsm.ChangeAction(actionOf(&w.Audit)); action == fsm.ChangeActionOpen || action == fsm.ChangeActionEdit {
			o.Authors, o.Reason = appendDistinct(o.Authors, ActorName(w.Actor)), joinDistinct(o.Reason, w.Reason)
		}
		var record struct {
			Title string `json:"title"`
		}
		if w.Record != nil {
			r.err = cmp.Or(r.err, json.Unmarshal(w.Record, &record))
			o.Title = record.Title
		}
	}
	o.Title = cmp.Or(o.Title, r.retainedTitle(event, request.id))
	return o
}

// retainedTitle returns the title of a request that was archived without one.
func (r *Reader) retainedTitle(event *model.Audit, id string) string {
	if env, ok := r.state.Environment(event.Tenant, event.Environment); ok {
		if c, ok := env.Change(id); ok {
			return c.Title
		}
	}
	return NotRecorded
}

// rollbackApprovers returns the approvers of a request that "hoist promotion rollback" applied, and whose event therefore lists none. That
// command is also the approval of its caller.
func (r *Reader) rollbackApprovers(applied *model.Audit, authors []string) (names []string) {
	for _, w := range r.requestOf(applied).events {
		switch action := actionOf(&w.Audit); {
		case w.Seq > applied.Seq:
		case action == "reset-approvals", action == "hold":
			names = nil
		case action == string(fsm.ChangeActionApprove) || w.Seq == applied.Seq:
			names = appendDistinct(names, ActorName(w.Actor))
		}
	}
	return withoutNames(names, authors)
}

// rollbackRequesters returns the other approvers who requested the rollback of a promotion. Before state version 12, the approvals of its
// event are those of the promotion, which do not cover the rollback.
func (r *Reader) rollbackRequesters(rollback *model.Audit, authors []string) (names []string) {
	for _, w := range r.requestOf(rollback).events {
		if w.Verb == verbRequestRollback && w.Seq < rollback.Seq &&
			slices.Contains(splitApprovals(rollback), ActorName(w.Actor)) {
			names = appendDistinct(names, ActorName(w.Actor))
		}
	}
	return withoutNames(names, authors)
}

func withoutNames(names, omitted []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(omitted, name) })
}

// reviewOf returns the present state of the review that a write has opened, or "" if it opened none.
func (r *Reader) reviewOf(event *model.Audit) string {
	opened := r.findRequestEvent(event, func(e *model.Audit) bool { return e.Verb == "review.open" })
	if opened == nil {
		return ""
	}
	var approvers []string
	request := r.requestOf(opened)
	for _, w := range request.events {
		switch fsm.ChangeAction(actionOf(&w.Audit)) {
		case fsm.ChangeActionReject:
			return "rejected by " + ActorName(w.Actor)
		case fsm.ChangeActionApprove:
			approvers = appendDistinct(approvers, ActorName(w.Actor))
		default:
		}
	}
	if approvers == nil {
		return "open"
	}
	state := "approved by " + strings.Join(approvers, ", ")
	if env, ok := r.state.Environment(event.Tenant, event.Environment); ok { // the state keeps every open review
		if c, ok := env.Change(request.id); ok && c.Open() {
			return "open, " + state
		}
	}
	return state
}
