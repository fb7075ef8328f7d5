// Package demo implements "hoist demo": a cluster of real processes under load, with independent checks that no data is lost.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/system/secrets"
)

// The flags that the shop rolls out in production.
const (
	healthyFlag     = "image-cdn"
	brokenFlag      = "new-tax-service"
	longRolloutFlag = "one-page-checkout" // its rollout takes a day, so that a late visitor still finds one in progress
)

// After the default duration, a demo without --chaos writes and adds experiment users idleSlowdown times less often.
const (
	defaultDuration = 3 * time.Minute
	idleSlowdown    = 20
)

// demonstration is one run of `hoist demo`: three server processes, their load, and the final checks.
type demonstration struct {
	chaos     bool
	proxied   bool // --traffic
	duration  time.Duration
	rate      int
	killEvery time.Duration
	log       string // --log-store of the servers

	children         []*processes.Server
	tokens           *command.Tokens
	traffic          *traffic        // evaluates flags
	writes           *writeVerifier  // writes configs and verifies them
	subscribers      *subscribers    // measure propagation latency
	flipper          *flipper        // writes through the CLI
	killer           *killer         // runs only with --chaos
	shop             *installation   // what a visitor sees
	metrics          *shopMetrics    // reports error rates for the rollouts
	healthy          *canary         // expected to complete
	poisoned         *canary         // expected to roll back
	effect           *demoExperiment // experiment whose variants differ
	none             *demoExperiment // experiment whose variants do not differ
	startedAt        time.Time
	canariesFinished bool // the canaries were not interrupted
}

// Command returns "hoist demo".
func Command(a *command.App) *cobra.Command {
	r := &demonstration{}
	c := &cobra.Command{
		Use: "demo", Short: "Run a cluster of 3 servers with a sample shop and traffic, and check that nothing is lost",
		Long: `Start three server processes on loopback with the installation of a web shop: flags in three environments, simulated
applications, a change request to approve, a schedule and a rollout that takes a day. Two canaries start at 10 percent. The healthy one
advances by the shop's error rate, and completes. The broken one is rolled back by request health: the SDK's counts of failed requests. Of
two experiments, one finds a better variant in a minute or two, and the other has no difference to find. You can change any flag in the
web UI. A simulated approver approves your change requests and promotions after a few seconds.

The checks run in the tenant demo-checks: they evaluate flags at a fixed rate on all servers, write continuously, and toggle a flag from
another process. --chaos also kills and restarts the leader every few seconds. Without it, writes slow down after three minutes. The demo
ends after three minutes, or --duration. Its data is in a temporary directory, which is deleted afterwards.

Definitions:
  evaluation   is sent to one server and also to the next after an error or 0.2 s without a response, like a real client.
               It fails if no server responds within 10 s. A note counts those that took more than 2 s.
  backward     a response with an older revision than the same server process had returned before the request was sent, or a read that
               requires the revision of a write acknowledged by another server and does not reflect it.
  lost         an acknowledged write that is missing at the next write, or on any server at the end.
  unknown      a write that was not acknowledged within 10 s.
  failover     the time from SIGKILL to the next acknowledged write.
  propagation  the time from the leader's timestamp on a change until a subscriber of each server has received it.
  share        the percentage of a canary's users who received the candidate. withdrawn: the time from the candidate's first failed
               request until it was last served.

The exit code is 0 if both canaries ended as expected, the broken one reached no more users than its step allowed (plus 0.5 points), no
evaluation failed, no write was lost, no read went backward, and all servers ended with the same state. A canary in which you
intervened may end in any way.

--traffic runs a different scenario and needs haproxy on the PATH. Two versions of a shop run behind HAProxy, with the files of
examples/proxies. The new version is broken and is rolled back based on HAProxy's counters. Then it is repaired and rolled out fully. The exit
code is 0 if both rollouts ended that way, the broken version received no more requests than its step allowed (plus 0.5 points), and no other
request failed.`,
		Example: "  hoist demo\n  hoist demo --duration 0\n  hoist demo --chaos --duration 20s -o json\n  hoist demo --traffic",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.rate < 1 || r.killEvery < time.Second {
				return failure.Usage(cmd, "--rate must be at least 1 and --kill-every at least 1s")
			}
			if r.log != string(storage.Bolt) && r.log != string(storage.WAL) {
				return failure.Usage(cmd, "--log-store must be bolt or wal")
			}
			if changed := cmd.Flags().Changed; r.proxied && (r.chaos || changed("duration") || changed("kill-every")) {
				return failure.Usage(cmd, "--traffic cannot be combined with --chaos, --kill-every or --duration")
			}
			if _, err := exec.LookPath("haproxy"); r.proxied && err != nil {
				return failure.New("apt install haproxy, or brew install haproxy", "--traffic needs HAProxy: %v", err)
			}
			return runDemo(cmd.Context(), a, r)
		},
	}
	f := c.Flags()
	f.BoolVar(&r.chaos, "chaos", false, "kill the leader every few seconds")
	f.BoolVar(&r.proxied, "traffic", false, "instead, shift real requests between two versions behind HAProxy")
	input.DurationFlag(f, &r.duration, "duration", 0, defaultDuration, "how long to run; 0 runs until Ctrl-C")
	f.IntVar(&r.rate, "rate", 2000, "evaluations per second, or requests per second with --traffic")
	input.DurationFlag(f, &r.killEvery, "kill-every", 0, 4*time.Second, "time between a recovery and the next kill")
	f.StringVar(&r.log, "log-store", string(storage.Bolt), "Raft log store of the servers: bolt or wal")
	return a.Printing(c, "table", "json")
}

