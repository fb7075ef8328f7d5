package effect

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var (
	dev   = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	today = time.Date(2030, time.January, 15, 12, 0, 0, 0, time.UTC)
)

// node applies commands to a state machine.
type node struct {
	t     testing.TB
	store *fsm.Store
	now   time.Time
}

func newNode(t testing.TB) *node { return newNodeAtVersion(t, fsm.StateVersion) }

func newNodeAtVersion(t testing.TB, version int) *node {
	n := &node{t: t, store: fsm.NewStore(), now: today}
	for _, c := range fsm.BootstrapCommands("a", "0192f000-0000-7000-8000-000000000002", "0192f000-0000-7000-8000-000000000001") {
		if _, ok := c.(fsm.RaiseVersion); ok {
			c = fsm.RaiseVersion{Version: version}
		}
		require.NoError(t, n.applyAs(model.Actor{Kind: model.ActorSystem}, c))
	}
	return n
}

// holdPlans stores the verdicts on the possible stops of earlier writes, as the controller does.
func (n *node) holdPlans() {
	for _, env := range n.store.State().Moving() {
		if env.HasPendingStops() {
			require.NoError(n.t, n.applyAs(model.Actor{Kind: model.ActorSystem}, n.store.State().EvaluateStops(env)))
		}
	}
}

func (n *node) applyAs(actor model.Actor, c fsm.Command) error {
	if _, isVerdict := c.(fsm.HoldPlans); !isVerdict {
		n.holdPlans()
	}
	command, err := fsm.EncodeCommand(c)
	require.NoError(n.t, err)
	index := n.store.State().Index() + 1
	p := &fsm.Proposal{Actor: actor, Command: command, At: n.now.UnixMilli()}
	if action, ok := c.(fsm.TransitionChange); ok { // as the leader does
		if env, request, found := n.store.State().Change(action.Tenant, action.ID); found {
			p.Verdict = n.store.State().MergeVerdict(env, request, action)
		}
	}
	if actor.Kind == model.ActorSystem {
		p.ControllerTerm = min(index-1, 1)
	} else {
		p.RequestID = fmt.Sprint("request-", index)
	}
	return n.store.Apply([]fsm.Entry{{Index: index, Term: 1, Data: p.Encode()}})[0].Err
}

func (n *node) apply(c fsm.Command) error {
	return n.applyAs(model.Actor{Kind: "user", ID: "editor"}, c)
}

func (n *node) mustApply(commands ...fsm.Command) {
	n.t.Helper()
	for _, c := range commands {
		require.NoError(n.t, n.apply(c))
	}
}

func (n *node) devEnv() *fsm.Environment {
	env, _ := n.store.State().Environment(dev.Tenant, dev.Environment)
	return env
}

// applyAndDescribe applies a command and returns its effect.
func (n *node) applyAndDescribe(c fsm.Command) *Effect {
	n.t.Helper()
	n.mustApply(c)
	return n.describeLastWrite()
}

func (n *node) describeLastWrite() *Effect {
	return Describe(n.store.State(), n.devEnv().EffectAt(n.store.State().Index()), Options{Now: today})
}

// putBooleanCommand puts a boolean flag with the variants on and off, and the given JSON fields.
func putBooleanCommand(key, fields string) fsm.Command {
	return putFlagCommand(`{"key":"` + key +
		`","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",` + fields + `}`)
}

func putFlagCommand(definition string) fsm.Command {
	f, err := evaluator.DecodeFlag([]byte(definition))
	if err != nil {
		panic(err)
	}
	return fsm.PutFlag{Scope: dev, Flag: f}
}

func putSegmentCommand(definition string) fsm.Command {
	s, err := evaluator.DecodeSegment([]byte(definition))
	if err != nil {
		panic(err)
	}
	return fsm.PutSegment{Scope: dev, Segment: s}
}
