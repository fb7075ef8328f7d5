package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/federation"
)

// edgeOptions holds the options of `hoist edge`.
type edgeOptions struct {
	upstreams, environments                             []string // the first environment is the default for requests
	http, tenant, token, dataDir                        string   // token is for the upstreams; clients send their own
	publicPrefix, logLevel, proxiesFile, sourcesFile    string
	insecure, insecureUpstream, behindProxy, noFastPath bool
	noFlagd, noUnleash, sampleContexts                  bool
	exposureAttributes                                  []string
	traceEvery                                          int
	cacheWait, drainTime                                time.Duration
	certificate                                         certificate.Files // for the edge's own API
	tlsMinVersion, metricsHTTP                          string
	trust                                               client.TLSFiles // for the upstreams
}

// Edge returns "hoist edge".
func Edge(a *command.App) *cobra.Command {
	o := &edgeOptions{}
	c := &cobra.Command{
		Use:   "edge",
		Short: "Run a read-only relay that evaluates flags close to applications",
		Long: `Subscribe to environments of a server or another edge, and serve evaluations from memory. An edge is read-only and stores one small file per
environment.

Clients use their own tokens. An edge has the hashes of the tokens that are valid in its environments, so it authenticates requests without
contacting a server. A revoked token is rejected within seconds.

If no upstream is reachable, an edge starts and serves from its files. The Hoist-Age-Ms response header, /readyz?verbose and the metric
hoist_edge_age_seconds report the age of the data. Requests that specify no environment use the first --env. The edge prints its address on
standard output as soon as it serves. Port 0 selects a free port.`,
		Example: `  HOIST_TOKEN=$(cat edge.token) hoist edge --upstream https://10.0.0.1:7700,https://10.0.0.2:7700 --ca-file ca.pem --env production
  HOIST_TOKEN=$(hoist token create --kind edge -e dev,staging) hoist edge --upstream 127.0.0.1:7700 --env dev,staging --data-dir /var/lib/hoist-edge
  hoist edge --upstream https://edge.internal:7710 --ca-file ca.pem --env production --http 127.0.0.1:7720`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(o.upstreams) == 0 {
				return failure.Usage(cmd, "--upstream is required")
			}
			if len(o.exposureAttributes) > 32 ||
				slices.ContainsFunc(o.exposureAttributes, func(name string) bool { return name == "" || name[0] == '/' }) {
				return failure.Usage(cmd, "invalid --exposure-attributes: expected at most 32 names of top-level context attributes")
			}
			return runEdgeCommand(cmd.Context(), a, o)
		},
	}
	f := c.Flags()
	f.StringSliceVar(&o.upstreams, "upstream", nil,
		"URLs of upstream servers or edges, repeatable or separated by commas; the edge fails over between them")
	f.StringSliceVarP(&o.environments, "env", "e", []string{remote.DefaultEnvironment},
		"environments to subscribe to, repeatable or separated by commas")
	f.StringVar(&o.http, "http", "127.0.0.1:7710", "listen address")
	f.StringVar(&o.metricsHTTP, "metrics-http", "", metricsHTTPHelp)
	f.StringVar(&o.tenant, "tenant", remote.DefaultTenant, "tenant of the environments")
	f.StringVar(&o.token, "token", "", "token of kind edge that authenticates this edge to its upstreams (HOIST_TOKEN)")
	remote.TrustFlags(f, &o.trust)
	f.StringVar(&o.certificate.Cert, "tls-cert-file", "", "PEM certificate file; enables TLS and is reloaded when it changes")
	f.StringVar(&o.certificate.Key, "tls-key-file", "", "PEM private key file for --tls-cert-file")
	f.StringVar(&o.certificate.ClientCA, "tls-client-ca-file", "",
		"PEM file with CAs; requires every client to present a certificate signed by one of them (mTLS)")
	f.StringVar(&o.tlsMinVersion, "tls-min-version", tls12, "oldest TLS version that the edge accepts: 1.2 or 1.3")
	f.BoolVar(&o.behindProxy, "behind-proxy", false, behindProxyHelp)
	f.StringVar(&o.dataDir, "data-dir", "./hoist-edge", "directory for the cached state of each environment")
	input.DurationFlag(f, &o.cacheWait, "cache-wait", 0, time.Second,
		"how long to wait for an upstream at startup before serving the files in --data-dir; 0 serves them at once")
	input.DurationFlag(f, &o.drainTime, "drain-time", 0, 0, drainTimeHelp+" (default 0s)")
	f.StringVar(&o.proxiesFile, "proxies-file", "",
		"YAML file with the local proxies whose traffic split this edge sets from flags; docs/guides/proxies.md has an example")
	f.StringVar(&o.sourcesFile, "sources-file", "",
		"YAML file that lists flag keys to serve from another cluster, an OFREP server or a file; docs/operations/edge.md has an example")
	f.StringSliceVar(&o.exposureAttributes, "exposure-attributes", nil,
		"context attributes that this edge may send upstream if an experiment uses them as a covariate or breakdown (default: none)")
	f.StringVar(&o.publicPrefix, "public-prefix", "", "path under which a proxy publishes this edge, for example /flags")
	f.StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	f.BoolVar(&o.insecure, "insecure-no-auth", false, "disable authentication; requires a loopback address for --http")
	f.BoolVar(&o.insecureUpstream, "insecure-token", false, "allow sending --token without TLS to a non-loopback address")
	f.BoolVar(&o.noFastPath, "no-fast-path", false,
		"disable the optimized HTTP handling of evaluation requests, which makes them slower; for troubleshooting")
	f.BoolVar(&o.noFlagd, "no-flagd", false, "disable the flagd protocol")
	f.BoolVar(&o.noUnleash, "no-unleash", false, "disable the Unleash protocol")
	f.BoolVar(&o.sampleContexts, "sample-contexts", false,
		"send a sample of the evaluated contexts, with their values, to the servers, which use it to preview how many users a "+
			"change would affect")
	f.IntVar(&o.traceEvery, "trace-every", 1000, "trace one in this many evaluations if OTEL_* variables enable tracing; 0 for none")
	return command.StopsWithStdin(command.WithOutboundCA(c, "sources, proxy webhooks and traces"))
}

