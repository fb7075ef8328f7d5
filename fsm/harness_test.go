package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	epoch       = "0192f000-0000-7000-8000-000000000001"
	clusterID   = "0192f000-0000-7000-8000-000000000002"
	startMillis = int64(1_795_000_000_000) // leader time of the first entry
)

var dev = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}

// node is a store that applies entries one at a time and keeps its log.
type node struct {
	t            testing.TB
	store        *fsm.Store
	log          []fsm.Entry
	now          int64
	term         uint64
	requestCount int

	defersHolds  bool // the test calls holdPlans itself
	holdsNothing bool // the verdicts let every plan run, so that a test reaches the safeguards behind them
}

// newNode returns an initialized node at the newest state version.
func newNode(t testing.TB) *node {
	return bootstrapNode(t, fsm.BootstrapCommands("a", clusterID, epoch))
}

// nodeAtOldestVersion returns a node at the oldest state version, like a cluster before an upgrade.
func nodeAtOldestVersion(t testing.TB) *node {
	return bootstrapNode(t, fsm.BootstrapCommands("a", clusterID, epoch)[:1])
}

func bootstrapNode(t testing.TB, by []fsm.Command) *node {
	n := &node{t: t, store: fsm.NewStore(), now: startMillis, term: 1}
	for _, c := range by {
		require.NoError(t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)}).Err)
	}
	return n
}

func (n *node) raiseStateVersion(version int) {
	n.t.Helper()
	require.NoError(n.t,
		n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.RaiseVersion{Version: version})}).Err)
}

func (n *node) encode(c fsm.Command) []byte {
	b, err := fsm.EncodeCommand(c)
	require.NoError(n.t, err)
	return b
}

// proposalFromAnn returns what the API would send: a user, a new request ID and the next millisecond.
func (n *node) proposalFromAnn(c fsm.Command) *fsm.Proposal {
	n.requestCount++
	return &fsm.Proposal{
		RequestID: fmt.Sprintf("request-%d", n.requestCount), Actor: model.Actor{Kind: "user", ID: "ann"}, Command: n.encode(c),
	}
}

func (n *node) apply(p *fsm.Proposal) fsm.Outcome {
	n.now++
	p.At = n.now
	if action, ok := fsm.DecodeChangeAction(p.Command); ok && p.Verdict == nil { // the leader's step
		if e, c, ok := n.store.State().Change(action.Tenant, action.ID); ok {
			p.Verdict = n.store.State().MergeVerdict(e, c, action)
		}
	} else if p.Verdict == nil {
		p.Verdict = n.store.State().ScheduleVerdict(p.Command)
	}
	e := fsm.Entry{Index: n.store.State().Index() + 1, Term: n.term, Data: p.Encode()}
	n.log = append(n.log, e)
	out := n.store.Apply([]fsm.Entry{e})[0]
	if !n.defersHolds {
		n.holdPlans()
	}
	return out
}

// holdPlans stores the verdicts on all possible stops, as the controller does after a write.
func (n *node) holdPlans() {
	for _, e := range n.store.State().Moving() {
		if e.HasPendingStops() {
			hold := n.store.State().EvaluateStops(e)
			for i := range hold.Verdicts {
				if n.holdsNothing {
					hold.Verdicts[i].Holds = nil
				}
			}
			p := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, At: n.now, Command: n.encode(hold)}
			entry := fsm.Entry{Index: n.store.State().Index() + 1, Term: n.term, Data: p.Encode()}
			n.log = append(n.log, entry)
			require.NoError(n.t, n.store.Apply([]fsm.Entry{entry})[0].Err)
		}
	}
}

func (n *node) mustApply(c fsm.Command) fsm.Receipt {
	n.t.Helper()
	out := n.apply(n.proposalFromAnn(c))
	require.NoError(n.t, out.Err)
	return out.Receipt
}

// requireRejected applies a command that must fail, and asserts that the domain hash is unchanged.
func (n *node) requireRejected(kind model.Kind, c fsm.Command) *model.Error {
	n.t.Helper()
	return n.requireProposalRejected(kind, n.proposalFromAnn(c))
}

func (n *node) requireProposalRejected(kind model.Kind, p *fsm.Proposal) *model.Error {
	n.t.Helper()
	before := n.store.State()
	out := n.apply(p)
	var e *model.Error
	require.ErrorAs(n.t, out.Err, &e)
	require.Equal(n.t, kind, e.Kind, e.Error())
	require.NotEmpty(n.t, e.Detail)
	after := n.store.State()
	require.Equal(n.t, before.DomainHash(), after.DomainHash(), "a rejected write changes nothing")
	seq, _ := before.AuditHead()
	now, _ := after.AuditHead()
	require.Equal(n.t, seq, now, "a rejected write has no audit event")
	return e
}

func (n *node) devEnv() *fsm.Environment {
	e, ok := n.store.State().Environment(dev.Tenant, dev.Environment)
	require.True(n.t, ok)
	return e
}

func (n *node) evaluateForUser1(key string, attributes ...evaluator.Attribute) evaluator.Result {
	live, ok := n.store.Live(dev.Tenant, dev.Environment)
	require.True(n.t, ok)
	return live.Snapshot().Evaluate(key, &evaluator.Context{TargetingKey: "user-1", Attributes: attributes})
}

func (n *node) saveSnapshot() []byte {
	var b bytes.Buffer
	require.NoError(n.t, n.store.State().Save(&b))
	if summary, err := fsm.SummarizeSnapshot(bytes.NewReader(b.Bytes()), n.index(), unlimitedMemory); err == nil {
		require.Equal(n.t, n.store.State().Size(), summary.Size, "a restart would change the size")
	}
	return b.Bytes()
}

func (n *node) putFlags(definitions ...string) {
	n.t.Helper()
	for _, d := range definitions {
		n.mustApply(putFlagCommand(n.t, d))
	}
}

func putFlagCommand(t testing.TB, definition string) fsm.Command {
	t.Helper()
	return fsm.PutFlag{Scope: dev, Flag: decodeFlag(t, definition)}
}

func decodeFlag(t testing.TB, definition string) *evaluator.Flag {
	t.Helper()
	f, err := evaluator.DecodeFlag([]byte(definition))
	require.NoError(t, err)
	return f
}

func putSegmentCommand(t testing.TB, definition string) fsm.Command {
	t.Helper()
	s, err := evaluator.DecodeSegment([]byte(definition))
	require.NoError(t, err)
	return fsm.PutSegment{Scope: dev, Segment: s}
}

// flagServingOn returns the JSON of an enabled flag that serves on. more adds fields, and starts with a comma.
func flagServingOn(key, more string) string {
	return fmt.Sprintf(`{"key":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"on"}%s}`, key, more)
}

func flagWithPrerequisites(key string, flags ...string) string {
	more := ""
	for _, f := range flags {
		if more != "" {
			more += ","
		}
		more += fmt.Sprintf(`{"flag":%q,"variants":["on"]}`, f)
	}
	return flagServingOn(key, `,"prerequisites":[`+more+`]`)
}
