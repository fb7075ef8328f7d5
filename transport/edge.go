package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// Followed is an environment that an edge serves, with the replica that subscribes to it.
type Followed struct {
	Tenant      string // empty: fsm.DefaultTenant
	Environment string
	Replica     *client.Replica          // already open; owned by the caller
	Federated   *source.FederatedSources // federated sources that serve some keys instead; may be nil
}

// EdgeConfig configures an edge. Followed is required. Undocumented fields have the same meaning as in Config.
type EdgeConfig struct {
	// Followed lists the environments. The first is the default for requests that specify none.
	Followed []Followed
	// Keyring holds the tokens that authenticate clients. The caller owns it.
	Keyring *auth.Keyring
	// NoAuth disables authentication, as in Config. Keyring is then optional.
	NoAuth bool
	// SampleContexts sends a sample of the contexts that the edge evaluates upstream, for the impact preview. The samples that SDKs opt in
	// to send are forwarded in any case.
	SampleContexts bool

	Logger       *slog.Logger
	Registry     *prometheus.Registry
	Version      string
	PublicPrefix string
	MaxStreams   int
	StreamAge    time.Duration
	NoFastPath   bool
	NoFlagd      bool
	NoUnleash    bool
	Traced       bool
	TraceEvery   int
}

// NewEdge returns a read-only server that evaluates and streams the replicas' data. Its subscribers may be other edges. The caller owns the
// replicas and must close them after the server.
func NewEdge(cfg EdgeConfig) (*Server, error) {
	if len(cfg.Followed) == 0 {
		return nil, errors.New("transport: EdgeConfig.Followed: at least one environment is required")
	}
	e := &edge{
		replicas:  map[model.Scope]*client.Replica{},
		federated: map[model.Scope]*source.FederatedSources{},
		heads:     map[model.Scope]*upstreamRevision{},
	}
	for _, f := range cfg.Followed {
		if f.Tenant == "" {
			f.Tenant = fsm.DefaultTenant
		}
		scope := model.Scope{Tenant: f.Tenant, Environment: f.Environment}
		if f.Environment == "" || f.Replica == nil || e.replicas[scope] != nil {
			return nil, fmt.Errorf("transport: EdgeConfig.Followed: invalid entry %q: expected a unique environment name and a replica",
				f.Environment)
		}
		e.replicas[scope], e.order = f.Replica, append(e.order, scope)
		e.heads[scope] = newUpstreamHead(f.Replica)
		if f.Federated != nil {
			e.federated[scope] = f.Federated
		}
	}
	if cfg.Keyring == nil && !cfg.NoAuth {
		return nil, errors.New("transport: EdgeConfig.Keyring is required unless NoAuth is set")
	}
	if !cfg.NoAuth {
		e.keyring = cfg.Keyring
	}
	if cfg.Keyring == nil {
		cfg.Keyring = auth.EmptyKeyring()
	}
	s, err := newServer(Config{
		Store: fsm.NewStore(), Logger: cfg.Logger, Registry: cfg.Registry, Version: cfg.Version,
		PublicPrefix: cfg.PublicPrefix, MaxStreams: cfg.MaxStreams, StreamAge: cfg.StreamAge,
		NoAuth: cfg.NoAuth, NoFastPath: cfg.NoFastPath,
		Traced: cfg.Traced, TraceEvery: cfg.TraceEvery, NoFlagd: cfg.NoFlagd, NoUnleash: cfg.NoUnleash,
		Events: e,
	}, e, cfg.Keyring)
	if err != nil {
		return nil, err
	}
	s.environments.Federated = e.federated
	if cfg.SampleContexts {
		s.environments.Remember()
	} else {
		s.environments.RememberReported()
	}
	s.relayClients(e)
	s.relayUsage(e)
	s.auth.Defaults = &auth.Defaults{Tenant: []string{e.order[0].Tenant}, Environment: []string{e.order[0].Environment}}
	err = s.mount(func(d *routeTable) { s.mountEdgeRoutes(d, cfg.Keyring) })
	return s, errors.Join(err, s.cfg.Registry.Register(newEdgeCollector(e)))
}