// runEdgeCommand runs an edge until ctx ends. It validates all settings before opening the port, and opens the port before subscribing. On
// a later failure it closes everything opened so far.
func runEdgeCommand(ctx context.Context, a *command.App, o *edgeOptions) (err error) {
	checkErr := cmp.Or(checkNoAuth(o.http, o.insecure), checkPrefix(o.publicPrefix), checkTLS(o.certificate, o.tlsMinVersion),
		checkEncrypted(o.http, o.certificate, o.behindProxy), o.checkLists())
	if checkErr != nil {
		return checkErr
	}
	o.token = cmp.Or(o.token, a.Variables.Get("HOIST_TOKEN"))
	if err := cmp.Or(input.CheckLine("the token", o.token), o.checkToken()); err != nil {
		return err
	}
	logger, err := newLogger(a, o.logLevel)
	if err != nil {
		return err
	}
	o.trust, err = remote.TrustOr(a.Variables, o.trust, remote.SavedContext{})
	if err != nil {
		return err
	}
	if _, err := remote.ReadTrust(o.trust); err != nil {
		return err
	}
	o.certificate.RequireTLS13 = o.tlsMinVersion == tls13
	certReloader, err := openCertificate(o.certificate, logger)
	if err != nil {
		return err
	}
	proxies, closeProxies, err := openProxies(o.proxiesFile, o.environments, logger)
	if err != nil {
		return err
	}
	defer closeProxies()
	traced, endTraces := startTraces(ctx, logger)
	defer endTraces()
	hangups, stop := notifySIGHUP()
	defer stop()
	go func() {
		for range hangups {
			o.reload(certReloader, logger)
		}
	}()
	if err := os.MkdirAll(o.dataDir, 0o700); err != nil {
		return failure.New("another --data-dir", "data_dir: %v", err)
	}
	sources, err := o.openSources(logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sources.Close()) }()
	registry := prometheus.NewRegistry()
	stopMetrics, err := serveMetrics(ctx, o.metricsHTTP, registry, certReloader, logger)
	if err != nil {
		return err
	}
	defer stopMetrics()
	listener, err := listen(ctx, o.http)
	if err != nil {
		return err
	}
	scheme := "http://"
	if certReloader != nil {
		scheme, listener = "https://", certReloader.Listen(listener)
	}
	tuneRuntime(edgeGCPercent, logger) // before anything is loaded
	followed, err := o.openReplicas(a.Variables, sources, logger)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	keyring, err := o.openKeyring(logger)
	if err != nil {
		return errors.Join(err, closeReplicas(followed), listener.Close())
	}
	registry.MustRegister(sources, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if err := monitorTLS(ctx, certReloader, registry, logger); err != nil {
		return errors.Join(err, closeReplicas(followed), closeKeyring(keyring), listener.Close())
	}
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: followed, Logger: logger, Registry: registry, Version: build.Version, PublicPrefix: o.publicPrefix,
		Keyring: keyring, NoAuth: o.insecure, NoFastPath: o.noFastPath, Traced: traced, TraceEvery: o.traceEvery,
		NoFlagd: o.noFlagd, NoUnleash: o.noUnleash, SampleContexts: o.sampleContexts,
	})
	if err != nil {
		return errors.Join(err, closeReplicas(followed), closeKeyring(keyring), listener.Close())
	}
	awaitUpstream(ctx, followed, keyring, o.cacheWait)
	fmt.Fprintln(a.Stdout, scheme+listener.Addr().String())
	logger.Info("serving", "http", listener.Addr().String(), "upstreams", o.upstreams,
		"environments", o.environments, "version", build.Version)
	serving, stopServing := afterDrain(ctx, server, o.drainTime, logger)
	defer stopServing()
	stopProxies := syncProxies(serving, proxies, followed, logger)
	serveErr := serveEdge(serving, server, listener, followed, logger.With("upstreams", o.upstreams))
	stopProxies()
	if serveErr == nil {
		logger.Info("stopping: finishing requests")
	}
	// close the API first, so that no request uses a closed replica
	return errors.Join(serveErr, server.Close(), closeReplicas(followed), closeKeyring(keyring))
}

