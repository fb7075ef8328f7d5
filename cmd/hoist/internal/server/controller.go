// This file connects the rollout controller to the API, webhooks, metric providers and Prometheus.

package server

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/notify/webhook"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/access"
	"github.com/hoistflags/hoist/transport/signon"
)

// plans parses rollout plans and error budgets for the API. It also validates them against this server's configuration: every webhook must
// exist, and every metric address must be allowed.
type plans struct{ *integrations }

// Parse parses a plan and returns warnings about settings that are valid but probably unintended.
func (p plans) Parse(document []byte) (*model.Plan, []string, error) {
	plan, err := rollout.ParsePlan(document)
	if err != nil {
		return nil, nil, err
	}
	for i, text := range plan.Notify {
		if name := strings.TrimPrefix(text, model.NotifyWebhook); !slices.Contains(p.current.Load().receivers.Names(), name) {
			return nil, nil, model.Problems{{Field: fmt.Sprintf("/notify/%d", i), Code: "plan.notify", Message: fmt.Sprintf(
				"webhook %q not found in this server's webhooks_file", name)}}
		}
	}
	for _, m := range plan.Metrics() {
		if m.Provider().Address == "" {
			continue // the servers collect this metric themselves
		}
		if err := p.current.Load().providers.Allows(m.Provider()); err != nil {
			return nil, nil, model.Problems{{Field: "/metrics/" + m.Name, Code: "plan.address", Message: err.Error()}}
		}
	}
	for at, g := range plan.StepGates() {
		if !g.QueriesServer() {
			continue
		}
		if err := p.current.Load().providers.Allows(g.Metric().Provider()); err != nil {
			return nil, nil, model.Problems{{Field: at, Code: "plan.address", Message: err.Error()}}
		}
	}
	return plan, rollout.Warnings(plan), nil
}