// edge implements source.Source on top of replicas. Each environment arrives over its own stream and therefore has its own position.
type edge struct {
	replicas  map[model.Scope]*client.Replica
	federated map[model.Scope]*source.FederatedSources
	heads     map[model.Scope]*upstreamRevision
	order     []model.Scope // in configuration order; the first is the default
	keyring   *auth.Keyring // nil if authentication is disabled
}

// replica returns the replica of scope, or else the default one. Errors and some other responses report a position without a known
// environment.
func (e *edge) replica(scope model.Scope) *client.Replica {
	if r := e.replicas[scope]; r != nil {
		return r
	}
	return e.replicas[e.order[0]]
}

// Live implements source.Source, as do the methods below.
func (e *edge) Live(tenant, environment string) (*evaluator.Live, bool) {
	r := e.replicas[model.Scope{Tenant: tenant, Environment: environment}]
	if r == nil {
		return nil, false
	}
	return r.Live(), true
}

func (e *edge) LiveWithEarlyKills(scope model.Scope) *evaluator.Live {
	return e.replica(scope).LiveWithEarlyKills()
}

func (e *edge) At(scope model.Scope) (epoch string, revision uint64) {
	p := e.replica(scope).Position()
	return p.Epoch, p.Revision
}

// Await implements source.Source. Revisions of different epochs are not comparable, so a restore ends the wait with an error.
func (e *edge) Await(ctx context.Context, scope model.Scope, revision uint64) error {
	r := e.replica(scope)
	epoch := r.Position().Epoch
	if err := r.Wait(ctx, epoch, revision); err != nil {
		return err
	}
	if now := r.Position(); now.Epoch != epoch {
		return source.RestoredError(epoch, now.Epoch, now.Revision)
	}
	return nil
}

func (e *edge) Use(scope model.Scope) *client.Use { return e.replica(scope).Use() }

// Exposed implements service.Events. It queues the exposure for the upstream servers, which count it.
func (e *edge) Exposed(scope model.Scope, flag string, r *evaluator.Result, c *evaluator.Context) {
	replica := e.replica(scope)
	if known, _, ok := replica.Live().Snapshot().Flag(flag); ok {
		replica.Events().Exposed(known, r, c)
	}
}

// Record implements service.Events. It forwards the batch and returns the upstream's response.
func (e *edge) Record(ctx context.Context, scope model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	replica := e.replicas[scope]
	if replica == nil {
		return nil, e.Missing(scope)
	}
	ctx, cancel := context.WithTimeout(ctx, limit.WriteDeadline)
	defer cancel()
	if server := replica.Upstream(); server != nil {
		r.Environment = scope.Environment
		r.FromAnyone = r.GetFromAnyone() || e.keyring == nil
		out, err := server.Events.Record(ctx, r)
		if err == nil {
			return out, nil
		}
		switch connect.CodeOf(err) {
		case connect.CodeUnauthenticated, connect.CodePermissionDenied, connect.CodeNotFound:
			return nil, &model.Error{
				Kind:   model.KindDenied,
				Op:     "record events",
				Detail: "the upstream rejected the events of this edge; check the edge's token",
				Err:    err,
			}
		case connect.CodeInvalidArgument:
			return nil, &model.Error{
				Kind:   model.KindMalformed,
				Op:     "record events",
				Detail: "the upstream cannot decode this batch",
				Err:    err,
			}
		}
	}
	return nil, &model.Error{
		Kind:   model.KindOverloaded,
		Op:     "record events",
		Detail: "the upstream of this edge cannot accept events now; send the batch again",
	}
}

func (e *edge) Age(scope model.Scope) time.Duration { return e.replica(scope).Position().Age() }

func (e *edge) Current(context.Context) error {
	return &model.Error{Kind: model.KindMalformed, Op: "read", Target: "consistency",
		Detail: "an edge does not support linearizable reads; set min_revision, or use a server"}
}