// runDemo starts the cluster, runs the load, and checks the result.
func runDemo(ctx context.Context, a *command.App, r *demonstration) (err error) {
	dir, err := os.MkdirTemp("", "hoist-demo-")
	if err != nil {
		return fmt.Errorf("creating the demo's directory: %w", err)
	}
	r.children, err = processes.New(dir, processes.ClusterSize)
	if err != nil {
		return err
	}
	defer func() {
		for _, c := range r.children {
			err = errors.Join(err, c.Stop())
		}
		if err != nil {
			a.Notef("the servers' data and logs are kept in %s", dir)
			return
		}
		err = os.RemoveAll(dir)
	}()
	if err := startCluster(ctx, a, r, dir); err != nil {
		return err
	}
	for _, c := range r.children {
		defer remote.SaveToken(a.Variables, c.HTTP, r.tokens.Admin)() // saves the token now; the deferred function removes the file
	}
	if r.proxied {
		return runProxied(ctx, a, r, dir)
	}
	r.metrics, err = startShopMetrics()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.metrics.close()) }()
	asVisitor := r.children[0].Node
	if err := prepareChecks(ctx, r.children); err != nil {
		return err
	}
	if err := r.openShop(ctx); err != nil {
		return err
	}
	if err := printWelcome(ctx, a, r, asVisitor); err != nil {
		return err
	}
	loadErr := runLoad(ctx, a, r)
	// Ctrl-C stops the load, but the checks still run.
	result, err := r.verify(context.WithoutCancel(ctx))
	if err := errors.Join(loadErr, err); err != nil {
		return err
	}
	if slow := r.traffic.slow.Load(); slow > 0 {
		a.Notef("note: %d of the evaluations took more than %s; if the machine is busy, lower --rate", slow, slowEvaluation)
	}
	return showResult(a, result)
}

// startCluster creates a secrets key in dir, starts the servers, creates the first tokens, and waits until all commands are accepted.
func startCluster(ctx context.Context, a *command.App, r *demonstration, dir string) (err error) {
	keyFile := filepath.Join(dir, "secrets.key")
	if err := os.WriteFile(keyFile, secrets.NewKey(), 0o600); err != nil {
		return fmt.Errorf("creating the demo's secrets key: %w", err)
	}
	a.Notef("Starting %d servers …", len(r.children))
	a.Timeout = 20 * time.Second
	for _, c := range r.children {
		c.Log, c.NeedsTokens = r.log, true
		c.Variables = append(c.Variables, "HOIST_SERVER__ARCHIVE_RETENTION="+archiveRetention, "HOIST_SERVER__SECRETS_KEY_FILE="+keyFile,
			"HOIST_SERVER__NOTIFICATION_ALLOWLIST=127.0.0.1") // the demo's Prometheus, for checksTenant
		if r.duration == 0 { // the level info logs every write
			c.Variables = append(c.Variables, "HOIST_SERVER__LOG_LEVEL=warn")
		}
		if err := c.Start(); err != nil {
			return err
		}
	}
	r.tokens, err = processes.MakeTokens(ctx, r.children)
	if err != nil {
		return err
	}
	return awaitStateVersion(ctx, r.children)
}

// awaitStateVersion waits until the servers have agreed on the newest state version. Until then, they reject templates and experiments.
func awaitStateVersion(ctx context.Context, children []*processes.Server) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, c := range children {
		for {
			status, err := c.Status(ctx)
			if err == nil && status.GetClusterVersion() == fsm.StateVersion {
				break
			}
			if !timing.SleepUntil(ctx, time.Now().Add(50*time.Millisecond)) {
				return errors.Join(fmt.Errorf("waiting for %s to join the cluster: %w", c.Name, ctx.Err()), err, c.Alive())
			}
		}
	}
	return nil
}

