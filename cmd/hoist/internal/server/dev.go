package server

import (
	"context"
	"fmt"
	"os/signal"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// devOptions holds the options of `hoist dev`.
type devOptions struct {
	http, dataDir, logLevel, webhooks, metrics, tokenFile string // an empty dataDir keeps the state in memory
	insecure                                              bool   // --insecure-no-auth
	allowExternal                                         bool

	allowlist []string // --notification-allowlist
}

// Dev returns "hoist dev".
func Dev(a *command.App) *cobra.Command {
	d := &devOptions{}
	c := &cobra.Command{
		Use:   "dev [DIR|FILE]",
		Short: "Run a development server with the flags of a directory or file",
		Long: `Run a server that listens only on --http and keeps its state in memory unless --data-dir is set. The flags and segments of DIR or FILE are
loaded into the environment dev and reloaded whenever the files change. A reload writes only the definitions that changed, and states its
effect. Once they are loaded, the server is ready (/readyz) and prints its address, a link to the web UI, commands to try and three tokens:
admin (full access), server (for a backend) and client (for a web page on this machine). Port 0 selects a free port.

If standard output is not a terminal, it gets four lines: the address and the three tokens. The rest then goes to standard error.
Other hoist commands run by the same user find the admin token automatically. --token-file keeps the tokens across restarts, for scripts.`,
		Example: "  hoist dev\n  hoist dev examples/shop\n  hoist dev --http 127.0.0.1:0 --data-dir /tmp/hoist-dev\n" +
			"  hoist dev --token-file tokens.yaml &\n  export HOIST_TOKEN=$(sed -n 's/^admin: //p' tokens.yaml)",
		Args: command.Between(0, "DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := ""
			if len(args) == 1 {
				path = args[0]
			}
			return runDev(cmd.Context(), a, d, path)
		},
	}
	f := c.Flags()
	f.StringVar(&d.http, "http", remote.DefaultAddr, "listen address")
	f.StringVar(&d.dataDir, "data-dir", "", "store the state in this directory instead of in memory")
	f.StringVar(&d.tokenFile, "token-file", "", "store the tokens in this file and reuse them at every start")
	f.StringVar(&d.webhooks, "webhooks-file", "", "YAML file with webhooks, as for hoist server")
	f.StringSliceVar(&d.allowlist, "notification-allowlist", []string{"127.0.0.0/8", "::1"}, allowlistHelp)
	f.StringVar(&d.metrics, "metrics-file", "", "YAML file with metric providers, as for hoist server")
	f.StringVar(&d.logLevel, "log-level", "error", "debug, info, warn or error")
	f.BoolVar(&d.allowExternal, "allow-external", false, "create placeholders for segments and prerequisites that the files do not define")
	f.BoolVar(&d.insecure, "insecure-no-auth", false, "disable authentication; requires a loopback address for --http")
	return command.StopsWithStdin(command.WithOutboundCA(c, "webhooks and metric providers"))
}

// runDev starts a single-server cluster and loads the files through the public API. It parses the files before starting the server, so that
// errors are reported immediately. loaded makes /readyz fail until the flags have been written.
func runDev(ctx context.Context, a *command.App, d *devOptions, path string) error {
	if err := checkNoAuth(d.http, d.insecure); err != nil {
		return err
	}
	// SIGHUP from a closed terminal stops the server gracefully. nohup ignores the signal, and NotifyContext would undo that.
	if !signal.Ignored(syscall.SIGHUP) {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	logger, err := newLogger(a, d.logLevel)
	if err != nil {
		return err
	}
	hooks, err := readIntegrations(d.webhooks, d.metrics)
	if err != nil {
		return err
	}
	files := &devFiles{path: path, allowExternal: d.allowExternal}
	if path != "" {
		if err = files.read(a); err != nil {
			return err
		}
	}
	targets, err := d.targetConfig()
	if err != nil {
		return err
	}
	hooks.targets.Store(targets)
	var loaded atomic.Bool
	running, err := Start(ctx, Config{HTTP: d.http, Integrations: hooks, NoAuth: d.insecure, Loaded: &loaded, TraceEvery: 1,
		Registry: prometheus.NewRegistry(), OpenMetrics: true, setup: developmentSetup,
		Cluster: cluster.Config{NodeName: "dev", DataDir: d.dataDir, BootstrapExpect: 1, Logger: logger}})
	if err != nil {
		return err
	}
	forget, err := announce(ctx, a, running, d, files, &loaded)
	defer forget() // also on error, since the token may already have been saved
	if err != nil {
		if closed := running.Close(); closed != nil {
			logger.Error("shutdown failed", "error", closed)
		}
		return err
	}
	return running.serveUntilDone(ctx, 0)
}

// announce loads the files, and prints the greeting and the lines for scripts. forget deletes the token that was saved for the user's other
// hoist commands.
func announce(
	ctx context.Context, a *command.App, running *Instance, d *devOptions, files *devFiles, loaded *atomic.Bool,
) (forget func(), err error) {
	forget = func() {}
	addr := running.Address()
	w := remote.Target{Addr: dialAddress(addr), Tenant: remote.DefaultTenant, Environment: remote.DefaultEnvironment}
	made := &command.Tokens{}
	if !d.insecure {
		if made, err = d.tokens(ctx, w, running.BootstrapSecret()); err != nil {
			return forget, err
		}
		forget = remote.SaveToken(a.Variables, w.Addr, made.Admin)
	}
	w.Token = made.Admin
	n, err := remote.Dial(w)
	if err != nil {
		return forget, err
	}
	if err := loadFiles(ctx, a, n, files); err != nil {
		return forget, err
	}
	g, err := newGreeting(ctx, a, n, d, files, made)
	if err != nil {
		return forget, err
	}
	loaded.Store(true)
	if output.IsTerminal(a.Stdout) {
		g.write(a.Stdout, true)
	} else {
		g.write(a.Stderr, false)
		fmt.Fprintln(a.Stdout, "http://"+addr)
		if !d.insecure {
			fmt.Fprint(a.Stdout, made.Lines())
		}
	}
	if files.path != "" {
		go files.watch(ctx, a, n)
	}
	return forget, nil
}

// tokens returns the tokens for this run. An in-memory server gets new tokens unless --token-file is set. A server with a data directory
// keeps the tokens of its first start, whose secrets are in a file next to the data, because the state holds only hashes.
func (d *devOptions) tokens(ctx context.Context, w remote.Target, secret string) (*command.Tokens, error) {
	switch {
	case d.tokenFile != "":
		return loadOrCreateTokens(ctx, w, d.tokenFile, secret)
	case d.dataDir != "":
		return loadOrCreateTokens(ctx, w, filepath.Join(d.dataDir, "dev-tokens.yaml"), secret)
	}
	return command.MakeTokens(ctx, w, command.NewSeed(), secret)
}

// loadFiles waits for a leader and loads the files. It states the effect only if a data directory already had flags, which the files may
// overwrite.
func loadFiles(ctx context.Context, a *command.App, n *remote.Node, files *devFiles) error {
	a.Timeout = 30 * time.Second
	if err := remote.AwaitLeader(ctx, n); err != nil || files.path == "" {
		return err
	}
	stored, err := countFlags(ctx, n)
	if err != nil {
		return err
	}
	_, err = files.load(ctx, a, n, stored > 0)
	return err
}