// Allows returns an error if the tenant may not use one of the plan's webhooks or addresses.
func (p plans) Allows(tenant string, plan *model.Plan) error {
	for i, name := range plan.Receivers() {
		if !p.current.Load().receivers.Serves(name, tenant) {
			return model.Problems{{Field: fmt.Sprintf("/notify/%d", i), Code: "plan.notify", Message: fmt.Sprintf(
				"webhook %q is restricted to other tenants in webhooks_file", name)}}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	return p.checkPrivateAddresses(ctx, tenant, plan)
}

// MetricSources returns the names of the entries of metrics_file.
func (p plans) MetricSources() []string { return p.current.Load().providers.Names() }

// ParseBudget parses an environment's error budget.
func (p plans) ParseBudget(document []byte) (*model.Budget, error) {
	budget, err := rollout.ParseBudget(document)
	if err != nil {
		return nil, err
	}
	if err := p.current.Load().providers.Covers(budget.Endpoint()); err != nil {
		return nil, model.Problems{{Field: "/address", Code: "plan.address", Message: err.Error()}}
	}
	return budget, nil
}

// ProbeGuard measures each metric of a guard once, through the same clients as the controller.
func (p plans) ProbeGuard(ctx context.Context, environment string, g *model.Guard) ([]string, error) {
	return providers.Open(p.integrations).ProbeGuard(ctx, environment, g)
}

// ProbeBaselines is ProbeGuard, and also returns the baselines for the write.
func (p plans) ProbeBaselines(
	ctx context.Context, state *fsm.State, env *fsm.Environment, g *model.Guard,
) (map[string]model.Measurement, []string, error) {
	return providers.Open(p.integrations).ProbeBaselines(ctx, state, env, g)
}

// integrations holds the webhooks that rollouts notify and the metric providers that they query. SIGHUP replaces both while rollouts run,
// so callers must load the pointer on every use.
type integrations struct {
	current atomic.Pointer[loadedIntegrations]
	targets atomic.Pointer[targetConfig] // for notification targets; also replaced by SIGHUP

	workloads atomic.Pointer[signon.Workloads] // from workloads_file; every SIGHUP stores a new pointer; nil without a file

	reloadError atomic.Pointer[error] // of the last SIGHUP; nil if it has succeeded, or if there was none
}

// loadedIntegrations is the immutable, parsed content of both files.
type loadedIntegrations struct {
	receivers *webhook.Registry // from webhooks_file
	providers *access.Registry  // from metrics_file: allowed addresses and their tokens

	webhooksSum, metricsSum [sha256.Size]byte // file hashes, to detect changes
}

// readIntegrations reads both files. An empty path yields no webhooks or no metric sources.
func readIntegrations(webhooksFile, metricsFile string) (*integrations, error) {
	loaded, err := loadIntegrations(webhooksFile, metricsFile)
	if err != nil {
		return nil, err
	}
	c := &integrations{}
	c.current.Store(loaded)
	c.targets.Store(&targetConfig{sender: webhook.NewTargets(nil, outbound.Allowlist{}),
		network: access.NewNetwork(outbound.Allowlist{}, nil)})
	return c, nil
}

func loadIntegrations(webhooksFile, metricsFile string) (*loadedIntegrations, error) {
	l := &loadedIntegrations{}
	var err error
	l.receivers, l.webhooksSum, err = readIntegration("webhooks_file", webhooksFile, webhook.Parse)
	if err != nil {
		return nil, err
	}
	l.providers, l.metricsSum, err = readIntegration("metrics_file", metricsFile, access.Parse)
	return l, err
}

// Deliver sends a notification to its webhook. It implements notify.Notifier.
func (i *integrations) Deliver(ctx context.Context, n *fsm.Notification) error {
	return i.current.Load().receivers.Deliver(ctx, n)
}

// IsChat implements notify.ChatNotifier.
func (i *integrations) IsChat(receiver string) bool {
	return i.current.Load().receivers.IsChat(receiver)
}

// Listens reports whether any webhook subscribes to change events. With Listeners it implements notify.Audience.
func (i *integrations) Listens() bool { return i.current.Load().receivers.Listens() }

// Listeners returns the names of the webhooks that subscribe to the event.
func (i *integrations) Listeners(e *notify.Event) []string {
	return i.current.Load().receivers.Listeners(e)
}

// RoundTrip sends a metric query. It implements http.RoundTripper for the metric providers' clients.
func (i *integrations) RoundTrip(r *http.Request) (*http.Response, error) {
	return i.targets.Load().network.Send(i.current.Load().providers, r)
}

// manualPages maps each file setting to the manual page that documents it.
var manualPages = map[string]string{
	"webhooks_file": "docs/guides/webhooks.md",
	"metrics_file":  "docs/guides/metric-sources.md",
	"proxies_file":  "docs/guides/proxies.md",
	"sources_file":  "docs/operations/edge.md",
}

// readIntegration reads and parses one file. An empty path yields the defaults. setting is the name to use in errors.
func readIntegration[B any](setting, path string, parse func([]byte) (*B, error)) (parsed *B, sum [sha256.Size]byte, err error) {
	if path == "" {
		parsed, err = parse(nil)
		return parsed, sum, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, sum, failure.New("another "+setting, "%s: %v", setting, err)
	}
	if parsed, err = parse(data); err != nil {
		return nil, sum, failure.New("fix the file; "+manualPages[setting]+" has examples", "%s %s: %v", setting, path, err)
	}
	return parsed, sha256.Sum256(data), nil
}

// controllerMeters holds the metrics of the rollout controller.
type controllerMeters struct {
	decisions     *prometheus.CounterVec
	failures      *prometheus.CounterVec
	notifications *prometheus.CounterVec
}

// newControllerMeters registers the controller's metrics and the rollout count per phase. It returns nil if registry is nil.
func newControllerMeters(registry *prometheus.Registry, store *fsm.Store) (rollout.Meters, error) {
	if registry == nil {
		return nil, nil
	}
	m := &controllerMeters{
		decisions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_rollout_decisions_total",
			Help: "Rollout transitions made by this server's controller. hoist rollout explain shows the reasons."}, []string{"verdict"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_metric_query_errors_total",
			Help: "Rollout measurements that failed. While this grows, rollouts do not advance: check the metric provider and its token."},
			[]string{"provider"}),
		notifications: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_notices_sent_total",
			Help: "Notification delivery attempts by this server as leader. Many failures mean that the receiver is down or rejects them."},
			[]string{"receiver", "outcome"}),
	}
	for _, c := range []prometheus.Collector{
		m.decisions, m.failures, m.notifications, newOutboxMeter(store), phaseCollector{store, prometheus.NewDesc(
			"hoist_rollouts", "Active rollouts by phase. Paused rollouts need an operator: see hoist rollout list.",
			[]string{"phase"}, nil)},
	} {
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *controllerMeters) Decided(action model.RolloutAction) {
	m.decisions.WithLabelValues(string(action)).Inc()
}

