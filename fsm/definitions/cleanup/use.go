package cleanup

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Counts holds the evaluations of a flag within the period.
type Counts struct {
	Last     int64             // 0 if there were none
	Variants map[string]uint64 // the empty name stands for results without a variant
	NotFound bool              // callers requested the flag while it existed, and their tokens did not receive it
}

// Reader is an application that receives flags and does not report which of them it evaluates.
type Reader struct {
	Application string // untrusted; empty if only the log records the read
	ClientToken bool
	Scope       model.Selector
}

// Unrestricted reports whether the reader receives every flag.
func (r Reader) Unrestricted() bool { return !r.ClientToken && len(r.Scope) == 0 }

// Name returns the quoted name of the application.
func (r Reader) Name() string {
	if r.Application == "" {
		return "an unnamed application"
	}
	return strconv.Quote(r.Application)
}

// Gap is a reason why counts are missing.
type Gap struct {
	Message string
	Until   int64 // counts are missing up to this time; 0 if it is unknown
}

// Level is how certainly a flag is in use. Its values are part of the API.
type Level string

// The levels. The first that applies is chosen.
const (
	Used         Level = "used"     // evaluated in the period or read by a route, directly or through a dependent flag
	TooNew       Level = "new"      // the flag or a dependent flag changed too recently to tell
	PossiblyUsed Level = "possible" // a Reader receives the flag
	Unknown      Level = "unknown"  // no use is recorded, but counts are missing
	NotUsed      Level = "none"
)

// Use is the evidence on whether applications evaluate a flag.
type Use struct {
	Level   Level
	Last    int64    // the last evaluation, direct or through a dependent flag; 0 if none is recorded
	Readers []Reader // those that receive the flag
	Gaps    []string // those that concern the flag
}

func (u Use) describeReaders() string {
	var names []string
	for _, r := range u.Readers {
		names = append(names, r.Name())
	}
	return "possibly used by " + summarize(slices.Compact(names)) + " through bulk reads without usage reports"
}

// Use returns the part of a flag's verdict that depends on evaluations. The flag must exist.
func (a *Advisor) Use(key string) Use {
	f, _ := a.Flag(key)
	r := a.reachOf(itemnode.Flag(key))
	if f.Archived { // callers that still evaluate it get an error
		r = reach{evaluated: a.lastEvaluation(key), changed: f.UpdatedAt}
	}
	u := Use{Level: NotUsed, Last: r.evaluated}
	for i, reader := range a.Readers {
		if !f.Archived && r.inScope[i] && (r.clientVisible || !reader.ClientToken) {
			u.Readers = append(u.Readers, reader)
		}
	}
	if !f.Archived && a.loggedBulkRead() && !slices.ContainsFunc(u.Readers, Reader.Unrestricted) {
		u.Readers = append(u.Readers, Reader{})
	}
	for _, gap := range a.Gaps {
		if gap.Until == 0 || gap.Until >= f.CreatedAt {
			u.Gaps = append(u.Gaps, gap.Message)
		}
	}
	switch {
	case r.routed || r.evaluated > a.Since:
		u.Level = Used
	case r.changed > a.SettledSince:
		u.Level = TooNew
	case len(u.Readers) > 0:
		u.Level = PossiblyUsed
	case len(u.Gaps) > 0:
		u.Level = Unknown
	}
	return u
}

// AllPossiblyUsed reports whether a reader receives every flag, so that no flag can be found unused.
func (a *Advisor) AllPossiblyUsed() bool {
	return a.loggedBulkRead() || slices.ContainsFunc(a.Readers, Reader.Unrestricted)
}

// loggedBulkRead reports whether the log records an unrestricted reader within the period. That record outlasts the counts.
func (a *Advisor) loggedBulkRead() bool {
	day, ok := a.Environment.ReadWhole()
	return ok && day > a.Since
}

func (a *Advisor) lastEvaluation(key string) int64 {
	day, _ := a.Environment.Used(key)
	return max(day, a.Counts[key].Last)
}

// reach combines the facts of a flag or segment with those of all flags that depend on it.
type reach struct {
	evaluated, changed    int64
	routed, clientVisible bool
	inScope               []bool // by index in Evidence.Readers
}

// reachOf returns the reach of a node, such as "flag/checkout". References have no cycles.
func (a *Advisor) reachOf(node string) reach {
	r, ok := a.reach[node]
	if ok {
		return r
	}
	r.inScope = make([]bool, len(a.Readers))
	kind, key, _ := strings.Cut(node, "/")
	if f, ok := a.Flag(key); ok && model.ObjectKind(kind) == model.ObjectFlag {
		if f.Archived { // its prerequisites are never evaluated
			return r
		}
		r.evaluated, r.changed, r.routed, r.clientVisible = a.lastEvaluation(key), f.UpdatedAt, len(a.routes[key]) > 0, f.ClientVisible
		for i, reader := range a.Readers {
			r.inScope[i] = reader.Scope.Matches(key, f.Owner)
		}
	}
	for _, referrer := range a.Environment.Referrers(model.ObjectKind(kind), key) {
		other := a.reachOf(referrer)
		r.evaluated, r.changed = max(r.evaluated, other.evaluated), max(r.changed, other.changed)
		r.routed, r.clientVisible = r.routed || other.routed, r.clientVisible || other.clientVisible
		for i, in := range other.inScope {
			r.inScope[i] = r.inScope[i] || in
		}
	}
	a.reach[node] = r
	return r
}
