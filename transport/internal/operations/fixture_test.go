package operations_test

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// The default environments, in promotion order. Production is protected.
var (
	dev        = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	staging    = model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
	production = model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}
)

// fixture holds the operations of one server without Raft, HTTP or a disk. It works in a synctest bubble.
type fixture struct {
	*operations.Operations
	t      *testing.T
	node   *directNode
	cfg    operations.Config
	served *source.ServedEnvironments
	admin  auth.Caller // the owner "admin", with the admin role in every tenant
	serial int         // makes token IDs and request IDs unique
}

// newFixture returns a fixture at the newest state version. The edits run before the dependencies that use Peers and Source are created.
func newFixture(t *testing.T, edits ...func(*operations.Config)) *fixture {
	t.Helper()
	return newFixtureAtVersion(t, fsm.StateVersion, edits...)
}

// newFixtureAtVersion returns a fixture whose cluster runs the given state version.
func newFixtureAtVersion(t *testing.T, version int, edits ...func(*operations.Config)) *fixture {
	t.Helper()
	store := fsm.NewStore()
	f := &fixture{t: t, node: &directNode{store: store}}
	f.applyAsSystem(fsm.BootstrapCommands("s1", "c1c1c1c1-0000-4000-8000-000000000002", "6f1c2d3e-0000-4000-8000-000000000001")[0])
	if version > fsm.OldestStateVersion {
		f.applyAsSystem(fsm.RaiseVersion{Version: version})
	}
	cfg := operations.Config{Store: store, Node: f.node, Source: source.NewLocal(store, f.node), Peers: &peers.Local{},
		Memory: limit.NewMemory(), Logger: slog.New(slog.DiscardHandler), Plans: parsedPlans{}, Calendars: zonedCalendars{}}
	for _, edit := range edits {
		edit(&cfg)
	}
	if cfg.Auth == nil {
		cfg.Auth = auth.New(auth.StateTokens{Store: store}, cfg.Source, false, cfg.Logger)
	}
	cluster := cmp.Or[peers.Cluster](cfg.Peers, &peers.Local{})
	roster, err := peers.OpenRoster(cluster, "")
	require.NoError(t, err)
	meters, err := sharedMeters()
	require.NoError(t, err)
	cohorts, err := metrics.NewCohorts(prometheus.NewRegistry(), store)
	require.NoError(t, err)
	f.served = source.NewServedEnvironments(cfg.Source, meters, cohorts, cfg.Events.Events)
	f.served.Remember()
	impact.ServeContexts(cluster, f.served)
	cfg.Clients = clients.NewDirectory(&f.served.Clients, cluster, roster, cfg.Source,
		func(tenant string) []*fsm.Token { return store.State().Tokens(tenant) }, func(model.Scope, uint64) {},
		func(model.Scope, *fsm.Token, string) bool { return false })
	cfg.Usage = usage.Open(usage.Config{State: store.State, Peers: cluster, Roster: roster, Logger: cfg.Logger})
	f.served.Usage, cfg.Events.ServedEnvironments = cfg.Usage, f.served
	cfg.Previews = operations.NewPreviewer(f.served, cluster, make(operations.Semaphore, 1))
	f.cfg, f.Operations = cfg, operations.New(cfg)
	t.Cleanup(f.Close)
	f.admin = f.callerWithGrant(model.Grant{Owner: "admin", Role: model.RoleAdmin, Everywhere: true})
	return f
}

// sharedMeters returns the metrics of all fixtures. No operation reads them.
var sharedMeters = sync.OnceValues(func() (*metrics.Set, error) { return metrics.New(prometheus.NewRegistry(), "test") })

func (f *fixture) state() *fsm.State { return f.cfg.Store.State() }

// env returns the current state of an environment, which must exist.
func (f *fixture) env(scope model.Scope) *fsm.Environment {
	f.t.Helper()
	env, err := source.FindEnvironment(f.state(), scope)
	require.NoError(f.t, err)
	return env
}

// caller creates an admin token with a role and an optional scope, such as "tag:shop", and returns its caller.
func (f *fixture) caller(owner string, role model.Role, scope ...string) auth.Caller {
	f.t.Helper()
	return f.callerWithGrant(model.Grant{Owner: owner, Role: role, Scope: scope})
}

// callerWithGrant creates a token and returns its caller. The defaults are the default tenant and an admin token.
func (f *fixture) callerWithGrant(grant model.Grant) auth.Caller {
	f.t.Helper()
	grant.Tenant, grant.Kind = cmp.Or(grant.Tenant, fsm.DefaultTenant), cmp.Or(grant.Kind, model.TokenAdmin)
	f.serial++
	id := fmt.Sprintf("token%07d", f.serial)
	credential := model.FormatCredential(grant.Kind, id, strings.Repeat("s", model.TokenSecretLength))
	digest := model.CredentialDigest(credential)
	f.apply(fsm.CreateToken{ID: id, Digest: hex.EncodeToString(digest[:]), Grant: grant})
	caller, err := f.cfg.Auth.CallerOf(http.Header{"Authorization": {"Bearer " + credential}})
	require.NoError(f.t, err)
	return caller
}

