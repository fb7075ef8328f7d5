// Package history reconstructs what an environment served in the past, from the current state and the audit log.
//
// [Load] rewinds the flags and segments that changed after a [Point]. The resulting [Past] evaluates flags, replays the later writes for
// one context, and plans a revert. Data that is missing is reported, never assumed: a point that the log does not cover is an error, and a
// flag whose definition or overrides were not recorded is unknown, as is every flag that depends on it.
package history

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// Archive is the on-disk audit log; see service.Ledger.
type Archive interface {
	Head() (seq uint64, hash string)
	Find(want model.AuditFilter, before uint64, limit int) ([]model.Written, error)
	Select(filters []model.AuditFilter, after uint64, bytes int) (events []model.Written, scanned uint64, err error)
	AuditEvents(after uint64, limit, bytes int) ([]model.Written, error)
}

// Point is a position in the history: a revision, or else a time. Writes at exactly that position are included.
type Point struct {
	Revision uint64
	Time     time.Time
}

// ParsePoint parses a revision or an RFC 3339 time. field is the name to use in errors.
func ParsePoint(field, text string) (Point, error) {
	if revision, err := strconv.ParseUint(text, 10, 64); err == nil && revision > 0 {
		return Point{Revision: revision}, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return Point{}, &model.Error{Kind: model.KindMalformed, Op: "read", Target: field,
			Detail: fmt.Sprintf("invalid value %.80q: expected a time such as 2026-11-21T14:00:00Z, or a revision such as 4711", text)}
	}
	return Point{Time: at}, nil
}

// String returns the point for a message.
func (p Point) String() string {
	if p.Revision > 0 {
		return fmt.Sprintf("revision %d", p.Revision)
	}
	return formatTime(p.Time.UnixMilli())
}

