// This file assembles a server in dependency order: listener, node, API, rollout controller.

package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/export"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/quota"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/service"
	"github.com/hoistflags/hoist/transport/signon"
)

// Config configures a server.
type Config struct {
	HTTP    string         // listen address of the API
	Cluster cluster.Config // Store, Version and Registerer are filled in

	Integrations *integrations         // webhooks and metric providers; nil means neither
	Registry     *prometheus.Registry  // nil disables metrics
	SignOn       *signon.Config        // OIDC single sign-on; nil disables it
	PublicURL    string                // for links in notifications; empty: that of SignOn, if any
	PublicPrefix string                // path under which a proxy publishes the API
	Certificate  *certificate.Reloader // API certificate; nil disables TLS
	NoAuth       bool                  // disables authentication
	OpenMetrics  bool                  // serves all metrics without a token
	NoFastPath   bool                  // serves all requests with net/http, for troubleshooting
	NoFlagd      bool                  // disables the flagd protocol
	NoUnleash    bool                  // disables the Unleash protocol
	NoPreview    bool                  // keeps no recent contexts for impact previews
	NoCounts     bool                  // does not count evaluations, for benchmarks
	TraceEvery   int                   // traces one in this many evaluations; 0 for none
	Debug        http.Handler          // serves /debug/; may be nil
	Export       *export.Config        // event export, which requires Registry; nil disables it
	Loaded       *atomic.Bool          // if not nil, the server is not ready until this is true

	beforeServing func(context.Context, *cluster.Node, *Config) // called once the node is open; may be nil

	setup func(*fsm.State, *limit.Memory) *hoistv1.ServerSetup // reports the settings that "hoist doctor" checks; may be nil

	now func() time.Time // the collector's clock, for tests that cannot wait for metric windows; nil uses real time
}

// Instance is a running server: a cluster node, its API and the rollout controller.
type Instance struct {
	store          *fsm.Store
	node           *cluster.Node
	api            *transport.Server
	events         *events // event collector
	listener       net.Listener
	secret         *bootstrap.Secret
	served         <-chan error // receives the error that stopped the API
	stopController func()       // waits for the controller to exit
	endTraces      func()       // flushes pending spans
	logger         *slog.Logger
}

// Start starts a server. It opens the listener first, because a port conflict is the most common error and the node advertises the address
// to its peers. Evaluations that arrive while the node loads its data wait until it is ready.
func Start(ctx context.Context, c Config) (*Instance, error) {
	listener, err := listen(ctx, c.HTTP)
	if err != nil {
		return nil, err
	}
	if c.Cluster.APIAddr == "" {
		c.Cluster.APIAddr = listener.Addr().String()
	}
	if c.Certificate != nil {
		if !strings.Contains(c.Cluster.APIAddr, "://") {
			c.Cluster.APIAddr = "https://" + c.Cluster.APIAddr // commands that query every server connect to this address
		}
		listener = c.Certificate.Listen(listener)
	}
	early := transport.Listen(listener, transport.ListenerConfig{Logger: c.Cluster.Logger, NoFastPath: c.NoFastPath})
	i, err := startComponents(ctx, early, c)
	if err != nil {
		return nil, errors.Join(err, early.Close())
	}
	i.listener = listener
	return i, nil
}

