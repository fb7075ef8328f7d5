package chaos

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

// checkReads compares every read with the state at its reported revision, and with the writes acknowledged before it began.
func checkReads(e Evidence, r *replayed) (out []Violation) {
	ops := e.History.Ops()
	newest := newestKnown(ops)
	crashes, starts := collectMarkTimes(e.History.Marks(), MarkCrash), collectMarkTimes(e.History.Marks(), MarkStart)
	seen := map[view]Op{}
	for _, op := range sortByCall(ops) {
		if !op.Input.Kind.Reads() {
			continue
		}
		if op.Outcome != OK {
			if op.Input.Kind == Stale && op.Outcome == Fail && op.Result.Code != codeDown && !mayRejectRead(ops, starts, op) {
				out = append(out, newViolation(EvaluationsSucceed, op.Return,
					"a local read of %q on %s failed: %s", op.Input.Key, op.Node, op.Result.Detail))
			}
			continue
		}
		out = append(out, r.checkRead(op)...)
		switch {
		case op.Input.Kind == Read && op.Revision < newest(op.Call, op.Epoch):
			out = append(out, newViolation(Linearizable, op.Return,
				"a linearizable read on %s that began after revision %d was acknowledged shows revision %d",
				op.Node, newest(op.Call, op.Epoch), op.Revision))
		case op.Input.Kind == Bounded && op.Epoch == op.Input.Epoch && op.Revision < op.Input.Min:
			out = append(out, newViolation(ReadYourWrites, op.Return,
				"a read on %s asked for revision %d and shows %d", op.Node, op.Input.Min, op.Revision))
		}
		if op.Age != nil {
			// A response that reports its age must include every write that was acknowledged before that time.
			if known := newest(op.Call-*op.Age-int64(maxMessageDelay), op.Epoch); op.Revision < known {
				out = append(out, newViolation(BoundedStaleness, op.Return,
					"a response of %s reports an age of %s and revision %d, but revision %d was acknowledged %s before that",
					op.Node, time.Duration(*op.Age), op.Revision, known, maxMessageDelay))
			}
		}
		// Within an epoch, a client's reads from one node are monotonic unless that node crashed.
		v := view{op.Client, op.Node, op.Epoch}
		last, before := seen[v]
		if before && op.Revision < last.Revision && !crashes.explainRegression(last, op) {
			out = append(out, newViolation(MonotonicReads, op.Return,
				"client %d read revision %d on %s and later %d", op.Client, last.Revision, op.Node, op.Revision))
		}
		if !before || op.Revision >= last.Revision {
			seen[v] = op
		}
	}
	return out
}

// maxMessageDelay is the longest delay that a fault adds to a leader's message. The receiver cannot include it in the reported age.
const maxMessageDelay = 1500 * time.Millisecond

const (
	peerServedWithin = 15 * time.Second // a node may reject a read if another node served the cluster this recently
	soloStartDelay   = 4 * time.Second  // a restarted node that reaches no peer must serve reads after this time
)

// mayRejectRead reports whether a node that is catching up was entitled to reject a read: it started recently, or another node was serving.
func mayRejectRead(ops []Op, starts markTimes, rejected Op) bool {
	if rejected.Result.Code != string(model.KindBehind) && rejected.Result.Code != string(apierror.KindNotReady) {
		return false
	}
	isRecentStart := func(at int64) bool { return at <= rejected.Return && rejected.Call-at < int64(soloStartDelay) }
	if rejected.Call < int64(soloStartDelay) || slices.ContainsFunc(starts[rejected.Node], isRecentStart) {
		return true
	}
	return slices.ContainsFunc(ops, func(op Op) bool {
		return op.Outcome == OK && op.Node != rejected.Node && (op.Input.Kind == Read || !op.Input.Kind.Reads()) &&
			op.Return >= rejected.Call-int64(peerServedWithin) && op.Call <= rejected.Return
	})
}

// view identifies a client's reads from one node in one epoch.
type view struct {
	client int
	node   string
	epoch  string
}

