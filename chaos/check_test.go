package chaos_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const nanosPerSecond = int64(time.Second)

// historyFixture is a small valid history with its log, which tests then corrupt.
type historyFixture struct {
	t       *testing.T
	history *chaos.History
	dump    chaos.Dump
	store   *fsm.Store
	now     int64
}

// The revisions of the fixture's two initial writes.
var (
	firstPutRevision  = uint64(len(fsm.BootstrapCommands("", "", ""))) + 1
	secondPutRevision = firstPutRevision + 1
)

func historyWithTwoPutsOfKeyA(t *testing.T) *historyFixture {
	x := &historyFixture{t: t, history: chaos.NewHistory(time.Now()), store: fsm.NewStore()}
	for _, c := range fsm.BootstrapCommands("s1", "c", "e") {
		x.applySystemCommand(1, c)
	}
	x.recordPut("a", "one")
	x.recordPut("a", "two")
	return x
}

// applyProposal appends an entry and applies it.
func (f *historyFixture) applyProposal(term uint64, p *fsm.Proposal) fsm.Outcome {
	f.now += nanosPerSecond
	p.At = f.now / 1e6
	e := fsm.Entry{Index: uint64(len(f.dump.Entries) + 1), Term: term, Data: p.Encode()}
	f.dump.Entries = append(f.dump.Entries, chaos.Entry{Entry: e, Applied: f.now})
	return f.store.Apply([]fsm.Entry{e})[0]
}

func (f *historyFixture) applySystemCommand(term uint64, c fsm.Command) {
	command, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	require.NoError(f.t,
		f.applyProposal(term, &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "cluster"}, Command: command}).Err)
}

// recordPut applies a write and records its acknowledgement.
func (f *historyFixture) recordPut(key, value string) chaos.Op {
	in := chaos.Input{Kind: chaos.Put, Environment: chaos.Registers, Key: key, Value: value}
	command, err := chaos.Encoded(in)
	require.NoError(f.t, err)
	request := fmt.Sprint("r", len(f.dump.Entries))
	call := f.now
	o := f.applyProposal(1, &fsm.Proposal{RequestID: request, Actor: model.Actor{Kind: "user", ID: "chaos"}, Command: command})
	require.NoError(f.t, o.Err)
	op := chaos.Op{
		Client: 1, Request: request, Node: "n1", Call: call, Return: f.now, Input: in,
		Outcome: chaos.OK, Epoch: "e", Revision: o.Receipt.Revision,
		Result: chaos.Result{Object: o.Receipt.Object, Changed: true},
	}
	f.history.Add(op)
	return op
}

// recordReadOfKeyA records the result of a read.
func (f *historyFixture) recordReadOfKeyA(kind chaos.Kind, revision, object uint64, value string) {
	f.now += nanosPerSecond
	f.history.Add(chaos.Op{
		Client: 2, Node: "n1", Call: f.now - nanosPerSecond/2, Return: f.now, Outcome: chaos.OK, Epoch: "e", Revision: revision,
		Input:  chaos.Input{Kind: kind, Environment: chaos.Registers, Key: "a"},
		Result: chaos.Result{Found: true, Object: object, Value: value},
	})
}

func (f *historyFixture) violatedInvariants() (numbers []int) {
	for _, v := range chaos.Check(chaos.Evidence{History: f.history, Dump: f.dump}) {
		if !slices.Contains(numbers, v.Invariant) {
			numbers = append(numbers, v.Invariant)
		}
	}
	return numbers
}

func TestCheck_AcceptsValidHistory(t *testing.T) {
	x := historyWithTwoPutsOfKeyA(t)
	x.recordReadOfKeyA(chaos.Read, secondPutRevision, secondPutRevision, "two")
	x.recordReadOfKeyA(chaos.Stale, secondPutRevision, secondPutRevision, "two")
	env, _ := x.store.State().Environment(fsm.DefaultTenant, chaos.Registers)
	x.history.AddFrame(chaos.Frame{
		Environment: chaos.Registers, Epoch: "e", Revision: secondPutRevision, Digest: chaos.Digest(env.Snapshot()), At: x.now,
	})
	require.Empty(t, x.violatedInvariants())
}

