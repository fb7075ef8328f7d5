package transport

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/report"
	"github.com/hoistflags/hoist/transport/internal/requests"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// usageDirectory holds a server's usage counts, under its data directory.
const usageDirectory = "usage"

// openUsage opens a server's usage counts and serves them to the other servers.
func (s *Server) openUsage() {
	cfg := usage.Config{State: s.cfg.Store.State, Peers: s.peers, Roster: s.roster, Logger: s.logger}
	if s.cfg.DataDir != "" {
		cfg.Dir = filepath.Join(s.cfg.DataDir, usageDirectory)
	}
	s.usage.counts, s.requests = usage.Open(cfg), requests.NewStore(s.cfg.Store.State, s.peers)
	s.usage.sink = s.usage.counts
	if !s.cfg.NoEvaluationCounts {
		s.environments.Usage = s.usage.sink
	}
}

// saveCounts writes a server's counts. It must follow stop and the end of all requests.
func (u *usageReporter) saveCounts() {
	if u.counts != nil {
		u.counts.Close()
	}
}

// relayUsage makes an edge aggregate the usage of its clients and report it upstream.
func (s *Server) relayUsage(e *edge) {
	relays := usage.Relays{}
	for scope, replica := range e.replicas {
		relays[scope] = usage.NewRelay(replica.Live(), func(ctx context.Context, batch *hoistv1.UsageBatch) error {
			return forwardReport(ctx, replica, &hoistv1.ReportUseRequest{Usage: batch})
		})
	}
	s.usage.sink, s.environments.Usage = relays, relays
	// The replicas' reporters are already running, so they get their sources only after everything that those read is set.
	for scope, replica := range e.replicas {
		if reports := replica.Reports(); reports != nil {
			reports.SetUsageSource(s.withContexts(scope, reports, relays[scope].Take))
		}
	}
}

// withContexts adds an edge's recent contexts to its batches. They are discarded if the upstream does not accept them.
func (s *Server) withContexts(
	scope model.Scope, reports *report.Reporter, take func() (*hoistv1.UsageBatch, bool),
) func() (*hoistv1.UsageBatch, bool) {
	return func() (*hoistv1.UsageBatch, bool) {
		batch, more := take()
		if p := s.environments.Find(scope); p != nil {
			if contexts := p.RecentContexts.TakeForUpstream(); len(contexts) > 0 && reports.AcceptsContexts() {
				batch = cmp.Or(batch, &hoistv1.UsageBatch{})
				batch.Applications = append(batch.Applications, contexts...)
			}
		}
		return batch, more
	}
}

var errUsageNotAccepted = errors.New("the upstream does not accept usage counts")

// forwardReport sends a client's counts to the upstream of an edge.
func forwardReport(ctx context.Context, replica *client.Replica, r *hoistv1.ReportUseRequest) error {
	upstream := replica.Upstream()
	if upstream == nil || !replica.Reports().HasMark() {
		return errUsageNotAccepted
	}
	ctx, cancel := context.WithTimeout(ctx, limit.WriteDeadline)
	defer cancel()
	response, err := upstream.Sync.ReportUse(ctx, r)
	if err == nil && !response.GetAccepted() {
		return errUsageNotAccepted
	}
	return err
}

// maxReported is the maximum number of keys in ReportUseRequest.flags.
const maxReported = 10_000