// openShop installs the shop, starts its long rollout and its experiments, and prepares its canaries.
func (d *demonstration) openShop(ctx context.Context) (err error) {
	var addresses []string
	for _, c := range d.children {
		addresses = append(addresses, c.Node.Base)
	}
	admin, hold := d.children[0].Node.Target, canaryHold(d.duration)
	admin.Addr, admin.Tenant = strings.Join(addresses, ","), remote.DefaultTenant
	d.shop, err = installShop(ctx, admin, d.metrics.address(), hold)
	if err != nil {
		return err
	}
	storefront, errStorefront := d.shop.dialAs("storefront", addresses)
	checkout, errCheckout := d.shop.dialAs("checkout-service", addresses)
	if err := cmp.Or(errStorefront, errCheckout); err != nil {
		return err
	}
	d.healthy = &canary{flag: healthyFlag, template: "fast", hold: hold, shop: d.shop, servers: storefront, metrics: d.metrics}
	d.poisoned = &canary{flag: brokenFlag, template: "request-health", hold: hold, shop: d.shop, servers: checkout, metrics: d.metrics}
	d.effect, d.none = newExperiments()
	for _, e := range []*demoExperiment{d.none, d.effect} {
		e.shop, e.servers = d.shop, storefront
		if err := e.start(ctx); err != nil {
			return err
		}
	}
	if err := d.shop.setProductionPolicy(ctx); err != nil {
		return err
	}
	_, err = d.shop.startRollout(ctx, longRolloutFlag, "standard")
	return err
}

// pace returns the current length of an interval between writes or experiment users.
func (d *demonstration) pace(interval time.Duration) time.Duration {
	if d.chaos || time.Since(d.startedAt) < defaultDuration {
		return interval
	}
	return interval * idleSlowdown
}

// endMessage describes when the demo ends.
func (d *demonstration) endMessage() string {
	if d.duration == 0 {
		return "Ctrl-C ends the demo and checks that nothing was lost"
	}
	return fmt.Sprintf("the demo ends at %s or on Ctrl-C, and checks that nothing was lost",
		d.startedAt.Add(d.duration).Format(time.TimeOnly))
}

// runLoad runs the load and the leader kills until the duration has passed or Ctrl-C. The canaries may run longer, because their rollouts
// must finish. The applications, the subscribers and the board stop last.
func runLoad(ctx context.Context, a *command.App, r *demonstration) error {
	r.traffic, r.writes = newTraffic(r.children, r.rate), newWriteVerifier(r.children)
	r.subscribers, r.flipper = newSubscribers(r.children), &flipper{children: r.children}
	board := newBoard(a, r)
	r.healthy.logf, r.poisoned.logf = board.logf, board.logf
	r.killer = &killer{children: r.children, writes: r.writes, counter: r.writes.addCounter(), every: r.killEvery, logf: board.logf}
	untilInterrupt := ctx
	r.startedAt = time.Now()
	// The broken canary fails after half a minute in a long demo, and immediately in a short one.
	r.metrics.breaksAt = r.startedAt.Add((r.poisoned.hold - shortestHold) * 3 / 2)
	if r.duration > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, r.duration)
		defer stop()
	}
	// The subscribers and the board outlive the writers, so that they see the last writes. The applications outlive the canaries.
	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	var watchers, workers sync.WaitGroup
	for _, flag := range []string{longRolloutFlag, healthyFlag, brokenFlag} {
		status := &rolloutStatus{flag: flag, node: r.shop.admin, logf: board.pin()}
		watchers.Go(func() { pollUntilDone(watching, rolloutStatusInterval, status.poll, board.logf) })
	}
	approver := &simulatedApprover{node: r.shop.nodes[approvers], logf: board.logf}
	workers.Go(func() { pollUntilDone(ctx, approvalInterval, approver.poll, board.logf) })
	for _, c := range []*canary{r.healthy, r.poisoned} { // they stop when their rollouts end
		workers.Go(func() { c.run(untilInterrupt) })
	}
	for _, e := range []*demoExperiment{r.effect, r.none} {
		e.logf = board.pin()
		workers.Go(func() { e.run(ctx, r.pace) })
	}
	watchers.Go(func() { r.subscribers.run(watching) })
	watchers.Go(func() { board.run(watching) })
	workers.Go(func() { r.traffic.run(ctx) })
	workers.Go(func() { r.writes.run(ctx, 4, func() time.Duration { return r.pace(200 * time.Millisecond) }) })
	workers.Go(func() { r.flipper.run(ctx, func() time.Duration { return r.pace(2 * time.Second) }) })
	var loadErr, applicationsErr error
	watchers.Go(func() { applicationsErr = r.shop.runApplications(watching, r.metrics) })
	if r.chaos {
		workers.Go(func() { loadErr = r.killer.run(ctx) })
	}
	workers.Wait()
	stopWatching()
	watchers.Wait()
	r.canariesFinished = untilInterrupt.Err() == nil || r.healthy.rollout.GetEndedAt() != nil && r.poisoned.rollout.GetEndedAt() != nil
	return errors.Join(loadErr, applicationsErr)
}