func sortByCall(ops []Op) []Op {
	ops = slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// checkRead compares the result of a read with the model at that revision.
func (r *replayed) checkRead(op Op) []Violation {
	if op.Input.Key == "" || op.Revision > r.last() {
		return nil
	}
	want := r.model.environment(op.Input.Environment).at(op.Input.Key, op.Revision)
	got := op.Result
	if got.Found == want.exists && got.Killed == (want.killed && want.exists && want.enabled) &&
		(!want.exists || got.Object == want.revision && got.Value == want.served()) {
		return nil
	}
	return []Violation{
		newViolation(readInvariant(op.Input.Kind), op.Return,
			"a %s read of %q on %s at revision %d shows (found %v, revision %d, %q, killed %v), but the log has (%v, %d, %q, %v)",
			op.Input.Kind, op.Input.Key, op.Node, op.Revision, got.Found, got.Object, got.Value, got.Killed,
			want.exists, want.revision, want.served(), want.killed),
	}
}

func readInvariant(k Kind) int {
	if k == Read {
		return Linearizable
	}
	return MonotonicReads
}

// newestKnown returns a function that finds the highest revision that any write or linearizable read had returned before a given time.
func newestKnown(ops []Op) func(before int64, epoch string) uint64 {
	type acknowledgement struct {
		at       int64
		revision uint64
	}
	byEpoch := map[string][]acknowledgement{}
	for _, op := range ops { // ordered by return time
		if op.Outcome == OK && (op.Input.Kind == Read || !op.Input.Kind.Reads()) {
			list := byEpoch[op.Epoch]
			// Each element holds the running maximum, so a lookup needs only the last element before a time.
			high := op.Revision
			if len(list) > 0 {
				high = max(high, list[len(list)-1].revision)
			}
			byEpoch[op.Epoch] = append(list, acknowledgement{op.Return, high})
		}
	}
	return func(before int64, epoch string) uint64 {
		list := byEpoch[epoch]
		at, _ := slices.BinarySearchFunc(list, before, func(t acknowledgement, before int64) int { return cmp.Compare(t.at, before) })
		if at == 0 {
			return 0
		}
		return list[at-1].revision
	}
}

// markTimes holds the times of one kind of mark, by node.
type markTimes map[string][]int64

func collectMarkTimes(marks []Mark, what string) markTimes {
	out := markTimes{}
	for _, m := range marks {
		if m.What == what {
			out[m.Node] = append(out[m.Node], m.At)
		}
	}
	return out
}

// rememberedAfter is the time after which a served revision is guaranteed to survive a crash. The applied index is persisted once a second,
// and a hanging disk terminates the process after two seconds.
const rememberedAfter = 4 * time.Second

// explainRegression reports whether a crash of the node accounts for a non-monotonic read. Revisions served just before a crash may be
// missing until the node hears from a leader; older revisions may not.
func (t markTimes) explainRegression(before, op Op) bool {
	for _, at := range t[op.Node] {
		if at >= before.Call && at <= op.Return && before.Return >= at-int64(rememberedAfter) {
			return true
		}
	}
	return false
}

// checkFrames verifies that subscribers hold exactly the state of their revision, and that revisions never decrease within an epoch.
func checkFrames(e Evidence, r *replayed) (out []Violation) {
	type location struct {
		client int
		epoch  string
	}
	last := map[location]uint64{}
	for _, f := range e.History.Frames() {
		at := location{f.Client, f.Epoch}
		if f.Revision < last[at] {
			out = append(out,
				newViolation(StreamedState, f.At, "subscriber %d regresses from revision %d to %d", f.Client, last[at], f.Revision))
		}
		last[at] = max(last[at], f.Revision)
		if s := r.at(f.Revision); s == nil || s.epoch != f.Epoch {
			continue
		}
		if want := r.digests[envRevision{f.Environment, f.Revision}]; want != "" && want != f.Digest {
			out = append(out, newViolation(StreamedState, f.At,
				"subscriber %d of %s differs from the state at revision %d", f.Client, f.Environment, f.Revision))
		}
	}
	return out
}
