package service

import (
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
)

// changeService implements hoist.v1.ChangeService.
type changeService struct{ *writer }

// asChange wraps cmd in a new or an existing change request if the caller asked for one. A write is normally merged with the request's
// existing content, but a manifest replaces it.
func asChange(state *fsm.State, cmd fsm.Command, req request) (fsm.Command, error) {
	title, id := req.opts.GetChangeTitle(), req.opts.GetChangeId()
	if title == "" && id == "" {
		return cmd, nil
	}
	if b, ok := cmd.(fsm.Batch); ok && len(b.Commands) == 0 && id == "" {
		return cmd, nil // the manifest changes nothing, so there is nothing to review
	}
	env, held, ok := state.Change(req.who.Tenant, id)
	if ok && !req.replaceChange && held.Kind == fsm.ChangeEdit && held.Open() && req.who.May(auth.Right{Verb: fsm.VerbReadConfig}, env.Key()) == nil {
		var err error
		if cmd, err = held.With(env, cmd); err != nil {
			return nil, err
		}
	}
	cmd, err := fsm.Waiting(cmd, title, id)
	if req.changeNotes != nil {
		switch c := cmd.(type) {
		case fsm.OpenChange:
			c.Notes = *req.changeNotes
			return c, nil
		case fsm.EditChange:
			c.Notes = *req.changeNotes
			return c, nil
		}
	}
	return cmd, err
}

// changeRequestID returns the ID of the change request that a write opened or extended, or "".
func (s *writer) changeRequestID(req request, revision uint64) string {
	if id := req.opts.GetChangeId(); id != "" {
		return id
	}
	for _, env := range s.store.State().Environments(req.who.Tenant) {
		if c, ok := env.Opened(revision); ok && c.Kind == fsm.ChangeEdit {
			return c.ID
		}
	}
	return ""
}

// findChange returns a change request or promotion, if the caller may read its environment.
func findChange(state *fsm.State, who auth.Caller, id string) (*fsm.Environment, *fsm.Change, error) {
	env, c, ok := state.Change(who.Tenant, id)
	if !ok {
		return nil, nil, &model.Error{Kind: model.KindNotFound, Op: "get change", Target: id,
			Detail: "tenant " + who.Tenant + " has no such promotion or change request; `hoist promotion list` and `hoist change list` show the ids"}
	}
	return env, c, who.May(auth.Right{Verb: fsm.VerbReadConfig}, env.Key())
}

// findFunc is the type of findChange and findPromotion.
type findFunc func(state *fsm.State, who auth.Caller, id string) (*fsm.Environment, *fsm.Change, error)

// writeChangeAction proposes an action on a change request or promotion. The request has only the ID, so the environment is looked up in
// the state.
func (s *writer) writeChangeAction(ctx context.Context, req request, id string, find findFunc, move func(*fsm.Change) fsm.MoveChange) (*hoistv1.Receipt, error) {
	return s.write(ctx, req, computed(func(state *fsm.State) (fsm.Command, error) {
		env, change, err := find(state, req.who, id)
		if err != nil {
			return nil, err
		}
		c := move(change)
		c.ID, c.Scope = id, model.Scope{Tenant: req.who.Tenant, Environment: env.Key()}
		return c, nil
	}))
}

// changeAfter returns a change request as of the receipt's revision, or its current state if receipt is nil. The change is nil if that
// earlier state is no longer available.
func (s *reader) changeAfter(who auth.Caller, id string, find findFunc, receipt *hoistv1.Receipt) (*fsm.State, *fsm.Environment, *fsm.Change, error) {
	state := s.store.State()
	env, c, err := find(state, who, id)
	if receipt == nil || err != nil {
		if e := apierror.From(err); receipt != nil && e != nil && e.Kind == model.KindNotFound {
			return state, nil, nil, nil
		}
		if c != nil {
			c = state.Asked(env, c)
		}
		return state, env, c, err
	}
	c, whole := c.AsOf(receipt.GetRevision())
	if !whole {
		return state, nil, nil, nil
	}
	return state, env, c, nil
}

// Get implements hoistv1connect.ChangeServiceHandler.
func (s changeService) Get(ctx context.Context, r *hoistv1.GetChangeRequest) (*hoistv1.GetChangeResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	m, err := s.message(who, r.GetId(), nil)
	if m != nil {
		m.Warnings = s.reviewWarnings(ctx, who.Tenant, r.GetId())
	}
	return &hoistv1.GetChangeResponse{Change: m, Position: s.position(s.store.State())}, err
}

// message returns a change request with its items, as of the receipt's revision.
func (s changeService) message(who auth.Caller, id string, receipt *hoistv1.Receipt) (*hoistv1.Change, error) {
	state, env, c, err := s.changeAfter(who, id, findChange, receipt)
	if err != nil || c == nil {
		return nil, err
	}
	m := encodeChange(state, env, c, who, receipt, true)
	m.Items = changedItems(state, env, c)
	return m, nil
}

// List implements hoistv1connect.ChangeServiceHandler.
func (s changeService) List(ctx context.Context, r *hoistv1.ListChangesRequest) (*hoistv1.ListChangesResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	if err := checkOneOf("status", r.GetStatus(), changeStates...); err != nil {
		return nil, err
	}
	state := s.store.State()
	if r.GetEnvironment() != "" {
		if _, err := findReadableEnvironment(state, who, r.GetEnvironment()); err != nil {
			return nil, err
		}
	}
	out := &hoistv1.ListChangesResponse{Position: s.position(state)}
	for _, found := range listChanges(state, who) {
		c := found.change
		if c.Kind == fsm.ChangePromotion || r.GetEnvironment() != "" && found.env.Key() != r.GetEnvironment() ||
			r.GetStatus() != "" && !strings.EqualFold(string(c.Status), r.GetStatus()) || r.GetOpen() && !c.Open() {
			continue
		}
		out.Changes = append(out.Changes, encodeChange(state, found.env, c, who, nil, false))
	}
	return out, nil
}

