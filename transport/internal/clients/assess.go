package clients

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// assessor determines the states of clients in one round. It memoizes, because thousands of clients share a few positions and formats.
type assessor struct {
	snapshot   *evaluator.Snapshot
	target     Target
	needed     uint64 // the revision that clients must report
	lastChange uint64 // the environment's last change up to the target

	definitions []string            // see targetDefinitions; nil until a client needs them
	unreadable  map[uint32][]string // by schema version
	changes     map[uint64]change   // the last change at a revision
	missedAt    map[uint64]int64    // time of the first change after a revision
}

type change struct {
	revision uint64
	at       int64 // leader time; 0 if the snapshot does not remember the change
}

func newAssessor(s *evaluator.Snapshot, t Target, needed, lastChange uint64) *assessor {
	return &assessor{snapshot: s, target: t, needed: needed, lastChange: lastChange,
		unreadable: map[uint32][]string{}, changes: map[uint64]change{}, missedAt: map[uint64]int64{}}
}

func (a *assessor) assess(s *hoistv1.ClientStatus, ended endedTokens) Client {
	c := clientOf(s)
	if ended.rejects(s) {
		c.State, c.Reason = Rejected, describeEnd(ended[c.tokenID])
		if c.Epoch == a.target.Epoch && c.Revision < a.needed {
			c.Lag = a.lagAfter(c.Revision)
		}
		return c
	}
	if s.GetCannotConfirm() {
		c.State, c.Reason = Unconfirmed, c.whyUnconfirmed()
		if name := a.firstUnreadable(s); name != "" {
			c.Reason = "cannot read " + name + "; " + c.Reason
		}
		return c
	}
	c.State = Lagging
	switch {
	case s.GetEpoch() == "":
		c.Reason, c.Lag = "has not reported a revision", c.Heard
	case s.GetEpoch() != a.target.Epoch:
		c.Reason, c.Lag = "serves another epoch", a.lagAfter(0)
	case s.GetRevision() < a.needed:
		c.Reason, c.Lag = fmt.Sprintf("at revision %d", s.GetRevision()), a.lagAfter(s.GetRevision())
	case !a.inHistory(s):
		c.Reason, c.Lag =
			fmt.Sprintf("its revision %d is not in this server's history", s.GetRevision()), a.lagAfter(a.lastChange-min(a.lastChange, 1))
	default:
		if name := a.firstUnreadable(s); name != "" {
			c.Reason, c.unreadable = "cannot read "+name+"; it needs a newer release", true
		} else {
			c.State = Current
		}
	}
	// An edge that lacks the target never becomes silent, because it may be serving old flags to all clients behind it.
	awaited := c.State == Lagging && (isReportingEdge(s) || c.Connections > 0 && (a.target.AwaitConnected || c.isEdge()))
	if awaited && c.Connections == 0 {
		c.Reason += presumedServing(s)
	}
	if c.Heard > silentAfter+a.target.Waited && !awaited {
		c.State, c.Reason = Silent, cmp.Or(c.Reason, "was current when it last reported")
	}
	return c
}

// keepLaggingBehindEdges marks as lagging the clients that are silent only because their edge is. They were present when it last reported.
func keepLaggingBehindEdges(clients []Client) {
	var edges []*Client
	for i := range clients {
		if c := &clients[i]; c.blocksWait() && c.isEdge() {
			edges = append(edges, c)
		}
	}
	for ; len(edges) > 0; edges = edges[1:] {
		for i := range clients {
			c := &clients[i]
			if c.State != Silent || c.Via != cmp.Or(edges[0].Instance, edgeSDK) || c.Heard > edges[0].Heard+silentAfter {
				continue
			}
			c.State = Lagging
			if c.isEdge() {
				edges = append(edges, c)
			}
		}
	}
}

func (a *assessor) lastChangeAt(revision uint64) change {
	found, ok := a.changes[revision]
	if !ok {
		found.revision, found.at, _ = a.snapshot.LastChangeAt(revision)
		a.changes[revision] = found
	}
	return found
}