// reload handles SIGHUP by reloading the certificate and the upstream CAs, either both or neither. They are also reloaded when their files
// change, so this mainly validates them immediately.
func (o *edgeOptions) reload(certReloader *certificate.Reloader, logger *slog.Logger) {
	_, err := o.trust.Config()
	changed := []string{}
	if certReloader != nil && err == nil {
		var use func() bool
		if use, err = certReloader.Prepare(o.certificate); err == nil && use() {
			changed = append(changed, "tls-cert-file")
		}
	}
	if err != nil {
		logger.Error("SIGHUP: reload failed; the edge keeps its current configuration", "error", err)
		return
	}
	logger.Info("SIGHUP: reloaded certificates and CAs", "changed", changed)
}

// awaitUpstream delays serving from the files until an upstream has responded, all have refused the connection, or the cache wait has
// ended. Connections queue on the listener meanwhile. An edge without files does not wait: it reports that it is not ready.
func awaitUpstream(ctx context.Context, followed []transport.Followed, keyring *auth.Keyring, cacheWait time.Duration) {
	deadline, connected := time.Now().Add(cacheWait), false
	for _, f := range followed {
		if f.Replica.Position().Epoch != "" && f.Replica.Ready(ctx) == nil {
			connected = connected || f.Replica.Status().Connected
		}
	}
	if keyring != nil && connected {
		select {
		case <-keyring.FirstUpdate():
		case <-time.After(time.Until(deadline)):
		case <-ctx.Done():
		}
	}
}

// serveEdge serves until ctx ends, or returns the error that stopped the server. Evaluations are served while environments are still
// loading.
func serveEdge(
	ctx context.Context, server *transport.Server, listener net.Listener, followed []transport.Followed, log *slog.Logger,
) error {
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	serving, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { freeMemoryAfterLoad(serving, followed) })
	for _, f := range followed {
		background.Go(func() { logStaleness(serving, f.Replica.Status, log.With("environment", f.Environment)) })
	}
	defer background.Wait() // runs after stop, which ends the goroutines
	defer stop()
	select {
	case <-ctx.Done():
		return nil
	case serveErr := <-served:
		return serveErr
	}
}

// freeMemoryAfterLoad returns the memory used for loading to the OS once all environments are ready. An edge allocates so little afterwards
// that the next collection could be minutes away.
func freeMemoryAfterLoad(ctx context.Context, followed []transport.Followed) {
	for _, f := range followed {
		if f.Replica.Ready(ctx) != nil {
			return // the edge is stopping
		}
	}
	runtime.GC() // a sync.Pool releases its objects only in the second collection, which FreeOSMemory runs
	debug.FreeOSMemory()
}

