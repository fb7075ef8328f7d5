// Package server implements the server, edge and dev commands. It wires together the state store, the cluster node, the API and the rollout
// controller.
package server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/system/credential"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/transport/signon"
)

// Command returns "hoist server".
func Command(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "server", Short: "Run a server, alone or in a cluster",
		Long: `Run a server, alone or in a cluster. It serves evaluations as soon as its own data is loaded, with or without a leader.

Every setting can also be a HOIST_SERVER__* variable or a key in the --config file. Options override variables, and variables override the file.

SIGTERM stops the server gracefully: it fails readiness checks, keeps serving for drain_time, and transfers leadership. It remains a
member, so it only has to be started again. SIGHUP atomically reloads log_level, the certificate, the webhooks and metrics files,
secrets_key_file and notification_allowlist. The log then lists what changed, and which other settings need a restart.

Additional exit codes: 70 the disk failed, 71 this server's state diverged from the others', 72 it was removed from the cluster,
73 the data needs a newer hoist.`,
		Example: `  hoist server --bootstrap-expect 1
  hoist server --config hoist.yaml
  hoist server --config examples/cluster/node-1.yaml`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, _, err := loadSettings(a, cmd)
			if err != nil {
				return err
			}
			return serve(cmd.Context(), a, s, func() (settings, error) {
				s, _, err := loadSettings(a, cmd)
				return s, err
			})
		},
	}
	settingsFlags(c.Flags())
	return command.StopsWithStdin(c)
}

