package operations

import (
	"cmp"
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/evidence"
)

// AuditQuery is an authorized query of the audit log.
type AuditQuery struct {
	log       *AuditLog
	state     *fsm.State
	selection evidence.Selection
	options   AuditOptions
	isHidden  func(model.Audit) bool
	reader    *evidence.Reader // nil unless the options need it
}

// AuditOptions are the parts of a query that no index of the archive covers.
type AuditOptions struct {
	IncludeReleases     bool // see hoistv1.AuditFilter
	IncludeSegments     bool // likewise
	OmitWorkloadSignIns bool
	WithEvidence        bool
}

// Query authorizes and prepares a query.
func (l *AuditLog) Query(
	ctx context.Context, state *fsm.State, caller auth.Caller, filter model.AuditFilter, options AuditOptions,
) (q *AuditQuery, err error) {
	q = &AuditQuery{log: l, state: state, options: options, selection: evidence.Selection{Filters: []model.AuditFilter{filter}}}
	q.isHidden, err = hiddenAuditEvents(caller, filter, options.IncludeReleases)
	if err != nil {
		return nil, err
	}
	var extensions []func(*evidence.Reader, *evidence.Selection) error
	if options.IncludeReleases && filter.Target != "" {
		extensions = append(extensions, (*evidence.Reader).AddReleases)
	}
	if options.IncludeSegments {
		extensions = append(extensions, (*evidence.Reader).AddSegments)
	}
	if filter.User != "" {
		extensions = append(extensions, (*evidence.Reader).AddRequests)
	}
	if len(extensions) == 0 && !options.WithEvidence {
		return q, nil
	}
	if l.ledger != nil {
		if err := l.awaitArchived(ctx, lastDroppedEvent(state)); err != nil {
			return nil, err
		}
	}
	q.reader, err = evidence.NewReader(state, l.ledger)
	for _, extend := range extensions {
		if err == nil {
			err = extend(q.reader, &q.selection)
		}
	}
	return q, err
}

func (q *AuditQuery) omits(event model.Audit) bool {
	return !q.selection.Matches(&event) || q.isHidden(event) || q.options.OmitWorkloadSignIns && event.Verb == fsm.SignInWorkload{}.Verb()
}

func (q *AuditQuery) includes(event *model.Audit) bool { return !q.omits(*event) }

// Newest returns up to limit events that precede the event before, newest first. A before of 0 starts at the newest event.
func (q *AuditQuery) Newest(ctx context.Context, before uint64, limit int) (events []model.Written, err error) {
	if q.selection.Filters[0].User != "" {
		events, err = q.reader.NewestApplied(&q.selection, before, limit, q.omits)
		if err != nil {
			return nil, err
		}
	}
	for _, filter := range q.selection.Filters {
		found, err := q.log.NewestEventsExcept(ctx, q.state, filter, before, limit, q.omits)
		if err != nil {
			return nil, err
		}
		events = append(events, found...)
		slices.SortFunc(events, func(a, b model.Written) int { return cmp.Compare(b.Seq, a.Seq) })
		events = slices.CompactFunc(events, func(a, b model.Written) bool { return a.Seq == b.Seq })
		events = events[:min(len(events), limit)]
	}
	return events, nil
}

// After returns up to limit events that follow the event after, oldest first. See AuditLog.EventsAfter for scanned.
func (q *AuditQuery) After(ctx context.Context, after uint64, limit int) (events []model.Audit, scanned uint64, err error) {
	return q.log.EventsAfter(ctx, q.state, q.includes, after, limit)
}

// Encode encodes an event, with its evidence if the options ask for it.
func (q *AuditQuery) Encode(event model.Audit) (*hoistv1.AuditRow, error) {
	row := EncodeAuditEvent(q.state, event)
	if !q.options.WithEvidence {
		return row, nil
	}
	e, err := q.reader.Of(&event)
	row.Evidence = &hoistv1.AuditEvidence{
		Authors: e.Authors, Approvers: e.Approvers, ChangeId: e.ChangeID, Title: e.Title, Reason: e.Reason,
		Changes: e.Changes, Cause: e.Cause, Flag: e.Flag, Review: e.Review,
	}
	return row, err
}

// WriteCSV returns the part of the query's CSV file that follows the event after. The query must have the option WithEvidence.
func (q *AuditQuery) WriteCSV(ctx context.Context, after uint64, isContinued bool) (evidence.Part, error) {
	filter := &q.selection.Filters[0]
	return q.reader.WriteCSV(ctx, evidence.Export{
		Includes: q.includes, After: after, From: filter.From, Until: filter.Until, IsContinued: isContinued,
	})
}