// request returns a request with at most one set of options. All requests have the same fingerprint, so a repeated request ID is a retry.
func (f *fixture) request(caller auth.Caller, options ...*hoistv1.WriteOptions) operations.Request {
	return operations.NewRequest(caller, cmp.Or(options...), "request")
}

// apply applies a command as the user "setup", who has no token. It bypasses the operations, and the command must succeed.
func (f *fixture) apply(c fsm.Command) fsm.Receipt {
	f.t.Helper()
	return f.applyAs(model.Actor{Kind: model.ActorUser, ID: "setup"}, c)
}

func (f *fixture) applyAsSystem(c fsm.Command) fsm.Receipt {
	f.t.Helper()
	return f.applyAs(model.Actor{Kind: "system"}, c)
}

func (f *fixture) applyAs(actor model.Actor, c fsm.Command) fsm.Receipt {
	f.t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	p := &fsm.Proposal{Actor: actor, Command: command}
	if actor.Kind != "system" {
		f.serial++
		p.RequestID = fmt.Sprintf("setup-%d", f.serial)
	}
	receipt, err := f.node.commit(f.t.Context(), p)
	require.NoError(f.t, err)
	return receipt
}

// putFlags stores flags directly.
func (f *fixture) putFlags(scope model.Scope, flags ...*evaluator.Flag) {
	f.t.Helper()
	for _, flag := range flags {
		f.apply(fsm.PutFlag{Scope: scope, Flag: flag})
	}
}

// booleanFlag returns an enabled flag that serves the variant "on" and has the off variant "off".
func booleanFlag(t *testing.T, key string, tags ...string) *evaluator.Flag {
	t.Helper()
	flag := decodeFlag(t, `{"key":"`+key+`","type":"boolean","enabled":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`)
	flag.Tags = tags
	return flag
}

func decodeFlag(t *testing.T, document string) *evaluator.Flag {
	t.Helper()
	flag, err := evaluator.DecodeFlag([]byte(document))
	require.NoError(t, err)
	return flag
}

// requireRejected checks the kind of an error as the API reports it, and that its text contains the phrase.
func requireRejected(t *testing.T, err error, kind model.Kind, phrase string) {
	t.Helper()
	require.ErrorContains(t, err, phrase)
	known := apierror.From(err)
	require.NotNil(t, known, "%v", err)
	require.Equal(t, kind, known.Kind, "%v", err)
}

// directNode is a single-server log that applies each proposal immediately. Set its fields only while no operation runs.
type directNode struct {
	store *fsm.Store
	mu    sync.Mutex // serializes commits
	index uint64

	now           time.Time                 // the time of the next entries; zero: time.Now
	proposals     []fsm.Proposal            // what the operations have proposed
	beforePropose func(*fsm.Proposal) error // may apply a concurrent write, or fail the proposal
	readIndex     func() error              // may apply the writes that the server lacks, or fail the read
}

func (n *directNode) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	if n.beforePropose != nil {
		if err := n.beforePropose(p); err != nil {
			return fsm.Receipt{}, err
		}
	}
	n.mu.Lock()
	n.proposals = append(n.proposals, *p)
	n.mu.Unlock()
	return n.commit(ctx, p)
}

func (n *directNode) commit(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	stamped := *p
	stamped.At = cmp.Or(n.now, time.Now()).UnixMilli()
	var out fsm.Outcome
	err := changecheck.Submit(ctx, n.store.State, &stamped, func(validated *fsm.Proposal) error {
		n.index++
		out = n.store.Apply([]fsm.Entry{{Index: n.index, Term: 1, Data: validated.Encode()}})[0]
		return out.Err
	})
	return out.Receipt, err
}

func (n *directNode) ReadIndex(context.Context) (uint64, error) {
	if n.readIndex != nil {
		if err := n.readIndex(); err != nil {
			return 0, err
		}
	}
	return n.store.State().Index(), nil
}

func (n *directNode) Age() time.Duration { return 0 }

// parsedPlans parses plans and budgets as a server does. It implements none of the optional interfaces of Plans.
type parsedPlans struct{}

func (parsedPlans) Parse(document []byte) (*model.Plan, []string, error) {
	plan, err := rollout.ParsePlan(document)
	if err != nil {
		return nil, nil, err
	}
	return plan, rollout.Warnings(plan), nil
}

func (parsedPlans) ParseBudget(document []byte) (*model.Budget, error) {
	return rollout.ParseBudget(document)
}

// zonedCalendars resolves cron expressions and local times as a server does.
type zonedCalendars struct{}

func (zonedCalendars) Next(cron, zone string, t time.Time) (time.Time, error) {
	calendar, err := rollout.NewCalendar(cron, zone)
	if err != nil {
		return time.Time{}, err
	}
	return calendar.Next(t)
}

func (zonedCalendars) Local(shown time.Time, zone string) (time.Time, error) {
	return rollout.Local(shown, zone)
}