// checkLists trims spaces around list entries and validates the environments.
func (o *edgeOptions) checkLists() error {
	for i, upstream := range o.upstreams {
		o.upstreams[i] = strings.TrimSpace(upstream)
	}
	for i, environment := range o.environments {
		environment = strings.TrimSpace(environment)
		if environment == "" || slices.Contains(o.environments[:i], environment) {
			return failure.New("--env dev,staging", "invalid --env: environments must be unique and not empty")
		}
		o.environments[i] = environment
	}
	if len(o.environments) == 0 {
		return failure.New("--env dev,staging", "invalid --env: expected at least one environment")
	}
	return nil
}

// checkToken returns an error if the token would be sent over plain HTTP to another machine, unless --insecure-token is set.
func (o *edgeOptions) checkToken() error {
	if o.token == "" || o.insecureUpstream {
		return nil
	}
	for _, upstream := range o.upstreams {
		base, err := remote.BaseURL(upstream)
		if err != nil {
			return failure.New("--upstream https://hoist.example.com", "upstream: %v", err)
		}
		u, err := url.Parse(base)
		if err != nil {
			return failure.New("--upstream https://hoist.example.com", "upstream: %v", err)
		}
		if u.Scheme != "https" && !remote.Loopback(net.JoinHostPort(u.Hostname(), "0")) {
			return failure.New("an https upstream, or --insecure-token on a trusted network",
				"the token would be sent unencrypted to upstream %s", upstream)
		}
	}
	return nil
}

// openReplicas opens one replica per environment. Each caches its state in a file, so that the edge can start without an upstream. Tenant
// and environment names are escaped to prevent path traversal.
func (o *edgeOptions) openReplicas(vars input.Variables, sources *federation.Sources, logger *slog.Logger) ([]transport.Followed, error) {
	var out []transport.Followed
	for _, environment := range o.environments {
		name := url.PathEscape(o.tenant) + "." + url.PathEscape(environment) + ".flags"
		replica, err := client.OpenReplica(client.ReplicaConfig{
			Addresses: o.upstreams, TLS: o.trust, Token: o.token, Tenant: o.tenant, Environment: environment,
			CacheFile: filepath.Join(o.dataDir, name), Logger: logger.With("environment", environment), ReportUse: true,
			CacheWait: &o.cacheWait, ExposureAttributes: o.exposureAttributes,
			Application: cmp.Or(vars.Get("HOIST_APPLICATION"), "hoist-edge"), ApplicationVersion: build.Version, Edge: true,
		})
		if err != nil {
			return nil, errors.Join(failure.New("--upstream http://127.0.0.1:7700", "upstream: %v", err), closeReplicas(out))
		}
		out = append(
			out,
			transport.Followed{Tenant: o.tenant, Environment: environment, Replica: replica, Federated: sources.In(environment)},
		)
	}
	return out, nil
}

// openSources opens the sources in --sources-file, if it is set.
func (o *edgeOptions) openSources(logger *slog.Logger) (*federation.Sources, error) {
	cfg, _, err := readIntegration("sources_file", o.sourcesFile, federation.Parse)
	if err != nil {
		return nil, err
	}
	sources, err := federation.Open(*cfg, federation.Edge{
		Environments:  o.environments,
		DataDir:       o.dataDir,
		InsecureToken: o.insecureUpstream,
		Logger:        logger,
	})
	if err != nil {
		return nil, failure.New("fix the file; docs/operations/edge.md has examples", "sources_file %s: %v", o.sourcesFile, err)
	}
	return sources, nil
}

// openKeyring subscribes to the hashes of the valid tokens, so that clients are authenticated locally. It returns nil if authentication is
// disabled.
func (o *edgeOptions) openKeyring(logger *slog.Logger) (*auth.Keyring, error) {
	if o.insecure {
		return nil, nil
	}
	k, err := auth.OpenKeyring(auth.KeyringConfig{
		Addresses: o.upstreams, TLS: o.trust, Token: o.token, Tenant: o.tenant, Environments: o.environments,
		CacheFile: filepath.Join(o.dataDir, url.PathEscape(o.tenant)+".tokens"), Logger: logger,
	})
	if err != nil {
		return nil, failure.New("--upstream http://127.0.0.1:7700", "upstream: %v", err)
	}
	return k, nil
}

// closeKeyring closes k if it is not nil.
func closeKeyring(k *auth.Keyring) error {
	if k == nil {
		return nil
	}
	return k.Close()
}

// closeReplicas closes all replicas.
func closeReplicas(followed []transport.Followed) error {
	var all []error
	for _, f := range followed {
		all = append(all, f.Replica.Close())
	}
	return errors.Join(all...)
}