// Move implements hoistv1connect.ChangeServiceHandler.
func (s changeService) Move(ctx context.Context, r *hoistv1.MoveChangeRequest) (*hoistv1.MoveChangeResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.writeMove(ctx, req, r)
	if err != nil {
		return nil, err
	}
	m, err := s.message(req.who, r.GetId(), receipt)
	return &hoistv1.MoveChangeResponse{Change: m, Receipt: receipt}, err
}

// writeMove proposes the command for the action of r.
func (s changeService) writeMove(ctx context.Context, req request, r *hoistv1.MoveChangeRequest) (*hoistv1.Receipt, error) {
	if fsm.ChangeMove(r.GetMove()) == fsm.ChangeMoveRequestReview {
		return s.write(ctx, req, computed(func(state *fsm.State) (fsm.Command, error) {
			env, _, err := findChange(state, req.who, r.GetId())
			if err != nil {
				return nil, err
			}
			scope := model.Scope{Tenant: req.who.Tenant, Environment: env.Key()}
			return fsm.RequestReview{Scope: scope, ID: r.GetId(), Reviewers: r.GetReviewers(), Comment: r.GetComment()}, nil
		}))
	}
	if len(r.GetReviewers()) > 0 {
		return nil, rest.Malformed("reviewers", "only the action request-review takes reviewers")
	}
	return s.writeChangeAction(ctx, req, r.GetId(), findChange, func(*fsm.Change) fsm.MoveChange {
		return fsm.MoveChange{Move: fsm.ChangeMove(r.GetMove()), Comment: r.GetComment(), Hash: r.GetDiffHash(),
			At: unixMillis(r.GetScheduledAt()), Zone: r.GetTimezone()}
	})
}

func unixMillis(t *timestamppb.Timestamp) int64 {
	if t == nil {
		return 0
	}
	return t.AsTime().UnixMilli()
}

// scopedChange is a change request or promotion with its environment.
type scopedChange struct {
	env    *fsm.Environment
	change *fsm.Change
}

// listChanges returns the change requests and promotions of all environments that the caller's token covers, newest first.
func listChanges(state *fsm.State, who auth.Caller) []scopedChange {
	var out []scopedChange
	for _, env := range who.Environments(state) {
		for _, c := range env.Changes() {
			out = append(out, scopedChange{env, state.Asked(env, c)})
		}
	}
	sortNewest(out)
	return out
}

// changedItems returns the diff of a promotion or change request. The commands of a change request are compared with its base revision.
func changedItems(state *fsm.State, env *fsm.Environment, c *fsm.Change) []*hoistv1.ChangedItem {
	var out []*hoistv1.ChangedItem
	for _, item := range state.Items(env, c) {
		out = append(out, changedItem(item))
	}
	for _, command := range c.Commands() {
		out = append(out, describeProposal(env, c, command))
	}
	return out
}

func changedItem(item fsm.ChangeItem) *hoistv1.ChangedItem {
	m := &hoistv1.ChangedItem{Kind: string(item.Kind), Key: item.Key, Change: string(item.Change), Before: item.Before, After: item.After}
	object := model.ObjectFlag
	if item.Kind == fsm.ItemSegment {
		object = model.ObjectSegment
	}
	if item.Change != fsm.ChangeRemoved {
		m.Lines = describeRecordDiff(object, item.Key, item.Before, item.After)
	}
	return m
}

// describeRecordDiff returns one readable line per difference between two records of an item.
func describeRecordDiff(object model.ObjectKind, key string, before, after []byte) []string {
	return contentLines(object, key, contentOf(object, before), contentOf(object, after))
}

func contentLines(object model.ObjectKind, key string, before, after fsm.Content) []string {
	var lines []string
	for _, line := range manifest.Describe(before, after, false) {
		lines = append(lines, strings.TrimPrefix(line, string(object)+" "+key+": "))
	}
	return lines
}

func contentOf(object model.ObjectKind, record []byte) (out fsm.Content) {
	if record == nil {
		return out
	}
	if object == model.ObjectSegment {
		if s, err := evaluator.SegmentOf(record); err == nil { // stored records always decode
			out.Segments = []*evaluator.Segment{s}
		}
	} else if f, err := evaluator.FlagOf(record); err == nil {
		out.Flags = []*evaluator.Flag{f}
	}
	return out
}

// describeProposal describes one command of a change request, relative to the request's base revision.
func describeProposal(env *fsm.Environment, c *fsm.Change, command fsm.Command) *hoistv1.ChangedItem {
	d := fsm.DiffCommand(env, command, c.Base)
	m := &hoistv1.ChangedItem{Kind: string(d.Object), Key: d.Key, Change: string(fsm.ChangeModified), Before: d.Before, Lines: diffLines(&d)}
	for _, f := range d.After.Flags {
		m.After = f.Canonical()
		if command.Verb() == (fsm.PutFlag{}).Verb() && f.Kind == evaluator.KindConfig {
			m.Kind = string(fsm.ItemConfig)
		}
	}
	for _, s := range d.After.Segments {
		m.After = s.Canonical()
	}
	for _, s := range d.After.Schedules {
		m.After = s.Record()
	}
	switch {
	case d.Action == "delete":
		m.Change = string(fsm.ChangeRemoved)
	case d.Action == "create", m.Before == nil && m.After != nil:
		m.Change = string(fsm.ChangeAdded)
	}
	addPlan(m, env, c, command)
	return m
}