// receive implements the usage part of SyncService.ReportUse. It merges the usage of a subscriber, and of that subscriber's own
// subscribers, into the local usage.
func (u *usageReporter) receive(ctx context.Context, r *hoistv1.ReportUseRequest) (*hoistv1.ReportUseResponse, error) {
	caller, err := u.auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if len(r.GetFlags()) > maxReported {
		return nil, rest.Malformed("flags", "a report can have at most 10,000 keys; send the rest in another report")
	}
	batch := r.GetUsage()
	if batch != nil && (batch.GetId().GetSession() == "" || batch.GetId().GetSequence() == 0) {
		return nil, rest.Malformed("usage.id", "a batch needs a session and a sequence of at least 1, so that its retries count once")
	}
	p, err := u.environments.For(caller.Scope(r.GetEnvironment()), caller.View().Filter)
	if err != nil {
		return nil, err
	}
	// Behind a load balancer, the subscriber can be ahead of this server, which would take its newest flags for unknown keys.
	if epoch, _ := u.environments.Source.At(p.Scope); batch != nil && r.GetStatus().GetEpoch() == epoch {
		revision := r.GetStatus().GetRevision()
		if err := source.AwaitRevision(ctx, u.environments.Source, p.Scope, revision, source.MinRevisionWait); err != nil {
			return nil, err
		}
	}
	if p.Filtered() {
		countAsUnknown(p.Live.Snapshot(), batch)
	}
	known := markDayOfUse(p, r)
	if r.GetWhole() && p.Filtered() {
		application := usage.ApplicationOf(caller.Record(), nil)
		application.Name = usage.EscapeName(cmp.Or(r.GetStatus().GetClient().GetApplication(), application.Name))
		p.RecordSubscription(application, nil)
	}
	if batch == nil && r.GetStatus() == nil && (len(known) > 0 || r.GetWhole()) { // a subscriber that has no position yet
		batch = &hoistv1.UsageBatch{Applications: []*hoistv1.ApplicationUsage{usage.Uncounted("", known, r.GetWhole() && !p.Filtered())}}
	}
	// Only an edge may use built-in labels. It has already escaped the names of its clients.
	if status := r.GetStatus(); status != nil && status.GetClient().GetSdk() != "edge" {
		for _, part := range batch.GetApplications() {
			part.Application = usage.EscapeName(part.GetApplication())
		}
	}
	if batch != nil {
		if err := u.count(ctx, p.Scope, caller, batch); err != nil {
			return nil, err
		}
		p.RecentContexts.AddReported(batch, caller.Client())
	}
	return &hoistv1.ReportUseResponse{Accepted: true}, nil
}

// countAsUnknown turns the counts of flags that s lacks into counts of unknown keys, so that a scoped token cannot add usage to a flag
// outside its scope.
func countAsUnknown(s *evaluator.Snapshot, batch *hoistv1.UsageBatch) {
	for _, part := range batch.GetApplications() {
		part.Counts = slices.DeleteFunc(part.GetCounts(), func(c *hoistv1.VariantCount) bool {
			_, _, known := s.Flag(c.GetFlag())
			unknown := !known && evaluator.ValidKey(c.GetFlag()) // an edge reports bulk reads under a name that is not a key
			if unknown {
				part.UnknownKeys = append(part.UnknownKeys, &hoistv1.UnknownKeyCount{Key: c.GetFlag(), Count: c.GetCount()})
			}
			return unknown
		})
	}
}

// markDayOfUse marks the reported keys for the log, and returns those that are flags. It skips unknown keys: the subscriber may be stale,
// and callers must not be able to fill the log with arbitrary names.
func markDayOfUse(p *source.ServedEnvironment, r *hoistv1.ReportUseRequest) (known []string) {
	snapshot := p.Live.Snapshot()
	for _, key := range r.GetFlags() {
		if flag, _, ok := snapshot.Flag(key); ok {
			p.Use.Named(flag)
			known = append(known, key)
		}
	}
	if r.GetWhole() && !p.Filtered() {
		p.Use.Whole()
	}
	return known
}

// count counts a batch. Usage without an application gets the name of the caller's token.
func (u *usageReporter) count(ctx context.Context, scope model.Scope, caller auth.Caller, batch *hoistv1.UsageBatch) error {
	for _, part := range batch.GetApplications() {
		part.Application = cmp.Or(part.GetApplication(), usage.ApplicationOf(caller.Record(), nil).Name)
	}
	return u.sink.Accept(ctx, scope, batch)
}

// StaleVerdicts returns the verdicts of an environment's stale flags, for the weekly digest. It must not be called on an edge.
func (s *Server) StaleVerdicts(ctx context.Context, state *fsm.State, env *fsm.Environment) []cleanup.Verdict {
	return s.services.StaleVerdicts(ctx, state, env)
}
