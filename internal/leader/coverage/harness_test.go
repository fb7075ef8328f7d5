package coverage_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/leader/coverage"
)

var (
	dev    = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	today  = time.Date(2030, time.January, 15, 12, 0, 0, 0, time.UTC)
	friday = time.Date(2030, time.January, 18, 9, 0, 0, 0, time.UTC)
	monday = time.Date(2030, time.January, 21, 9, 0, 0, 0, time.UTC)

	author   = model.Actor{Kind: "user", ID: "author"}
	approver = model.Actor{Kind: "user", ID: "approver"}
	system   = model.Actor{Kind: model.ActorSystem}
)

// node is a state machine behind the leader's step. Requests in dev need one approval, and direct writes are allowed.
type node struct {
	t     testing.TB
	store *fsm.Store
	now   time.Time
}

func newNode(t testing.TB) *node {
	n := &node{t: t, store: fsm.NewStore(), now: today}
	for _, c := range fsm.BootstrapCommands("a", "0192f000-0000-7000-8000-000000000002", "0192f000-0000-7000-8000-000000000001") {
		if _, ok := c.(fsm.RaiseVersion); ok {
			c = fsm.RaiseVersion{Version: fsm.StateVersion}
		}
		require.NoError(t, n.propose(system, c))
	}
	n.write(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	return n
}

func (n *node) proposal(actor model.Actor, c fsm.Command) *fsm.Proposal {
	p := &fsm.Proposal{Actor: actor, At: n.now.UnixMilli()}
	if actor != system {
		p.RequestID = fmt.Sprint("request-", n.store.State().Index())
	}
	var err error
	p.Command, err = fsm.EncodeCommand(changecheck.WithShownEffect(n.t.Context(), n.store.State(), *p, c, n.now))
	require.NoError(n.t, err)
	return p
}

func (n *node) commit(p *fsm.Proposal) error {
	return n.store.Apply([]fsm.Entry{{Index: n.store.State().Index() + 1, Term: 1, Data: p.Encode()}})[0].Err
}

func (n *node) propose(actor model.Actor, c fsm.Command) error {
	return changecheck.Submit(n.t.Context(), n.store.State, n.proposal(actor, c), n.commit)
}

func (n *node) write(commands ...fsm.Command) {
	n.t.Helper()
	for _, c := range commands {
		require.NoError(n.t, n.propose(author, c))
	}
	if hold := n.store.State().EvaluateStops(n.env()); len(hold.Verdicts) > 0 { // these tests concern approvals apart from holds
		for i := range hold.Verdicts {
			hold.Verdicts[i].Holds = nil
		}
		require.NoError(n.t, n.propose(system, hold))
	}
}

func (n *node) env() *fsm.Environment {
	env, _ := n.store.State().Environment(dev.Tenant, dev.Environment)
	return env
}

func (n *node) request(id string) *fsm.Change {
	c, _ := n.env().Change(id)
	return c
}

func (n *node) effect(id string) *coverage.Effect {
	return coverage.Of(n.store.State(), n.env(), n.request(id), n.now)
}

// open opens a request, with a start time unless that is zero, and returns its ID.
func (n *node) open(start time.Time, commands ...fsm.Command) string {
	n.t.Helper()
	open := fsm.OpenChange{Scope: dev, Title: "request", Commands: commands}
	if !start.IsZero() {
		open.StartAt = start.UnixMilli()
	}
	n.write(open)
	c, _ := n.env().Opened(n.store.State().Index())
	return c.ID
}

func action(id string, move fsm.ChangeAction) fsm.TransitionChange {
	return fsm.TransitionChange{Scope: dev, ID: id, Action: move}
}

func (n *node) approveAs(actor model.Actor, id, hash string) error {
	approve := action(id, fsm.ChangeActionApprove)
	approve.Hash = hash
	return n.propose(actor, approve)
}

// approved is open, followed by an approval of what a read returns.
func (n *node) approved(start time.Time, commands ...fsm.Command) string {
	n.t.Helper()
	id := n.open(start, commands...)
	require.NoError(n.t, n.approveAs(approver, id, n.effect(id).ReviewHash()))
	return id
}

func (n *node) schedule(id string, at time.Time) {
	n.t.Helper()
	schedule := action(id, fsm.ChangeActionSchedule)
	schedule.At = at.UnixMilli()
	n.write(schedule)
}

// run applies a request, at its time if it is scheduled.
func (n *node) run(id string) error {
	if c := n.request(id); c.Status == fsm.ChangeScheduled {
		n.now = time.UnixMilli(c.NotBefore)
		if due, ok := n.env().NextSchedule(); ok && due.At.Before(n.now) {
			require.NoError(n.t, n.propose(system, due.Command(dev)))
		}
		return n.propose(system, action(id, fsm.ChangeActionDue))
	}
	return n.propose(author, action(id, fsm.ChangeActionApply))
}

// flag puts a boolean flag. Its default is a variant or a serve, and the other fields are JSON.
func flag(key string, enabled bool, fallback string, rules ...string) fsm.PutFlag {
	list := ""
	for i, r := range rules {
		if list += r; i < len(rules)-1 {
			list += ","
		}
	}
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"type":"boolean","enabled":%t,"off":"off","default":%s,"rules":[%s],`+
		`"variants":[{"key":"on","value":true},{"key":"off","value":false}]}`, key, enabled, serve(fallback), list))
	if err != nil {
		panic(err)
	}
	return fsm.PutFlag{Scope: dev, Flag: f}
}

// serve returns the JSON for a variant, or for a percentage of on such as "25".
func serve(text string) string {
	var percent int
	if _, err := fmt.Sscan(text, &percent); err != nil {
		return fmt.Sprintf(`{"variant":%q}`, text)
	}
	return fmt.Sprintf(`{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`,
		1000*percent, 1000*(100-percent))
}

func rule(id, then, clauses string) string {
	return fmt.Sprintf(`{"id":%q,"if":[%s],"then":%s}`, id, clauses, serve(then))
}

func in(attribute string, values ...string) string {
	return fmt.Sprintf(`{"attribute":%q,"operator":"in","values":%s}`, attribute, model.MustEncode(values))
}

func inSegment(key string) string { return fmt.Sprintf(`{"operator":"segment","values":[%q]}`, key) }

func segment(key string, include ...string) fsm.PutSegment {
	return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: key, Include: include}}
}

func requiring(prerequisite string, put fsm.PutFlag) fsm.PutFlag {
	put.Flag.Prerequisites = []evaluator.Prerequisite{{Flag: prerequisite, Variants: []string{"on"}}}
	return put
}

func setEnabled(key string, enabled bool) fsm.Command {
	return fsm.SetEnabled{Scope: dev, Key: key, Enabled: enabled}
}

func switchAt(key string, action model.Action, at time.Time) fsm.Command {
	return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: key, Action: action, Start: model.Instant(at.UnixMilli())}}
}

// customers returns the keys c0, c1 and so on, followed by more.
func customers(count int, more ...string) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint("c", i))
	}
	return append(keys, more...)
}

// copyOfStore returns a store that is loaded from a snapshot.
func (n *node) copyOfStore() *fsm.Store {
	var saved bytes.Buffer
	require.NoError(n.t, n.store.State().Save(&saved))
	store := fsm.NewStore()
	require.NoError(n.t, store.Load(&saved))
	return store
}
