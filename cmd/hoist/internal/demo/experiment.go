package demo

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// demoExperiment is an experiment with simulated users. Each sees one variant and may convert.
type demoExperiment struct {
	flag       string // also the experiment's key
	name       string
	hypothesis string
	metric     *hoistv1.Metric
	arms       []experimentArm // the control first
	shop       *installation
	servers    []*remote.Node // one for each server, with an SDK key of production
	logf       func(string, ...any)

	// The results. They are written by run, and read after it has returned.
	summary  string
	hasUsers bool
}

type experimentArm struct {
	variant    string
	conversion float64 // fraction of users who have the metric's event
}

const (
	experimentRate  = 100             // users per second
	experimentUsers = 50_000          // in total, because servers store every user
	resultsInterval = 5 * time.Second // interval between polls of the results
)

// newExperiments returns an experiment whose variants differ, and one whose variants do not.
func newExperiments() (effect, none *demoExperiment) {
	effect = &demoExperiment{flag: "buy-button-colour", name: "Blue buy button",
		hypothesis: "Red looks like a warning, so more customers buy with a blue button.",
		metric:     &hoistv1.Metric{Key: "purchases", Name: "purchases", Event: "purchase"},
		arms:       []experimentArm{{"red", 0.10}, {"blue", 0.14}}}
	none = &demoExperiment{flag: "product-photo-layout", name: "Photo gallery",
		hypothesis: "Customers who see all photos at once add the product to their cart more often.",
		metric:     &hoistv1.Metric{Key: "cart-additions", Name: "cart additions", Event: "add-to-cart"},
		arms:       []experimentArm{{"carousel", 0.2}, {"gallery", 0.2}}}
	return effect, none
}

// run simulates new users and reports the results until ctx ends. pace returns the current interval between users, given the initial one.
func (e *demoExperiment) run(ctx context.Context, pace func(time.Duration) time.Duration) {
	client := &http.Client{Timeout: slowEvaluation, Transport: &http.Transport{MaxIdleConnsPerHost: 1}}
	defer client.CloseIdleConnections()
	nextPoll, nextFlush, next := time.Now(), time.Now(), time.Now()
	var outcomes []string
	for number := 0; timing.SleepUntil(ctx, next); number++ {
		next = next.Add(pace(time.Second / experimentRate))
		node, user := e.servers[number%len(e.servers)], fmt.Sprintf("visitor-%d", number)
		if number < experimentUsers && e.simulateUser(ctx, client, node, user) {
			outcomes = append(outcomes, fmt.Sprintf(`{"event":%q,"id":%q,"units":{"targetingKey":%q}}`, e.metric.GetEvent(), user, user))
		}
		// A batch that failed is retried on another server.
		if len(outcomes) > 0 && time.Now().After(nextFlush) {
			if _, err := post(ctx, client, node, "/api/v1/events", `{"outcomes":[`+strings.Join(outcomes, ",")+`]}`); err == nil {
				outcomes, nextFlush = nil, time.Now().Add(time.Second)
			}
		}
		if time.Now().After(nextPoll) {
			nextPoll = time.Now().Add(resultsInterval)
			e.pollResults(ctx)
		}
	}
	e.pollResults(context.WithoutCancel(ctx))
}

// simulateUser evaluates the flag for a user, and reports whether the user converts.
func (e *demoExperiment) simulateUser(ctx context.Context, client *http.Client, node *remote.Node, user string) bool {
	variant, err := variantOf(ctx, client, node, e.flag, user)
	arm := slices.IndexFunc(e.arms, func(a experimentArm) bool { return a.variant == variant })
	return err == nil && arm >= 0 && rand.Float64() < e.arms[arm].conversion
}

// pollResults fetches the results and reports them if they have changed.
func (e *demoExperiment) pollResults(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, slowEvaluation)
	defer cancel()
	got, err := e.shop.admin.Experiments.Get(ctx, &hoistv1.GetExperimentRequest{Environment: production, Key: e.flag})
	if summary := got.GetExperiment().GetResults().GetWords(); err == nil && summary != e.summary {
		e.summary, e.hasUsers = summary, got.GetExperiment().GetResults().GetVerdict() != "nobody"
		e.logf("experiment %s: %s", e.flag, summary)
	}
}

// start creates the metric and the experiment, and starts it through a change request of the flag's owner.
func (e *demoExperiment) start(ctx context.Context) error {
	n, err := e.shop.ownerOf(e.flag)
	if err != nil {
		return err
	}
	app, w := newQuietApp(), &command.Writing{}
	e.metric.Kind, e.metric.Good, e.metric.Window, e.metric.Grace = "rate", "up", "10s", "5s"
	experiment := &hoistv1.Experiment{Key: e.flag, Name: e.name, Hypothesis: e.hypothesis, Flag: e.flag, Metric: e.metric.GetKey()}
	for _, arm := range e.arms {
		experiment.Arms = append(experiment.Arms, &hoistv1.ExperimentArm{Variant: arm.variant, Weight: 100 / float64(len(e.arms))})
	}
	_, errMetric := command.Send(ctx, app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MetricReceipt, error) {
		return n.Experiments.PutMetric(ctx, &hoistv1.PutMetricRequest{Environment: production, Metric: e.metric, Write: o})
	})
	_, errCreate := command.Send(ctx, app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ExperimentReceipt, error) {
		return n.Experiments.Put(ctx, &hoistv1.PutExperimentRequest{Environment: production, Experiment: experiment, Write: o})
	})
	opened, errStart := command.Send(ctx, app, writingFor(production, "Start the experiment "+e.name),
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ExperimentReceipt, error) {
			return n.Experiments.Move(ctx, &hoistv1.MoveExperimentRequest{Environment: production, Key: e.flag, Move: "start", Write: o})
		})
	errApply := e.shop.approveAndApply(ctx, n, opened.GetReceipt())
	if err := cmp.Or(errMetric, errCreate, errStart, errApply); err != nil { // the first error causes the later ones
		return fmt.Errorf("starting the experiment %s: %w", e.flag, err)
	}
	return nil
}