// inHistory reports whether the client's last change is the needed one or a later one of this cluster. A revision alone does not prove
// that, because a cluster whose disks were rolled back uses revisions again.
func (a *assessor) inHistory(s *hoistv1.ClientStatus) bool {
	last := s.GetLastChange()
	if last == nil {
		return true
	}
	own := a.lastChangeAt(last.GetRevision())
	if s.GetScopedToken() {
		own.at = stream.ScopedTime(own.at)
	}
	return last.GetRevision() >= a.lastChange && (own.at == 0 || own == change{last.GetRevision(), last.GetChangedAt()})
}

// lagAfter returns the age of the first change after a revision, or of the oldest change that the snapshot remembers.
func (a *assessor) lagAfter(revision uint64) time.Duration {
	at, ok := a.missedAt[revision]
	if !ok && revision < a.snapshot.Revision() {
		low, high := revision, a.snapshot.Revision() // the first change after revision is in (low, high]
		for low+1 < high {
			if middle := low + (high-low)/2; a.lastChangeAt(middle).revision > revision {
				high = middle
			} else {
				low = middle
			}
		}
		at = a.lastChangeAt(high).at
		a.missedAt[revision] = at
	}
	if at == 0 {
		return 0
	}
	return max(time.Since(time.UnixMilli(at)), 0)
}

// firstUnreadable returns a definition of the target that the client cannot read, or "". That follows from its schema version, or from its
// own report.
func (a *assessor) firstUnreadable(s *hoistv1.ClientStatus) string {
	if s.GetProtocol() != Sync {
		return ""
	}
	schemaVersion := min(s.GetForm(), evaluator.NewestSchemaVersion)
	bySchemaVersion, ok := a.unreadable[schemaVersion]
	if !ok {
		bySchemaVersion = slices.DeleteFunc(stream.Unreadable(a.snapshot, schemaVersion), func(key string) bool { return !a.concerns(key) })
		a.unreadable[schemaVersion] = bySchemaVersion
	}
	if len(bySchemaVersion) > 0 {
		return bySchemaVersion[0]
	}
	if i := slices.IndexFunc(s.GetUnreadable(), a.concerns); i >= 0 {
		return s.GetUnreadable()[i]
	}
	if int(s.GetUnreadableCount()) > len(s.GetUnreadable()) && len(a.targetDefinitions()) > 0 {
		return fmt.Sprintf("%d definitions", s.GetUnreadableCount()) // the target may be among those that are not listed
	}
	return ""
}

func (a *assessor) concerns(name string) bool {
	_, found := slices.BinarySearch(a.targetDefinitions(), name)
	return found
}

// targetDefinitions returns the sorted names, as in ClientStatus.Unreadable, of the definitions that a client must read to serve the
// target. Killed and disabled flags are left out: every release can read them, and they depend on nothing.
func (a *assessor) targetDefinitions() []string {
	if a.definitions != nil {
		return a.definitions
	}
	t, names := a.target, map[string]bool{}
	var addReferences func(refs evaluator.References)
	addFlag := func(key string) {
		if f, _, ok := a.snapshot.Flag(key); ok && f.Constant() == nil && !names[key] {
			names[key] = true
			addReferences(f.References())
		}
	}
	addSegment := func(key string) {
		if g, _, ok := a.snapshot.Segment(key); ok && !names[itemnode.Segment(key)] {
			names[itemnode.Segment(key)] = true
			addReferences(g.References())
		}
	}
	addReferences = func(refs evaluator.References) {
		for _, r := range refs.Flags {
			addFlag(r.Flag)
		}
		for _, r := range refs.Segments {
			addSegment(r.Segment)
		}
	}
	for _, key := range t.Flags {
		addFlag(key)
	}
	if len(t.Flags) == 0 {
		all := t.head || a.lastChange != t.Revision
		for _, f := range a.snapshot.Flags() {
			if _, revision, _ := a.snapshot.Flag(f.Key()); all || revision >= t.Revision {
				addFlag(f.Key())
			}
		}
		for _, g := range a.snapshot.Segments() {
			if _, revision, _ := a.snapshot.Segment(g.Key()); all || revision >= t.Revision {
				addSegment(g.Key())
			}
		}
	}
	a.definitions = make([]string, 0, len(names))
	for name := range names {
		a.definitions = append(a.definitions, name)
	}
	slices.Sort(a.definitions)
	return a.definitions
}
