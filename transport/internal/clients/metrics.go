package clients

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	scrapeTimeout = 2 * time.Second
	scrapeCache   = 5 * time.Second // any caller can request /metrics, so scrapes must not multiply into queries
	scrapeWorkers = 8
	// reportGrace is how long after a change a healthy client may still be missing it, as far as the servers know. A scrape does not ask
	// clients to confirm, so that takes their next periodic report and its relay through edges.
	reportGrace = 40 * time.Second
)

var (
	clientsDesc = prometheus.NewDesc(
		"hoist_clients",
		"Clients of an environment in the whole cluster, by state: current, lagging, rejected, silent or unconfirmed. Every server with clients reports the same value, so aggregate with max.",
		[]string{"tenant", "environment", "state"},
		nil,
	)
	lagDesc = prometheus.NewDesc(
		"hoist_client_lag_seconds",
		"Age of the oldest change that a lagging client of the environment has not confirmed; 0 for the first 40 s. hoist clients names the client.",
		[]string{"tenant", "environment"},
		nil,
	)
	partialDesc = prometheus.NewDesc(
		"hoist_clients_partial",
		"1 if a server is unreachable, behind, or lost its list of clients. Deliveries cannot be confirmed meanwhile; hoist clients shows the reason.",
		[]string{"tenant", "environment"},
		nil,
	)
)

// collector exports the cluster-wide view. A server's own registry would show every client that moved to another server as lagging.
type collector struct {
	directory *Directory

	mu       sync.Mutex // guards the fields below
	cached   []prometheus.Metric
	cachedAt time.Time
}

// Collector returns the metrics of the environments in which this server knows clients. No label has a value that a client chose.
func (d *Directory) Collector() prometheus.Collector { return &collector{directory: d} }

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	out <- clientsDesc
	out <- lagDesc
	out <- partialDesc
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.cachedAt) >= scrapeCache {
		c.cached = c.measureAll()
		c.cachedAt = time.Now()
	}
	for _, m := range c.cached {
		out <- m
	}
}

func (c *collector) measureAll() (all []prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	var workers sync.WaitGroup
	var mu sync.Mutex
	slots := make(chan struct{}, scrapeWorkers)
	for scope, e := range c.directory.registry.all() {
		if _, exists := c.directory.state.Live(scope.Tenant, scope.Environment); !exists || e.isEmpty() {
			continue
		}
		slots <- struct{}{}
		workers.Go(func() {
			defer func() { <-slots }()
			measured := c.measure(ctx, scope)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, measured...)
		})
	}
	workers.Wait()
	return all
}

func (c *collector) measure(ctx context.Context, scope model.Scope) (out []prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		out = append(out, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value,
			append([]string{scope.Tenant, scope.Environment}, labels...)...))
	}
	t := c.directory.head(scope)
	t.AwaitConnected = true // an alert must not resolve because a suspended client stays silent
	d, err := c.directory.check(ctx, t, false)
	if err != nil || len(d.Partial) > 0 {
		gauge(partialDesc, 1)
	} else {
		gauge(partialDesc, 0)
	}
	if err != nil {
		return out
	}
	var lag time.Duration
	for _, one := range d.Clients {
		switch {
		case one.State != Lagging || one.unreadable:
		case one.Lag < reportGrace:
			d.Counts[Lagging]--
			d.Counts[Current]++
		default:
			lag = max(lag, one.Lag)
		}
	}
	gauge(lagDesc, lag.Seconds())
	for _, state := range states {
		gauge(clientsDesc, float64(d.Counts[state]), state)
	}
	return out
}