// compare returns a negative number if the point precedes a log entry, 0 if it is that entry's position, and otherwise a positive number.
func (p Point) compare(revision uint64, at int64) int {
	if p.Revision > 0 {
		return cmp.Compare(p.Revision, revision)
	}
	return cmp.Compare(p.Time.UnixMilli(), at)
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// unavailable returns the error for a point that cannot be reconstructed.
func unavailable(p Point, format string, args ...any) error {
	return &model.Error{Kind: model.KindNotFound, Op: "read history at", Target: p.String(), Detail: fmt.Sprintf(format, args...)}
}

// tooEarly is unavailable for a point before the start of the history. cause has that start.
func tooEarly(p Point, cause problem.Problem) error {
	return &model.Error{Kind: model.KindNotFound, Op: "read history at", Target: p.String(), Err: cause,
		Detail: cause.Message + "; choose a later point"}
}

// CheckNotDiscarded rejects a point in a period whose writes a restore discarded.
func CheckNotDiscarded(state *fsm.State, p Point) error {
	for _, x := range state.Discarded() {
		if p.compare(x.AfterRevision, x.After) > 0 && (x.UntilRevision == 0 || p.compare(x.UntilRevision, x.Until) < 0) {
			return unavailable(p, "%s; choose a point outside that period", describeDiscardedPeriod(x))
		}
	}
	return nil
}

func describeDiscardedPeriod(x model.Discarded) string {
	until := "the restore"
	if x.UntilRevision > 0 {
		until = fmt.Sprintf("%s (revision %d)", formatTime(x.Until), x.UntilRevision)
	}
	return fmt.Sprintf("the cluster was restored, which discarded the history between %s (revision %d) and %s",
		formatTime(x.After), x.AfterRevision, until)
}

// Limits of one read from the archive.
const (
	pageEvents = 4096
	pageBytes  = 4 << 20
)

// Log reads the audit events up to the head of one state: from the archive as far as it reaches, and then from the state.
type Log struct {
	state    *fsm.State
	archive  Archive
	archived uint64 // the last event to read from the archive; 0 if the archive is not used
	head     uint64
	recent   map[string][]byte // see recentRecord; filled on first use
	newest   []model.Written   // the events after archived; filled by Find on first use
}

// OpenLog ignores an archive that holds another history than the state, as it briefly does during a restore. archive may be nil.
func OpenLog(state *fsm.State, archive Archive) (*Log, error) {
	l := &Log{state: state, archive: archive}
	l.head, _ = state.AuditHead()
	if archive == nil {
		return l, nil
	}
	last, _ := archive.Head()
	if last = min(last, l.head); last == 0 {
		return l, nil
	}
	stored, err := archive.AuditEvents(last-1, 1, 1)
	if err != nil || len(stored) == 0 {
		return l, err
	}
	switch held := state.Audit(last-1, 1)[0]; {
	case held.Seq == last && held.Hash != stored[0].Hash:
	case held.Seq == last+1 && state.AuditBefore() != stored[0].Hash:
	default:
		l.archived = last
	}
	return l, nil
}

// Read returns up to limit events that follow after. It skips over missing events.
func (l *Log) Read(after uint64, limit int) ([]model.Written, error) {
	if after < l.archived {
		events, err := l.archive.AuditEvents(after, int(min(uint64(limit), l.archived-after)), pageBytes)
		events = slices.DeleteFunc(events, func(w model.Written) bool { return w.Seq > l.archived })
		if err != nil || len(events) > 0 {
			return events, err
		}
	}
	return l.state.Written(after, limit), nil
}

// Find returns up to limit matching events that precede the event before, newest first. A before of 0 starts at the newest event.
func (l *Log) Find(filter model.AuditFilter, before uint64, limit int) (found []model.Written, err error) {
	if before == 0 {
		before = l.head + 1
	}
	if l.newest == nil && before > l.archived+1 {
		l.newest = l.state.Written(l.archived, math.MaxInt)
	}
	for i := len(l.newest) - 1; i >= 0 && len(found) < limit; i-- {
		if w := &l.newest[i]; w.Seq < before && filter.Matches(&w.Audit) {
			found = append(found, *w)
		}
	}
	if l.archived == 0 || len(found) == limit {
		return found, nil
	}
	older, err := l.archive.Find(filter, min(before, l.archived+1), limit-len(found))
	return append(found, older...), err
}

// recentRecord returns the full definition with a digest if an audit event in the state has it, and otherwise nil.
func (l *Log) recentRecord(digest string) []byte {
	if l.recent == nil {
		l.recent = map[string][]byte{}
		for _, w := range l.state.Written(0, math.MaxInt) {
			if _, partial := fsm.MembershipEdit(w.Record); w.Record != nil && !partial {
				l.recent[w.After] = w.Record
			}
		}
	}
	return l.recent[digest]
}

// Locate returns the newest event at or before a point. Its Seq is 0 if the log has none.
func (l *Log) Locate(p Point) (found model.Audit, err error) {
	for low, high := uint64(0), l.head; low < high; {
		middle := low + (high-low)/2
		events, err := l.Read(middle, 1)
		if err != nil {
			return found, err
		}
		if len(events) == 0 || p.compare(events[0].Index, events[0].At) < 0 {
			high = middle
		} else {
			found, low = events[0].Audit, events[0].Seq
		}
	}
	return found, nil
}

// scan calls visit with the matching events of each write that follows the event after, oldest first. It fails if any event is missing,
// because a missing event may match.
func (l *Log) scan(ctx context.Context, p Point, filters []model.AuditFilter, after uint64, visit func([]model.Written) error) error {
	var write []model.Written
	for after < l.head {
		events, scanned, err := l.selectAfter(p, filters, after)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for _, w := range events {
			if len(write) > 0 && write[0].Index != w.Index {
				if err := visit(write); err != nil {
					return err
				}
				write = nil
			}
			write = append(write, w)
		}
		after = scanned
	}
	if len(write) == 0 {
		return nil
	}
	return visit(write)
}

// selectAfter returns the next events that match any filter, and the last event that the result covers.
func (l *Log) selectAfter(p Point, filters []model.AuditFilter, after uint64) (events []model.Written, scanned uint64, err error) {
	if after < l.archived {
		events, scanned, err = l.archive.Select(filters, after, pageBytes)
		if err != nil || scanned > after {
			return slices.DeleteFunc(events, func(w model.Written) bool { return w.Seq > l.archived }), min(scanned, l.archived), err
		}
	}
	page, err := l.Read(after, pageEvents)
	for _, w := range page {
		if w.Seq != after+1 {
			return nil, 0, l.gapError(p, after, &w.Audit)
		}
		after = w.Seq
		if slices.ContainsFunc(filters, func(f model.AuditFilter) bool { return f.Matches(&w.Audit) }) {
			events = append(events, w)
		}
	}
	return events, after, err
}

func (l *Log) gapError(p Point, after uint64, next *model.Audit) error {
	if after == l.archived {
		return unavailable(p,
			"this server has not archived audit events %d to %d yet; retry in a moment, or use another server", after+1, next.Seq-1)
	}
	return unavailable(p, "audit events %d to %d are missing on this server; the history resumes at %s (revision %d)",
		after+1, next.Seq-1, formatTime(next.At), next.Index)
}