// Each case corrupts the history in a way that violates one invariant. Planted defects cover the invariants about rollouts.
func TestCheck_DetectsEachViolation(t *testing.T) {
	voters := func(x *historyFixture, ids ...string) {
		x.now += nanosPerSecond
		x.dump.Entries = append(x.dump.Entries, chaos.Entry{
			Entry: fsm.Entry{Index: uint64(len(x.dump.Entries) + 1), Term: 1}, Applied: x.now, Config: true, Voters: ids, Members: ids,
		})
	}
	for name, c := range map[string]struct {
		breaks int
		spoil  func(x *historyFixture)
	}{
		"a linearizable read shows what was replaced": {chaos.Linearizable, func(x *historyFixture) {
			x.recordReadOfKeyA(chaos.Read, firstPutRevision, firstPutRevision, "one")
		}},
		"a read returns a value that was never written": {chaos.Linearizable, func(x *historyFixture) {
			x.recordReadOfKeyA(chaos.Read, secondPutRevision, secondPutRevision, "three")
		}},
		"an answer names another revision": {chaos.ResponsesMatchLog, func(x *historyFixture) {
			op := x.recordPut("b", "one")
			op.Revision, op.Result.Object = firstPutRevision, firstPutRevision
			x.history.Add(op)
		}},
		"a rejected write is in the log": {chaos.ResponsesMatchLog, func(x *historyFixture) {
			in := chaos.Input{Kind: chaos.Put, Environment: chaos.Registers, Key: "b", Value: "one"}
			command, err := chaos.Encoded(in)
			require.NoError(t, err)
			x.applyProposal(1, &fsm.Proposal{RequestID: "refused", Actor: model.Actor{Kind: "user", ID: "chaos"}, Command: command})
			x.history.Add(chaos.Op{
				Request: "refused", Input: in, Outcome: chaos.Fail, Return: x.now, Result: chaos.Result{Code: string(model.KindNoQuorum)},
			})
		}},
		"two nodes differ": {chaos.EqualHashes, func(x *historyFixture) {
			x.dump.Sightings = append(x.dump.Sightings, chaos.StateHash{Node: "n2", Epoch: "e", Index: secondPutRevision, Full: "another"})
		}},
		"an acknowledged write is gone": {chaos.Durable, func(x *historyFixture) {
			x.recordPut("b", "one")
			x.dump.Entries = x.dump.Entries[:secondPutRevision]
		}},
		"two entries at one index": {chaos.Durable, func(x *historyFixture) { x.dump.Clashes = []string{"n2 applied another entry"} }},
		"a local read goes back": {chaos.MonotonicReads, func(x *historyFixture) {
			x.recordReadOfKeyA(chaos.Stale, secondPutRevision, secondPutRevision, "two")
			x.recordReadOfKeyA(chaos.Stale, firstPutRevision, firstPutRevision, "one")
		}},
		"an answer is older than it says": {chaos.BoundedStaleness, func(x *historyFixture) {
			age := int64(time.Millisecond)
			x.history.Add(chaos.Op{
				Client: 3, Node: "n1", Call: x.now + 2*nanosPerSecond, Return: x.now + 2*nanosPerSecond,
				Outcome: chaos.OK, Epoch: "e", Revision: firstPutRevision, Age: &age,
				Input: chaos.Input{Kind: chaos.Stale, Environment: chaos.Registers, Key: "a"}, Result: chaos.Result{
					Found: true, Object: firstPutRevision, Value: "one",
				},
			})
		}},
		"min_revision is not waited for": {chaos.ReadYourWrites, func(x *historyFixture) {
			x.history.Add(chaos.Op{Client: 3, Node: "n1", Return: x.now, Outcome: chaos.OK, Epoch: "e", Revision: firstPutRevision,
				Input:  chaos.Input{Kind: chaos.Bounded, Environment: chaos.Registers, Key: "a", Min: secondPutRevision, Epoch: "e"},
				Result: chaos.Result{Found: true, Object: firstPutRevision, Value: "one"}})
		}},
		"a follower holds something else": {chaos.StreamedState, func(x *historyFixture) {
			x.history.AddFrame(chaos.Frame{
				Environment: chaos.Registers, Epoch: "e", Revision: secondPutRevision, Digest: "another", At: x.now,
			})
		}},
		"a follower goes back": {chaos.StreamedState, func(x *historyFixture) {
			x.history.AddFrame(chaos.Frame{Environment: chaos.Registers, Epoch: "e", Revision: 9, At: x.now})
			x.history.AddFrame(chaos.Frame{Environment: chaos.Registers, Epoch: "e", Revision: 8, At: x.now})
		}},
		"a node stays behind": {chaos.Recovery, func(x *historyFixture) {
			x.recordPut("b", "one")
			s := x.store.State()
			x.dump.Nodes = []chaos.FinalState{{Node: "n2", Index: firstPutRevision, Domain: s.DomainHash(), Full: s.FullHash()}}
		}},
		"an evaluation fails": {chaos.EvaluationsSucceed, func(x *historyFixture) {
			x.history.Add(chaos.Op{Node: "n1", Input: chaos.Input{Kind: chaos.Stale}, Outcome: chaos.Fail, Return: x.now})
		}},
		"two voters at once": {chaos.Membership, func(x *historyFixture) { voters(x, "s1", "s2", "s3"); voters(x, "s1") }},
		"a removed server leads": {chaos.Membership, func(x *historyFixture) {
			voters(x, "s1", "s2")
			voters(x, "s2")
			x.applySystemCommand(2, fsm.LeaderEstablished{
				Term: 2, ServerID: "s1", OldestVersion: fsm.OldestStateVersion, NewestVersion: fsm.StateVersion,
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			x := historyWithTwoPutsOfKeyA(t)
			c.spoil(x)
			require.Contains(t, x.violatedInvariants(), c.breaks)
		})
	}
}

// A stored history gives the same violations again, and its shortest prefix ends at the violation.
func TestCheck_StoredHistoryGivesSameResult(t *testing.T) {
	x := historyWithTwoPutsOfKeyA(t)
	x.recordReadOfKeyA(chaos.Stale, secondPutRevision, secondPutRevision, "wrong")
	wrong := x.now
	for i := range 50 {
		x.recordPut("b", fmt.Sprint("v", i))
	}
	var stored bytes.Buffer
	require.NoError(t, x.history.Write(&stored))
	again, err := chaos.ReadHistory(&stored)
	require.NoError(t, err)
	e := chaos.Evidence{History: again, Dump: x.dump}
	violations := chaos.Check(e)
	require.Equal(t, chaos.Check(chaos.Evidence{History: x.history, Dump: x.dump}), violations)
	require.Len(t, violations, 1)
	prefix := chaos.Prefix(e, violations[0], time.Now().Add(time.Minute))
	ops := prefix.History.Ops()
	require.Equal(t, wrong, ops[len(ops)-1].Return)
	require.Len(t, prefix.Dump.Entries, int(secondPutRevision))
}

// A write with an unknown outcome may or may not explain a later read.
func TestCheck_AllowsEitherOutcomeOfUnknownWrite(t *testing.T) {
	for name, seen := range map[string]string{"it happened": "maybe", "it did not": "two"} {
		t.Run(name, func(t *testing.T) {
			x := historyWithTwoPutsOfKeyA(t)
			in := chaos.Input{Kind: chaos.Put, Environment: chaos.Registers, Key: "a", Value: "maybe"}
			x.history.Add(chaos.Op{
				Client: 3, Request: "open", Input: in, Outcome: chaos.Unknown, Call: x.now, Return: x.now + nanosPerSecond,
			})
			if seen == "maybe" {
				command, err := chaos.Encoded(in)
				require.NoError(t, err)
				x.applyProposal(1, &fsm.Proposal{RequestID: "open", Actor: model.Actor{Kind: "user", ID: "chaos"}, Command: command})
			}
			revision := x.store.State().Index()
			x.now += 2 * nanosPerSecond
			x.recordReadOfKeyA(chaos.Read, revision, revision, seen)
			require.Empty(t, x.violatedInvariants())
		})
	}
}
