// Package nodetest provides a single-server log for tests. Unlike apitest, it does not import package transport, so a package with internal
// tests can use it without compiling the whole API again.
package nodetest

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
)

// WriteDefinitions writes the definitions in one atomic batch, staged in parts if it is large.
func (n *Node) WriteDefinitions(t *testing.T, flags, segments []json.RawMessage) {
	t.Helper()
	batch := fsm.Batch{Scope: DevScope}
	for _, data := range segments {
		s, err := evaluator.DecodeSegment(data)
		require.NoError(t, err)
		batch.Commands = append(batch.Commands, fsm.PutSegment{Scope: DevScope, Segment: s})
	}
	for _, data := range flags {
		f, err := evaluator.DecodeFlag(data)
		require.NoError(t, err)
		batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: DevScope, Flag: f})
	}
	parts, err := fsm.Split(batch, "load")
	require.NoError(t, err)
	for _, p := range parts {
		n.Write(t, p)
	}
}

// StartButtonExperimentOnCheckout creates a flag with a running experiment that assigns 99.999 % of users to "on".
func (n *Node) StartButtonExperimentOnCheckout(t testing.TB) {
	n.PutFlagJSON(
		t,
		`{"key":"checkout","type":"boolean","enabled":true,"clientVisible":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
	)
	n.Write(t, fsm.PutMetric{
		Scope:  DevScope,
		Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000},
	})
	n.Write(t, fsm.PutExperiment{Scope: DevScope, Plan: &model.ExperimentPlan{Key: "button", Flag: "checkout", Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "off", Weight: 1}, {Variant: "on", Weight: 99_999}}}})
	n.Write(t, fsm.TransitionExperiment{Scope: DevScope, Key: "button", Action: model.ExperimentStart})
}

const (
	Epoch     = "6f1c2d3e-0000-4000-8000-000000000001"
	ClusterID = "c1c1c1c1-0000-4000-8000-000000000002"
)

// Node is a single-server log that applies each proposal immediately.
type Node struct {
	Mu         sync.Mutex
	Store      *fsm.Store
	Index      uint64
	ProposeErr error // if set, Propose returns this error
	Proposals  []fsm.Proposal
	DataAge    time.Duration
	NoLeader   bool // ReadIndex fails
}

// NewNode returns the node of a new cluster.
func NewNode(t testing.TB) *Node { return NewNodeWithEpoch(t, Epoch) }

// NewNodeWithEpoch returns a node with the given epoch. All founding entries share revision 1, so a test's first write is always revision
// 2.
func NewNodeWithEpoch(t testing.TB, epoch string) *Node {
	t.Helper()
	n := &Node{Store: fsm.NewStore()}
	for _, c := range fsm.BootstrapCommands("s1", ClusterID, epoch) {
		n.Index = 0
		n.ProposeAsSystem(t, c)
	}
	return n
}

// ProposeAsSystem proposes a command as the system actor.
func (n *Node) ProposeAsSystem(t testing.TB, c fsm.Command) {
	t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(t, err)
	_, err = n.Propose(context.Background(), &fsm.Proposal{Actor: model.Actor{Kind: "system"}, Command: command})
	require.NoError(t, err)
}

func (n *Node) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.ProposeErr != nil {
		return fsm.Receipt{}, n.ProposeErr
	}
	n.Proposals = append(n.Proposals, *p)
	stamped := *p
	stamped.At = time.Now().UnixMilli()
	var out fsm.Outcome
	err := changecheck.Submit(ctx, n.Store.State, &stamped, func(validated *fsm.Proposal) error {
		n.Index++
		out = n.Store.Apply([]fsm.Entry{{Index: n.Index, Term: 1, Data: validated.Encode()}})[0]
		return out.Err
	})
	return out.Receipt, err
}

func (n *Node) ReadIndex(context.Context) (uint64, error) {
	if n.NoLeader {
		return 0, &model.Error{Kind: model.KindNoQuorum}
	}
	return n.Store.State().Index(), nil
}

func (n *Node) Age() time.Duration {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.DataAge
}

// SetAge sets the age that the node reports. It is safe for concurrent use.
func (n *Node) SetAge(age time.Duration) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.DataAge = age
}

// SkipToRevision appends empty entries, so that the next write gets this revision.
func (n *Node) SkipToRevision(revision uint64) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	for n.Index+1 < revision {
		n.Index++
		n.Store.Apply([]fsm.Entry{{Index: n.Index, Term: 1}})
	}
}

var requests struct {
	sync.Mutex
	n int
}

// Write proposes a command with a new request ID.
func (n *Node) Write(t testing.TB, c fsm.Command) fsm.Receipt {
	t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(t, err)
	requests.Lock()
	requests.n++
	id := "test-" + string(evaluator.Number(float64(requests.n)).AppendJSON(nil))
	requests.Unlock()
	receipt, err := n.Propose(context.Background(), &fsm.Proposal{
		RequestID: id,
		Actor:     model.Actor{Kind: "user", ID: "ann"},
		Command:   command,
	})
	require.NoError(t, err)
	return receipt
}

// DevScope is the environment that the fixture writes to.
var DevScope = model.Scope{Tenant: "default", Environment: "dev"}

// PutFlagJSON writes a flag given as JSON into dev.
func (n *Node) PutFlagJSON(t testing.TB, flag string) fsm.Receipt {
	t.Helper()
	f, err := evaluator.DecodeFlag([]byte(flag))
	require.NoError(t, err)
	return n.PutFlag(t, f)
}

func (n *Node) PutFlag(t testing.TB, f *evaluator.Flag) fsm.Receipt {
	t.Helper()
	return n.Write(t, fsm.PutFlag{Scope: DevScope, Flag: f})
}

// RestartedCopy returns a node that is rebuilt from this node's stored state.
func (n *Node) RestartedCopy(t *testing.T) *Node {
	t.Helper()
	var kept bytes.Buffer
	require.NoError(t, n.Store.State().Save(&kept))
	again := &Node{Store: fsm.NewStore(), Index: n.Index}
	require.NoError(t, again.Store.Load(&kept))
	return again
}

// NewNodeAtNewestVersion returns a node at the newest state version.
func NewNodeAtNewestVersion(t *testing.T) *Node {
	t.Helper()
	n := NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	return n
}

// BoolFlagServing returns the JSON of a boolean flag that serves variant.
func BoolFlagServing(key, variant string) string {
	return `{"key":"` + key +
		`","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"` +
		variant + `"}}`
}

// Flag returns the definition of a flag in dev.
func (n *Node) Flag(t testing.TB, key string) *evaluator.Flag {
	t.Helper()
	env, ok := n.Store.State().Environment("default", "dev")
	require.True(t, ok)
	record, ok := env.Flag(key)
	require.True(t, ok)
	return record.Flag()
}
