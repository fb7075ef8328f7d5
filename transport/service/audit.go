package service

import (
	"context"
	"slices"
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
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	limit, err := rest.PageSize("limit", r.GetLimit())
	if err != nil {
		return nil, err
	}
	if err := s.reader.Await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.ListAuditResponse{Position: s.position(state)}
	out.HeadSeq, out.HeadHash = state.AuditHead()
	want := auditFilter(caller.Tenant, r.GetFilter())
	hidden, err := operations.HiddenAuditEvents(caller, want)
	if err != nil {
		return nil, err
	}
	omitted := func(row model.Audit) bool {
		return hidden(row) || r.GetFilter().GetOmitWorkloadSignIns() && row.Verb == fsm.SignInWorkload{}.Verb()
	}
	if !r.GetNewest() && r.GetBefore() == 0 {
		rows, scanned, err := s.ops.EventsAfter(ctx, state, want, r.GetAfter(), limit)
		for _, row := range slices.DeleteFunc(rows, omitted) {
			out.Rows = append(out.Rows, operations.EncodeAuditEvent(state, row))
		}
		out.Scanned = scanned
		return out, err
	}
	rows, err := s.ops.NewestEventsExcept(ctx, state, want, r.GetBefore(), limit, omitted)
	for _, row := range slices.Backward(rows) {
		if row.Seq > r.GetAfter() {
			out.Rows = append(out.Rows, operations.EncodeAuditEvent(state, row.Audit))
		}
	}
	return out, err
}

// Verify checks the hash chain of all audit events that this server stores, across tenants.
func (s auditService) Verify(ctx context.Context, _ *hoistv1.VerifyAuditRequest) (*hoistv1.VerifyAuditResponse, error) {
	state := s.store.State()
	report, err := s.ops.Verify(ctx, state)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.VerifyAuditResponse{
		Rows:     report.Rows,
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
