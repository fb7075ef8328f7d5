package transport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/requests"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// receiveRequests implements the part of SyncService.ReportUse that counts requests. An edge passes the counts on at once.
func (s *Server) receiveRequests(ctx context.Context, caller auth.Caller, r *hoistv1.ReportUseRequest) error {
	report := r.GetRequests()
	if len(report) == 0 {
		return nil
	}
	if err := requests.Check(report); err != nil {
		return err
	}
	p, err := s.environments.For(caller.Scope(r.GetEnvironment()), caller.View().Filter)
	if err != nil {
		return err
	}
	for i, entry := range report {
		if hidesFlag(p, entry.GetFlag()) {
			return rest.Malformed(fmt.Sprintf("requests[%d].flag", i), "the token cannot read this flag; use a token whose scope has it")
		}
		entry.Application = usage.StoredName(cmp.Or(entry.GetApplication(), usage.ApplicationOf(caller.Record(), nil).Name))
	}
	e, isEdge := s.source.(*edge)
	if !isEdge {
		return s.requests.Add(p.Scope, report)
	}
	if err := forwardReport(ctx, e.replica(p.Scope), &hoistv1.ReportUseRequest{Requests: report}); err != nil {
		s.logger.Debug("cannot forward request counts", "environment", p.Scope.Environment, "error", err)
		return &model.Error{
			Kind:   apierror.KindNotReady,
			Op:     "report requests",
			Detail: "the upstream of this edge did not accept the counts",
		}
	}
	return nil
}

// hidesFlag reports whether an environment is limited to a scope that has a flag neither directly nor as a dependency.
func hidesFlag(served *source.ServedEnvironment, flag string) bool {
	_, _, readable := served.Live.Snapshot().Flag(flag)
	return served.Filtered() && !readable
}

// isOutOfScope reports whether the scope of a token is known to exclude a flag.
func (s *Server) isOutOfScope(scope model.Scope, t *fsm.Token, flag string) bool {
	served, err := s.environments.For(scope, source.NewFilter(&t.Grant))
	return err == nil && hidesFlag(served, flag)
}

// ReadRequestHealth returns the request counts of a live rollout, and the presence and the crashes of its applications during an attempt
// of the given age. The rollout controller uses it. It waits a few seconds at most, and returns nothing on an edge.
func (s *Server) ReadRequestHealth(
	ctx context.Context, scope model.Scope, r *model.Rollout, attemptAge time.Duration,
) requesthealth.Evidence {
	if s.clients == nil {
		return requesthealth.Evidence{}
	}
	e := s.requests.Read(ctx, scope, r.Label())
	users := s.applicationsUsing(ctx, scope, r.Flag)
	for name, periods := range e.Applications {
		if !periods.AtWeight.IsEmpty() {
			users = append(users, name)
		}
	}
	maps.DeleteFunc(e.Applications, func(name string, _ *requesthealth.Periods) bool { return !slices.Contains(users, name) })
	for _, c := range s.clients.Crashes(ctx, scope, r.Flag, attemptAge) {
		c.Application = usage.StoredName(c.Application)
		// A process can crash before its first report. While no application has reported the flag, any of them may be evaluating it.
		if len(users) == 0 || slices.Contains(users, c.Application) {
			e.Crashes = append(e.Crashes, c)
		}
	}

	processes := map[string][]requesthealth.Process{}
	for name, list := range s.clients.CountingProcesses(ctx, scope, r.Flag, raiseRevision(r)) {
		processes[usage.StoredName(name)] = append(processes[usage.StoredName(name)], list...)
	}
	now, observed := time.Now(), map[string]requesthealth.Observation{}
	for _, name := range users {
		if e.Applications[name] != nil || len(processes[name]) > 0 {
			observed[name] = requesthealth.Observation{
				Now: now, WeightBegan: time.UnixMilli(r.RaisedAt), AttemptBegan: now.Add(-attemptAge),
				Counts: e.Applications[name], Processes: processes[name],
			}
		}
	}
	e.Presence = s.requests.Observe(scope, r.Label(), observed)
	return e
}

// raiseRevision returns the revision at which the audience of a rollout last grew, or 0 if its history no longer has that event.
func raiseRevision(r *model.Rollout) uint64 {
	for _, e := range r.History() {
		if e.At == r.RaisedAt {
			return e.Revision
		}
	}
	return 0
}

// applicationsUsing returns the applications that have evaluated a flag within a day, also as a prerequisite.
func (s *Server) applicationsUsing(ctx context.Context, scope model.Scope, flag string) (names []string) {
	env, ok := s.cfg.Store.State().Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	for _, f := range s.usage.counts.List(ctx, env, usage.Query{Window: 24 * time.Hour, Flags: true, Keys: []string{flag}}).GetFlags() {
		for _, user := range f.GetApplications() {
			names = append(names, user.GetApplication())
		}
	}
	return names
}