// serve runs a server until ctx ends or a fatal error occurs. It first reads all files that the settings refer to, so that a configuration
// error is reported before a port or the data directory is opened. reloadSettings is called on SIGHUP.
func serve(ctx context.Context, a *command.App, s settings, reloadSettings func() (settings, error)) error {
	hangups, stop := notifySIGHUP() // first, because an unhandled SIGHUP ends the process
	defer stop()
	recent := &recentLog{}
	logger, err := newLogger(a, s.LogLevel, recent)
	if err != nil {
		return err
	}
	credential.SetLogger(logger)
	if err := outbound.SetCAFile(s.OutboundCAFile); err != nil {
		return command.OutboundCAError("outbound_ca_file", err)
	}
	key, err := s.gossipKey()
	if err != nil {
		return err
	}
	sizes, err := s.sizes()
	if err != nil {
		return err
	}
	stateQuota, err := s.stateQuota()
	if err != nil {
		return err
	}
	via, err := s.dialVia()
	if err != nil {
		return err
	}
	window, err := parseDuration("downgrade_window", s.DowngradeWindow)
	if err != nil {
		return err
	}
	drainTime, err := s.drainTime()
	if err != nil {
		return err
	}
	retention, err := s.archiveRetention()
	if err != nil {
		return err
	}
	certReloader, err := openCertificate(s.certificateFiles(), logger)
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if err := registerLibraryMetrics(registry); err != nil {
		return err
	}
	hooks, err := readIntegrations(s.WebhooksFile, s.MetricsFile)
	if err != nil {
		return err
	}
	targets, err := s.startupTargetConfig(logger)
	if err != nil {
		return err
	}
	hooks.targets.Store(targets)
	workloads, err := s.workloads()
	if err != nil {
		return err
	}
	hooks.workloads.Store(workloads)
	if err := registry.Register(reloadFailureGauge(hooks)); err != nil {
		return err
	}
	issuer, err := s.signOn()
	if err != nil {
		return err
	}
	if problem := issuer.IgnoredRoles(); problem != "" {
		// A server with data must start, because its cluster may need it for a quorum.
		if _, err := os.Stat(filepath.Join(s.DataDir, storage.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
			return s.openSignInError(problem)
		}
		logger.Error(problem+"; it is ignored", "fix", command.RestrictSignInHint)
	}
	if warning := s.prefixWarning(issuer); warning != "" {
		logger.Warn(warning)
	}
	if err := monitorTLS(ctx, certReloader, registry, logger); err != nil {
		return err
	}
	if err := s.checkS3Credentials(ctx); err != nil {
		return err
	}
	scheduled, err := newBackups(&s, registry, logger)
	if err != nil {
		return err
	}
	exportConfig, err := s.exportConfig()
	if err != nil {
		return err
	}
	stopMetrics, err := serveMetrics(ctx, s.MetricsHTTP, registry, certReloader, logger)
	if err != nil {
		return err
	}
	defer stopMetrics()
	running, err := Start(ctx, Config{
		HTTP: s.HTTP, Registry: registry, Integrations: hooks, PublicPrefix: s.PublicPrefix, PublicURL: s.PublicURL,
		SignOn: issuer, NoAuth: s.InsecureNoAuth, NoFastPath: s.NoFastPath, NoPreview: s.NoPreview,
		NoFlagd: s.NoFlagd, NoUnleash: s.NoUnleash, Export: exportConfig,
		TraceEvery: s.TraceEvery, beforeServing: s.createSecretsKey,
		setup:       productionSetup{scheduled, hooks, drainTime, retention, issuer.IgnoredRoles()}.report,
		Debug:       (&debugInfo{s, recent}).handler(),
		Certificate: certReloader,
		Cluster: cluster.Config{
			ClusterName: s.ClusterName, NodeName: s.NodeName, DataDir: s.DataDir, LogStore: storage.LogKind(s.LogStore),
			PeerAddr: s.Peer, PeerAdvertise: s.PeerAdvertise, GossipAddr: s.Gossip, GossipAdvertise: s.GossipAdvertise,
			APIAddr: s.HTTPAdvertise, GossipKey: key, Insecure: s.Insecure, Join: s.Join, BootstrapExpect: s.BootstrapExpect,
			DefaultKey: func() []byte { return defaultGossipKey(a.Variables, logger) },
			Profile:    cluster.Profile(s.Profile), Logger: logger,
			DiskReserve: sizes.reserve, DiskBallast: sizes.ballast, DialVia: via, DowngradeWindow: window,
			ArchiveRetention: retention, StateQuota: stateQuota,
		}})
	if err != nil {
		return err
	}
	logger.Info("serving", "http", running.Address(), "peer", s.Peer, "gossip", s.Gossip, "data_dir", s.DataDir, "version", build.Version)
	if !s.InsecureNoAuth {
		go running.announceBootstrap(ctx)
	}
	r := &reloader{app: a, running: s, hasKey: running.node.HasKey, integrations: hooks, certReloader: certReloader, logger: logger}
	go func() {
		// The loop ends when stop closes the channel.
		for range hangups {
			r.reload(reloadSettings())
		}
	}()
	if !s.InsecureNoAuth { // a server that is started without authentication may lack the file
		publisher := &bindingsPublisher{node: running.node, store: running.store, current: hooks.workloads.Load, logger: logger}
		if s.DataDir != "" {
			publisher.path = filepath.Join(s.DataDir, lastLoadFile)
		}
		go publisher.run(ctx)
	}
	for _, b := range scheduled {
		b.Start(ctx, running.node)
	}
	return running.serveUntilDone(ctx, drainTime)
}

// signOn reads the OIDC configuration. It returns nil if oidc_file is not set.
func (s *settings) signOn() (*signon.Config, error) {
	if s.OIDCFile == "" {
		return nil, nil
	}
	c, err := signon.ReadWithURL(s.OIDCFile, s.PublicURL)
	if err != nil {
		return nil, failure.New("fix the file; docs/operations/sign-in.md has examples", "oidc_file %s: %v", s.OIDCFile, err)
	}
	return c, nil
}

// openSignInError rejects an oidc_file that gives a role to every account of its issuer.
func (s *settings) openSignInError(problem string) error {
	return failure.New(command.RestrictSignInHint, "oidc_file %s: %s", s.OIDCFile, problem)
}

// gossipKey reads the 32-byte key that all servers share. It returns nil if gossip_key_file is not set.
func (s *settings) gossipKey() ([]byte, error) {
	if s.GossipKeyFile == "" {
		return nil, nil
	}
	return readGossipKey(s.GossipKeyFile)
}

func readGossipKey(path string) ([]byte, error) {
	const remedy = "copy the file from another server; for a new cluster only: openssl rand -hex 32 > "
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, failure.New(remedy+path, "gossip_key_file: %v", err)
	}
	key, err := input.GossipKey(data)
	if err != nil {
		return nil, failure.New(remedy+path, "invalid gossip_key_file %s: %v", path, err)
	}
	return key, nil
}
