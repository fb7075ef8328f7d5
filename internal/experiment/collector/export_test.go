package collector_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// exportingServer is a server that records what it exports.
type exportingServer struct {
	*server
	exported collector.Events
	full     bool
}

func startExportingServerWithCapacity(c *cluster, capacity int) *exportingServer {
	s := &exportingServer{server: &server{cluster: c}}
	s.Collector = collector.New(collector.Config{Store: c.store, Cluster: s, Capacity: capacity, Now: func() time.Time { return c.now },
		Export: func(_ model.Scope, _ time.Time, events *collector.Events) bool {
			if !s.full {
				s.exported.Exposures = append(s.exported.Exposures, events.Exposures...)
				s.exported.Outcomes = append(s.exported.Outcomes, events.Outcomes...)
			}
			return !s.full
		}})
	return s
}

// assignedVariant evaluates the experiment's flag for a user.
func assignedVariant(c *cluster, user string) string {
	live, ok := c.store.Live(dev.Tenant, dev.Environment)
	require.True(c.t, ok)
	return live.Snapshot().Evaluate("checkout", &evaluator.Context{TargetingKey: user}).Variant
}

func TestExport_HasValidEventsWithCorrectedTimesAndOnlyIDs(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := startExportingServerWithCapacity(c, 0)
	c.now = c.now.Add(time.Minute)
	sent, variant := c.now.Add(time.Hour), assignedVariant(c, "ann") // the client's clock is an hour ahead
	context, id := map[string]string{"targetingKey": "ann", "email": "ann@example.com"}, map[string]string{"targetingKey": "ann"}
	batch := collector.Events{SentAt: sent,
		Exposures: []collector.Exposure{
			{Flag: "checkout", Variant: variant, Label: experimentLabel, Units: context, At: sent, Attributes: context},
			{Flag: "checkout", Variant: "blue", Label: experimentLabel, Units: context},
			{Flag: "checkout", Variant: variant, Units: context},
		},
		Outcomes: []collector.Outcome{
			{Event: "purchase", Units: context, Value: 20, ID: "order-1", At: sent},
			{Event: "purchase", Units: context, Value: 5, At: sent},
			{Event: "purchase", Units: context, Value: math.NaN()},
			{Event: "purchase", Units: map[string]string{"email": "bob@example.com"}},
			{Event: "misspelt", Units: context},
		}}
	s.sendEvents(batch)
	want := collector.Events{
		Exposures: []collector.Exposure{{Flag: "checkout", Variant: variant, Label: experimentLabel, Units: id, At: c.now}},
		Outcomes: []collector.Outcome{
			{Event: "purchase", Units: id, Value: 20, ID: "order-1", At: c.now},
			{Event: "purchase", Units: id, Value: 5, ID: fmt.Sprintf("auto:%d:5", sent.UnixNano()), At: c.now},
		}}
	require.Equal(t, want, s.exported)

	s.exported = collector.Events{}
	s.sendEvents(batch)
	require.Equal(t, want, s.exported, "a retry is exported again, with the same IDs: the first attempt may have been lost")
}

func TestExport_IncludesUsersLeftOutBySampling(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := startExportingServerWithCapacity(c, 20)
	var batch collector.Events
	for i := range 200 {
		user := fmt.Sprint("user-", i)
		batch.Exposures = append(batch.Exposures, collector.Exposure{
			Flag: "checkout", Variant: assignedVariant(c, user), Label: experimentLabel, Units: map[string]string{"targetingKey": user},
		})
	}
	require.Positive(t, s.sendEvents(batch)[collector.LeftOut])
	require.Len(t, s.exported.Exposures, 200)
}

func TestExport_OwnEvaluationsOncePerUserAndAgainAfterDrop(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := startExportingServerWithCapacity(c, 0)
	evaluate := func(users ...string) {
		before := len(s.exported.Exposures)
		for _, user := range users {
			s.Exposed(dev, "checkout", &evaluator.Result{Variant: assignedVariant(c, user), Label: experimentLabel},
				&evaluator.Context{TargetingKey: user})
		}
		require.Len(t, s.exported.Exposures, before, "an evaluation must not call the exporter")
		s.IngestQueued()
	}
	evaluate("ann", "ann")
	s.full = true
	evaluate("bob")
	s.full = false
	evaluate("ann", "bob")
	var users []string
	for _, e := range s.exported.Exposures {
		users = append(users, e.Units["targetingKey"])
	}
	require.Equal(t, []string{"ann", "bob"}, users)
}