func (m *controllerMeters) Queried(provider string, failed bool) {
	if failed {
		m.failures.WithLabelValues(provider).Inc()
	}
}

func (m *controllerMeters) Delivered(receiver string, failed bool) {
	outcome := "delivered"
	if failed {
		outcome = "failed"
	}
	m.notifications.WithLabelValues(receiver, outcome).Inc()
}

// outboxMeter reports pending and dropped notifications. It reads the counts from the replicated state at each scrape, so all servers
// report the same values.
type outboxMeter struct {
	store            *fsm.Store
	waiting, dropped *prometheus.Desc
}

func newOutboxMeter(store *fsm.Store) outboxMeter {
	return outboxMeter{
		store,
		prometheus.NewDesc(
			"hoist_notices_waiting",
			"Notifications that have not been delivered yet. If this keeps growing, the receiver is down, and notifications will eventually be dropped.",
			[]string{"receiver"},
			nil,
		),
		prometheus.NewDesc("hoist_notices_dropped_total",
			"Notifications that expired or were displaced by newer ones. hoist audit list shows the changes that the receiver missed.",
			[]string{"receiver"}, nil),
	}
}

func (m outboxMeter) Describe(out chan<- *prometheus.Desc) { out <- m.waiting; out <- m.dropped }

func (m outboxMeter) Collect(out chan<- prometheus.Metric) {
	state := m.store.State()
	for _, r := range state.Receivers() {
		if t, ok := state.TargetOfQueue(r.Name); ok && r.Name == t.TestQueue() {
			continue // a failed test is not a lost notification
		}
		out <- prometheus.MustNewConstMetric(m.waiting, prometheus.GaugeValue, float64(len(r.Waiting())), r.Name)
		out <- prometheus.MustNewConstMetric(m.dropped, prometheus.CounterValue, float64(r.Dropped), r.Name)
	}
}

// phaseCollector counts active rollouts by phase at each scrape.
type phaseCollector struct {
	store *fsm.Store
	desc  *prometheus.Desc
}

func (p phaseCollector) Describe(out chan<- *prometheus.Desc) { out <- p.desc }

func (p phaseCollector) Collect(out chan<- prometheus.Metric) {
	// Report 0 for phases without rollouts, because an absent series looks like missing data.
	count := map[model.Phase]int{model.PhaseProgressing: 0, model.PhaseHolding: 0, model.PhasePaused: 0}
	state := p.store.State()
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			for _, r := range env.LiveRollouts() {
				if r.Phase.Live() {
					count[r.Phase]++
				}
			}
		}
	}
	for phase, n := range count {
		out <- prometheus.MustNewConstMetric(p.desc, prometheus.GaugeValue, float64(n), string(phase))
	}
}

// startController runs the rollout controller until stopController is called, which waits for it to exit. It does not use the context of
// Start, so that Close controls the shutdown order.
func (i *Instance) startController(store *fsm.Store, c *integrations, meters rollout.Meters, publicURL string) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	controller := &rollout.Controller{
		Store:     store,
		Cluster:   i.node,
		Clients:   i.api,
		Meters:    meters,
		Logger:    i.logger,
		Notifier:  c,
		Audience:  c,
		Starts:    c,
		Sources:   providers.Open(c),
		PublicURL: publicURL,
	}
	go func() {
		defer close(done)
		if err := controller.Run(ctx); err != nil {
			i.logger.Error("the rollout controller failed", "error", err)
		}
	}()
	i.stopController = func() { cancel(); <-done }
}