// startComponents starts the node, the API and the rollout controller, while the listener queues evaluations and rejects writes. Finally it
// hands the listener to the API. Any failure after the node was opened closes the node, which locks the data directory.
func startComponents(ctx context.Context, early *transport.Listener, c Config) (*Instance, error) {
	tuneRuntime(serverGCPercent, c.Cluster.Logger) // before loading the data, which allocates heavily
	memory := limit.NewMemory()                    // reads the limit that tuneRuntime has set
	if c.Integrations == nil {
		var err error
		c.Integrations, err = readIntegrations("", "")
		if err != nil {
			return nil, err
		}
	}
	cfg := c.Cluster
	cfg.Store, cfg.Version = fsm.NewStore(), build.Version
	if c.Registry != nil {
		cfg.Registerer = c.Registry
	}
	if cfg.StateQuota.Source != quota.FromSetting {
		cfg.StateQuota = quotaForMemory()
	}
	cfg.ClaimMemory = func() (func(int64) error, func()) { return claimSnapshotMemory(memory) }
	ballast := make([]byte, loadingBallast) // kept alive until the data is loaded; see loadingBallast
	node, err := cluster.Open(ctx, cfg)
	runtime.KeepAlive(ballast)
	if err != nil {
		return nil, err
	}
	secret, err := bootstrap.New(cfg.DataDir, cfg.Logger)
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	if c.beforeServing != nil {
		c.Cluster = cfg
		c.beforeServing(ctx, node, &c)
	}
	meters, err := newControllerMeters(c.Registry, cfg.Store)
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	events, err := startEvents(&c, node, cfg.Store)
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	var setup func() *hoistv1.ServerSetup
	if c.setup != nil {
		setup = func() *hoistv1.ServerSetup { return c.setup(cfg.Store.State(), memory) }
	}
	traced, endTraces := startTraces(ctx, cfg.Logger)
	api, err := transport.NewCore(transport.Config{
		Store: cfg.Store, Node: node, Ledger: auditArchiveOf(node.AuditArchive()),
		Rollouts: auditArchiveOf(node.Rollouts()), Calendars: calendars{},
		Admin: membership{node, c.Certificate, events.exporter, setup}, Plans: plans{c.Integrations},
		Judge: experimentAnalyzer{c.Integrations}, Events: events, Logger: cfg.Logger, Registry: c.Registry, Version: build.Version,
		PublicPrefix: c.PublicPrefix, SignOn: c.SignOn, NoAuth: c.NoAuth, NoFastPath: c.NoFastPath,
		NoPreview: c.NoPreview, OpenMetrics: c.OpenMetrics, Loaded: c.Loaded, Debug: c.Debug,
		NoFlagd: c.NoFlagd, NoUnleash: c.NoUnleash, Memory: memory, Peers: node, Notifications: c.Integrations, DataDir: cfg.DataDir,
		NoEvaluationCounts: c.NoCounts, Traced: traced, TraceEvery: c.TraceEvery, Workloads: &c.Integrations.workloads,
		Bootstrap: secret,
	})
	if err != nil {
		return nil, errors.Join(err, events.Close(), node.Close())
	}
	i := &Instance{node: node, store: cfg.Store, api: api, events: events, endTraces: endTraces, logger: cfg.Logger, secret: secret}
	// Every server runs a controller, which acts only while its node is the leader.
	i.startController(cfg.Store, c.Integrations, meters, c.publicURL())
	i.served = early.Open(api)
	return i, nil
}

// auditArchiveOf adapts an archive of audit events or rollout history to the API. It returns an untyped nil for a nil archive, because an
// interface that holds a nil pointer is not nil.
func auditArchiveOf(l *archive.Archive) service.Ledger {
	if l != nil {
		return l
	}
	return nil
}

// Address returns the listen address of the API.
func (i *Instance) Address() string { return i.listener.Addr().String() }

// BootstrapSecret returns the secret with which this process can create the first token.
func (i *Instance) BootstrapSecret() string { return i.secret.Value() }

// announceBootstrap logs how to create the first token if the cluster has none. It waits for a linearizable read, because a server that
// is catching up has no tokens either.
func (i *Instance) announceBootstrap(ctx context.Context) {
	for !i.store.State().Bootstrapped() {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := i.node.ReadIndex(attempt)
		cancel()
		if state := i.store.State(); err == nil && state.Epoch() != "" && !state.Bootstrapped() {
			i.logger.Info("this cluster has no token yet: run `hoist token bootstrap` on this machine, then `hoist ui` with that token")
			return
		}
		if !timing.SleepUntil(ctx, time.Now().Add(250*time.Millisecond)) {
			return
		}
	}
}

// serveUntilDone serves until drainTime after ctx ends, or until the node or the API fails. Then it closes the instance.
func (i *Instance) serveUntilDone(ctx context.Context, drainTime time.Duration) error {
	ctx, stop := afterDrain(ctx, i.api, drainTime, i.logger)
	defer stop()
	go releaseIdleMemory(ctx)
	limitCollectionRate(ctx)
	var cause error
	select {
	case <-ctx.Done():
		i.logger.Info("stopping: transferring leadership and finishing requests")
	case cause = <-i.node.Fatal():
	case cause = <-i.served:
	}
	return errors.Join(cause, i.Close())
}

// Close stops the rollout controller and the API before the node, so that neither uses a closed node. The event collector stops after the
// API, which feeds it, and before the node, which stores its events.
func (i *Instance) Close() error {
	i.stopController()
	defer i.endTraces()
	return errors.Join(i.api.Close(), i.events.Close(), i.node.Close())
}

// publicURL returns the URL at which browsers reach the server, without a trailing slash, or "".
func (c *Config) publicURL() string {
	if c.SignOn != nil {
		return c.SignOn.URL
	}
	return strings.TrimSuffix(c.PublicURL, "/")
}