func (e *edge) Past(model.Scope, string, uint64) (*evaluator.Snapshot, error) {
	return nil, &model.Error{
		Kind:   apierror.KindUnimplemented,
		Op:     "read an earlier revision",
		Detail: "an edge does not keep earlier revisions; use a server",
	}
}

func (e *edge) Preview(model.Scope, source.Draft) (before, after *evaluator.Snapshot, err error) {
	return nil, nil, &model.Error{
		Kind:   apierror.KindUnimplemented,
		Op:     "preview a change",
		Detail: "an edge does not support previews; use a server",
	}
}

// Missing implements source.Source. It distinguishes a configured environment that has no data yet from one that this edge does not serve.
func (e *edge) Missing(scope model.Scope) error {
	if r := e.replicas[scope]; r != nil {
		return &model.Error{Kind: apierror.KindNotReady, Detail: "this edge has no data yet: " + waitReason(r.Status())}
	}
	names := make([]string, 0, len(e.order))
	for _, s := range e.order {
		names = append(names, s.Tenant+"/"+s.Environment)
	}
	return problem.Lookup(model.ObjectEnvironment, scope.Environment, &model.Error{Kind: model.KindNotFound, Op: "find environment",
		Detail: "this edge follows " + strings.Join(names, ", ") + " only"})
}

func waitReason(s client.Status) string {
	if s.Err == nil {
		return "waiting for the first snapshot"
	}
	return s.Err.Error()
}

// Behind implements source.Source. An edge has no peers to compare itself with.
func (e *edge) Behind() bool { return false }

// CaughtUp implements source.Source.
func (e *edge) CaughtUp(context.Context) error { return nil }

// Waiting implements source.Source. An edge reports the reason per environment, through Missing.
func (e *edge) Waiting() string { return "" }

// Health implements source.Source. An edge is ready when it has data for every environment and the tokens of its clients. A disconnected
// edge stays ready, because it keeps serving its last data.
func (e *edge) Health() (ok bool, detail string, age time.Duration) {
	ok = true
	var all []string
	for _, scope := range e.order {
		s := e.replicas[scope].Status()
		age = max(age, s.Age())
		text := scope.Environment + ": epoch " + s.Epoch + ", revision " + source.FormatRevision(s.Revision)
		if s.Epoch == "" {
			ok, text = false, scope.Environment+": no data yet"
		}
		if !s.Connected {
			text += ", not connected: " + waitReason(s)
			if s.Epoch != "" {
				text += ", serving data that is " + s.Age().Round(time.Second).String() + " old"
			}
		}
		if unread := e.replicas[scope].Unreadable(); len(unread) > 0 {
			text += ", needs a newer release of this edge to read " + strings.Join(unread[:min(len(unread), 5)], ", ")
			if len(unread) > 5 {
				text += fmt.Sprintf(" and %d others", len(unread)-5)
			}
		}
		all = append(append(all, text), e.federated[scope].Problems()...)
	}
	if e.keyring != nil {
		known, text := e.keyring.Health()
		if ok = ok && known; text != "" {
			all = append(all, text)
		}
	}
	return ok, strings.Join(all, "; "), age
}

// describeWithoutNames is the detail of Health for a caller without a token. It omits the errors of upstreams, which can quote names.
func (e *edge) describeWithoutNames() string {
	var all []string
	for _, scope := range e.order {
		s := e.replicas[scope].Status()
		text := "epoch " + s.Epoch + ", revision " + source.FormatRevision(s.Revision)
		if s.Epoch == "" {
			text = "no data yet"
		}
		if !s.Connected {
			text += ", not connected"
		}
		if len(e.replicas[scope].Unreadable()) > 0 {
			text += ", needs a newer release of this edge"
		}
		if len(e.federated[scope].Problems()) > 0 {
			text += ", a source has a problem"
		}
		all = append(all, text)
	}
	if e.keyring != nil {
		if known, problem := e.keyring.Health(); !known {
			all = append(all, "tokens: none are known, so all clients are rejected")
		} else if problem != "" {
			all = append(all, "tokens: disconnected")
		}
	}
	return strings.Join(append(all, "names and reasons are in the edge's log, and in the response to a request with its token"), "; ")
}
