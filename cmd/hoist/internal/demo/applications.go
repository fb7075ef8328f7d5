package demo

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// application is a simulated service of the shop. It evaluates flags with the Go SDK, which reports the usage and counts requests.
type application struct {
	Name            string   `yaml:"name"`
	Version         string   `yaml:"version"`
	Environment     string   `yaml:"environment"`
	Instances       int      `yaml:"instances"`
	VisitsPerSecond int      `yaml:"visitsPerSecond"` // of each instance
	Owners          []string `yaml:"owners"`
}

const visitTicksPerSecond = 5

// runApplications runs every instance of the shop's applications until ctx ends.
func (in *installation) runApplications(ctx context.Context, metrics *shopMetrics) error {
	customers, err := newCustomers()
	if err != nil {
		return err
	}
	var instances sync.WaitGroup
	defer instances.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for _, app := range in.Applications {
		// An exposure without a simulated purchase would distort an experiment.
		flags := slices.DeleteFunc(slices.Clone(in.flags), func(f *hoistv1.Flag) bool {
			return !slices.Contains(app.Owners, f.GetOwner()) || slices.Contains(f.GetTags(), "experiment")
		})
		for i := range app.Instances {
			sdk, err := client.Open(ctx, client.Config{Addr: in.admin.Addr, Token: in.keys[sdkKey{app.Name, app.Environment}],
				Application: app.Name, ApplicationVersion: app.Version, Instance: fmt.Sprintf("%s-%d", app.Name, i+1),
				StartEmpty: true, SampleContexts: true, Logger: slog.New(slog.DiscardHandler)}) // servers are killed on purpose
			if err != nil {
				return fmt.Errorf("starting %s: %w", app.Name, err)
			}
			instances.Go(func() {
				app.serveVisits(ctx, sdk, flags, customers, metrics)
				_ = sdk.Close() // an error concerns only the cache file, and there is none
			})
		}
	}
	instances.Wait()
	return nil
}

// serveVisits evaluates the flags for random customers until ctx ends. Requests in production are recorded for all boolean flags, so that a
// rollout that the visitor starts has metrics too.
func (app application) serveVisits(
	ctx context.Context, sdk *client.Client, flags []*hoistv1.Flag, customers []*evaluator.Context, metrics *shopMetrics,
) {
	if sdk.Ready(ctx) != nil {
		return // the demo has ended, or the visitor has revoked the token
	}
	for timing.SleepUntil(ctx, time.Now().Add(time.Second/visitTicksPerSecond)) {
		for range app.VisitsPerSecond / visitTicksPerSecond {
			customer := customers[rand.IntN(len(customers))]
			for _, flag := range flags {
				switch key := flag.GetKey(); flag.GetType() {
				case "boolean":
					app.serveRequest(ctx, sdk, key, customer, metrics)
				case "string":
					sdk.String(key, "", customer)
				case "number":
					sdk.Float(key, 0, customer)
				default:
					sdk.Object(key, evaluator.Value{}, customer)
				}
			}
		}
	}
}

// serveRequest simulates a request that depends on one flag. Requests fail only in production.
func (app application) serveRequest(ctx context.Context, sdk *client.Client, flag string, user *evaluator.Context, metrics *shopMetrics) {
	_ = sdk.CountRequest(ctx, func(ctx context.Context) error { // it returns only the error of the job
		variant := sdk.WithContext(ctx).BoolDetails(flag, false, user).Variant
		if app.Environment == production && metrics.serveRequest(flag, variant) {
			client.FailRequest(ctx)
		}
		return nil
	})
}

// newCustomers returns the evaluation contexts of the shop's customers, which are the same in every run.
func newCustomers() ([]*evaluator.Context, error) {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	customers := make([]*evaluator.Context, canaryUsers)
	for i := range customers {
		key, domain := fmt.Sprintf("customer-%d", i), "mail.example"
		if i%100 == 1 {
			domain = "shop.example" // staff
		}
		var err error
		customers[i], err = client.ContextFrom(map[string]any{
			"targetingKey": key,
			"email":        key + "@" + domain,
			"plan":         pick("free", "free", "free", "free", "free", "plus", "plus", "business"),
			"country":      pick("DE", "DE", "DE", "FR", "FR", "NL", "PL", "ES"),
			"device":       pick("phone", "phone", "phone", "desktop", "desktop", "tablet"),
			"app_version":  pick("5.1.3", "5.3.0", "5.4.1", "5.4.1"),
		})
		if err != nil {
			return nil, err
		}
	}
	return customers, nil
}
