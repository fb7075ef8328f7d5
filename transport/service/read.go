package service

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// reader is what services read through. Each method of a service takes the state once and answers from it alone, so that an answer
// never mixes two revisions.
type reader struct {
	store *fsm.Store
	from  source.Source
	auth  *auth.Authenticator
}

// callerFrom tells who makes a Connect call.
func (s *reader) callerFrom(ctx context.Context) (auth.Caller, error) { return s.auth.CallerFrom(ctx) }

// await makes this node as current as the caller asked for, or says how far it is.
func (s *reader) await(ctx context.Context, opts *hoistv1.ReadOptions) error {
	return source.Await(ctx, s.from, fsm.Scope{}, opts)
}

// position says where an answer was read from. Take it from the state that answered, not from a later one.
func (s *reader) position(state *fsm.State) *hoistv1.Position {
	return &hoistv1.Position{Epoch: state.Epoch(), Revision: state.Index(), AgeMs: s.from.Age(fsm.Scope{}).Milliseconds()}
}

// readable finds an environment that a request names beside the one it was let in for. The right is asked first: whether
// there is such an environment is nobody else's business.
func readable(state *fsm.State, who auth.Caller, key string) (*fsm.Environment, error) {
	if err := who.May(auth.Right{Verb: fsm.VerbReadConfig}, key); err != nil {
		return nil, err
	}
	return source.FindEnvironment(state, who.Scope(key))
}

// open finds the environment of a read, in a state as current as the caller asked for. It asks for no right: that was done for the same
// environment before the call came here, by the table in auth/rights.go.
func (s *reader) open(ctx context.Context, name string, opts *hoistv1.ReadOptions) (*fsm.State, *fsm.Environment, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := s.await(ctx, opts); err != nil {
		return nil, nil, err
	}
	state := s.store.State()
	env, err := source.FindEnvironment(state, who.Scope(name))
	return state, env, err
}

// items is what the services of flags, segments and the audit log have in common: they write, and they read what was there before.
type items struct {
	*writer
	*changeLog
}

// history answers both History methods: flags and segments keep the same versions.
func (s items) history(ctx context.Context, object fsm.ObjectKind, r *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
	state, env, err := s.open(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	limit := defaultVersions
	if r.GetLimit() != 0 {
		if limit, err = rest.PageSize("limit", r.GetLimit()); err != nil {
			return nil, err
		}
	}
	versions, err := s.versionPage(ctx, env, object, r.GetKey(), r.GetBefore(), limit, false)
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 && r.GetBefore() == 0 {
		return nil, missing("read history", r.GetKey(), env)
	}
	out := &hoistv1.HistoryResponse{Position: s.position(state)}
	for _, v := range versions {
		out.Versions = append(out.Versions, wire.EncodeVersion(v))
	}
	return out, nil
}

// oneOf refuses an unknown filter value. A typing error would otherwise look like an empty list.
func oneOf(field, word string, known ...string) error {
	if word == "" || slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, word) }) {
		return nil
	}
	return rest.Malformed(field, fmt.Sprintf("%q is none of %s", word, strings.Join(known, ", ")))
}

// The states that lists are asked for.
var (
	promotionStates = statesOf(fsm.ChangeDraft, fsm.ChangeInvalid, fsm.ChangeValidated, fsm.ChangeApproved, fsm.ChangeScheduled, fsm.ChangeCompleted, fsm.ChangeFailed,
		fsm.ChangeRejected, fsm.ChangeCancelled, fsm.ChangeRolledBack)
	changeStates = statesOf(fsm.ChangePending, fsm.ChangeRequested, fsm.ChangeApproved, fsm.ChangeScheduled, fsm.ChangeApplied, fsm.ChangeFailed,
		fsm.ChangeRejected, fsm.ChangeCancelled)
)

func statesOf(all ...fsm.ChangeStatus) (words []string) {
	for _, s := range all {
		words = append(words, string(s))
	}
	return words
}

// pageToken names the last key of a page. It holds across changes: the next page starts at the first key after it.
func pageToken(lastKey string) string { return base64.RawURLEncoding.EncodeToString([]byte(lastKey)) }

// after returns where the page that follows token starts, in n items sorted by key. A token that cannot be read is the
// start of everything rather than an error: callers only send back what they were given.
func after(n int, token string, key func(int) string) int {
	last, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(last) == 0 {
		return 0
	}
	return sort.Search(n, func(i int) bool { return key(i) > string(last) })
}
