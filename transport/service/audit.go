package service

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// auditService implements hoist.v1.AuditService.
type auditService struct {
	handler
	ops *operations.AuditLog
}

// List returns a page of audit events in log order. By default it pages forward from after, so that an exporter misses nothing; a page can
// then be empty and still report how far it scanned. With newest or before it pages backward.
func (s auditService) List(ctx context.Context, r *hoistv1.ListAuditRequest) (*hoistv1.ListAuditResponse, error) {
	limit, err := rest.PageSize("limit", r.GetLimit())
	if err != nil {
		return nil, err
	}
	state, query, err := s.query(ctx, r.GetRead(), r.GetFilter(), r.GetEvidence())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListAuditResponse{Position: s.position(state)}
	out.HeadSeq, out.HeadHash = state.AuditHead()
	var events []model.Audit
	if !r.GetNewest() && r.GetBefore() == 0 {
		events, out.Scanned, err = query.After(ctx, r.GetAfter(), limit)
	} else {
		var newest []model.Written
		newest, err = query.Newest(ctx, r.GetBefore(), limit)
		for _, event := range slices.Backward(newest) {
			if event.Seq > r.GetAfter() {
				events = append(events, event.Audit)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		row, err := query.Encode(event)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		out.Rows = append(out.Rows, row)
	}
	return out, nil
}

// Export returns a part of the CSV file. The page token is the last sequence number that the previous part covers.
func (s auditService) Export(ctx context.Context, r *hoistv1.ExportAuditRequest) (*hoistv1.ExportAuditResponse, error) {
	after, isContinued := r.GetAfter(), r.GetPageToken() != ""
	if isContinued {
		var err error
		if after, err = strconv.ParseUint(r.GetPageToken(), 10, 64); err != nil {
			return nil, rest.Malformed("page_token", "must be the next_page_token of the previous response")
		}
	}
	// A server that lags would end the file early, and nothing in the file would show that.
	read := &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
	state, query, err := s.query(ctx, read, r.GetFilter(), true)
	if err != nil {
		return nil, err
	}
	part, err := query.WriteCSV(ctx, after, isContinued)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ExportAuditResponse{Csv: part.CSV, Events: int32(part.Events), Warning: part.Warning, Position: s.position(state)}
	if part.Next > 0 {
		out.NextPageToken = strconv.FormatUint(part.Next, 10)
	}
	return out, nil
}

// query waits for the requested state, and authorizes the filter.
func (s auditService) query(
	ctx context.Context, read *hoistv1.ReadOptions, filter *hoistv1.AuditFilter, withEvidence bool,
) (*fsm.State, *operations.AuditQuery, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := s.reader.Await(ctx, read); err != nil {
		return nil, nil, err
	}
	state := s.store.State()
	query, err := s.ops.Query(ctx, state, caller, auditFilter(caller.Tenant, filter), operations.AuditOptions{
		IncludeReleases: filter.GetIncludeReleases(), IncludeSegments: filter.GetIncludeSegments(),
		OmitWorkloadSignIns: filter.GetOmitWorkloadSignIns(), WithEvidence: withEvidence,
	})
	return state, query, err
}

// Verify checks the hash chain of all audit events that this server stores, across tenants.
func (s auditService) Verify(ctx context.Context, _ *hoistv1.VerifyAuditRequest) (*hoistv1.VerifyAuditResponse, error) {
	state := s.store.State()
	report, err := s.ops.Verify(ctx, state)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.VerifyAuditResponse{
		Rows:     report.Events,
		First:    report.First,
		Last:     report.Last,
		Hash:     report.Hash,
		Position: s.position(state),
	}
	out.Expired = report.Expired
	if report.Expired > 0 {
		out.ExpiredAt = timestamppb.New(time.UnixMilli(report.ExpiredAt))
	}
	for _, f := range report.Findings {
		out.Findings = append(out.Findings, &hoistv1.AuditFinding{Seq: f.Seq, Where: f.Where, Why: f.Why})
	}
	return out, nil
}

// auditFilter converts a filter message and restricts it to the tenant.
func auditFilter(tenant string, m *hoistv1.AuditFilter) model.AuditFilter {
	at := func(t *timestamppb.Timestamp) int64 {
		if t == nil {
			return 0
		}
		return t.AsTime().UnixMilli()
	}
	return model.AuditFilter{
		Tenant:      tenant,
		Environment: m.GetEnvironment(),
		Target:      m.GetTarget(),
		KeyPattern:  m.GetKeyPattern(),
		User:        m.GetUser(),
		Correlation: m.GetCorrelationId(),
		Verb:        m.GetVerb(),
		From:        at(m.GetSince()),
		Until:       at(m.GetUntil()),
	}
}
