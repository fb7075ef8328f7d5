package collector_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

const analysedLabel = "experiment/analysed"

// replaceExperimentWithPlan replaces the running experiment with one that has these options, and returns a function that reads it.
func (c *cluster) replaceExperimentWithPlan(plan model.ExperimentPlan, metrics ...model.OutcomeMetric) func() *model.Experiment {
	for _, m := range metrics {
		m.Good, m.Window = model.GoodUp, model.Duration(5*time.Minute/time.Millisecond)
		c.mustApply(fsm.PutMetric{Scope: dev, Metric: &m})
	}
	plan.Key, plan.Flag, plan.Arms = "analysed", "checkout", c.experiment().Arms
	c.transitionExperiment(model.ExperimentKeep)
	c.mustApply(fsm.PutExperiment{Scope: dev, Plan: &plan})
	c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: plan.Key, Action: model.ExperimentStart})
	return func() *model.Experiment {
		env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
		x, _ := env.Experiment(plan.Key)
		return x
	}
}

func exposureWithAttributes(i int, attributes map[string]string) collector.Exposure {
	return collector.Exposure{
		Flag: "checkout", Variant: []string{"off", "on"}[i%2], Label: analysedLabel, Units: userUnits(i), Attributes: attributes,
	}
}

// Events arrive twice and in random order at two servers. A third server counts them from the journal alone.
func TestRecord_SumsOfRatiosCapsCovariatesAndBreakdowns(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	current := c.replaceExperimentWithPlan(model.ExperimentPlan{
		Metric: "basket", Guardrails: []string{"clicks", "purchases"}, Covariate: "spend", Breakdown: []string{"country"},
	},
		model.OutcomeMetric{Key: "basket", Kind: model.OutcomeMean, Event: "purchase", Denominator: "purchase", Cap: 50},
		model.OutcomeMetric{Key: "clicks", Kind: model.OutcomeTally, Event: "click", Denominator: "view"})
	random, servers := rand.New(rand.NewPCG(1, 1)), []*server{c.startServer(), c.startServer()}
	c.now = c.now.Add(time.Minute)
	var batches []collector.Events
	var want [3][2]model.OutcomeCount
	countries := map[string]int64{}
	for i := range 600 {
		attributes, x := map[string]string{"undeclared": "secret"}, float64(random.IntN(400))/4
		if i%5 > 0 {
			attributes["spend"] = fmt.Sprint(x)
		}
		if i%7 > 0 {
			attributes["country"] = []string{"DE", "US", "JP"}[random.IntN(3)]
		}
		countries[attributes["country"]]++
		first, later :=
			exposureWithAttributes(i, attributes), exposureWithAttributes(i, map[string]string{"spend": "999", "country": "later"})
		first.At, later.At = c.now.Add(-30*time.Second), c.now.Add(-time.Duration(1+random.IntN(29))*time.Second)
		batches = append(batches, collector.Events{Exposures: []collector.Exposure{first}},
			collector.Events{Exposures: []collector.Exposure{later}})
		send := func(event string, n int, value float64) float64 {
			for id := range n { // a click has the ID of its view
				batches = append(batches, collector.Events{
					Outcomes: []collector.Outcome{{Event: event, Units: userUnits(i), Value: value, ID: fmt.Sprint(id)}},
				})
			}
			return float64(n)
		}
		price := float64(random.IntN(80) - 5)
		if i%3 > 0 {
			price = max(price, 0) // negative values are refunds, which the rate rejects
		}
		orders, views, clicks := send("purchase", random.IntN(3), price), send("view", random.IntN(4), 7), send("click", random.IntN(2), 7)
		bought := orders
		if price < 0 {
			bought = 0
		}
		for metric, u := range []struct{ events, y, d float64 }{
			{orders, orders * min(price, 50), orders},
			{clicks, clicks, views},
			{bought, min(bought, 1), 0},
		} {
			one := model.OutcomeCount{Users: 1, Events: int64(min(u.events, 1)),
				Denominator: model.DenominatorSums{Users: int64(min(u.d, 1)), Sum: u.d, Squares: u.d * u.d, Products: u.y * u.d}}
			if metric < 2 {
				one.Sum, one.Squares = u.y, u.y*u.y
			}
			if metric == 0 && orders > 0 && price > 50 {
				one.Capped = 1
			}
			if i%5 > 0 {
				one.Covariate = model.CovariateSums{
					Users: 1, Sum: x, Squares: x * x, Values: u.y, Products: x * u.y, Denominators: u.d, DenominatorProducts: x * u.d,
				}
			}
			want[metric][i%2], _ = want[metric][i%2].Add(one)
		}
	}
	batches = append(batches, batches...)
	for _, i := range random.Perm(len(batches)) {
		servers[random.IntN(2)].sendEvents(batches[i])
	}
	require.NotContains(t, string(bytes.Join(c.records, nil)), "secret")
	random.Shuffle(len(c.records), func(i, j int) { c.records[i], c.records[j] = c.records[j], c.records[i] })
	c.now = c.now.Add(time.Hour)
	c.startLeader().Record(t.Context())

	x := current()
	for metric := range want {
		require.Equal(t, want[metric][:], x.Metrics[metric].Arms, x.Metrics[metric].Metric.Key)
		got, sum := map[string]int64{}, 0.0
		for _, g := range x.Metrics[metric].Breakdown {
			got[g.Value], sum = g.Arms[0].Users+g.Arms[1].Users, sum+g.Arms[1].Sum
		}
		require.Equal(t, countries, got)
		require.Equal(t, want[metric][1].Sum, sum)
	}
	results := experiment.Of(x, 0)
	require.Equal(t, want[0][1].Sum/want[0][1].Denominator.Sum, results.Metrics[0].Arms[1].Value)
	require.Contains(t, results.Notes, `120 of 600 users lack the covariate "spend"; they count without adjustment`)
	require.Contains(t, results.Notes, fmt.Sprintf("basket: %d of 600 users were capped at 50", want[0][0].Capped+want[0][1].Capped))
	groups := experiment.Breakdown(x, 2)
	require.Equal(t, model.BreakdownKey{Attribute: "country"}, groups[3].BreakdownKey, "users without the attribute come last")
	require.Equal(t, experiment.Exploratory, groups[0].Arms[1].Difference.Verdict)
}

// entryLimitedServer rejects what does not fit into one log entry, as a node does.
type entryLimitedServer struct{ *server }

func (l entryLimitedServer) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	require.LessOrEqual(l.cluster.t, len(p.Command), fsm.MaxCommand)
	return l.server.Propose(ctx, p)
}

func TestRecord_BreakdownIsBounded(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	current := c.replaceExperimentWithPlan(model.ExperimentPlan{Metric: "purchases", Breakdown: []string{"city", "b", "c"}})
	s := &server{cluster: c, isLeader: true}
	s.Collector = collector.New(collector.Config{Store: c.store, Cluster: entryLimitedServer{s}, Now: func() time.Time { return c.now }})
	s.SkipAssignmentCheck(true)
	const blocks, perBlock = 30, 100
	for block := range blocks {
		var events collector.Events
		for i := range perBlock {
			city, long := fmt.Sprint("village-", block, "-", i), fmt.Sprintf("%064d", i%25)
			if i >= 90 {
				city = "zurich" // frequent, but the last to arrive and to sort
			}
			events.Exposures = append(events.Exposures,
				exposureWithAttributes(block*perBlock+i, map[string]string{"city": city, "b": long, "c": long}))
		}
		s.sendEvents(events)
		c.now = c.now.Add(10 * time.Second)
	}
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	groups := experiment.Breakdown(current(), 0)
	require.Len(t, groups, 3*(model.MaxBreakdownValues+1))
	users := func(g experiment.Group) int64 { return g.Arms[0].Users + g.Arms[1].Users }
	require.Equal(t, "zurich", groups[0].Value)
	require.EqualValues(t, blocks*10, users(groups[0]))
	require.Equal(t, model.BreakdownKey{Attribute: "city", Other: true}, groups[20].BreakdownKey)
	require.EqualValues(t, blocks*90-19, users(groups[20]))
}

func TestIngest_UnusableAttributesAreReported(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	current := c.replaceExperimentWithPlan(
		model.ExperimentPlan{Metric: "purchases", Covariate: "spend", Breakdown: []string{"country", "plan"}})
	s := c.startLeader()
	attributeSets := []map[string]string{
		{"spend": "much"}, {"spend": "NaN"}, {"spend": "1e10"}, {"country": strings.Repeat("x", 65)},
		{"country": "\x1b[2J"}, {"country": "a\nb"}, {"country": "\xff"},
	}
	for i, attributes := range attributeSets {
		require.Equal(t, map[collector.Result]int{collector.Counted: 1, collector.BadAttribute: 1},
			s.sendEvents(collector.Events{Exposures: []collector.Exposure{exposureWithAttributes(i, attributes)}}), "%q", attributes)
	}
	live, _ := c.store.Live(dev.Tenant, dev.Environment)
	for i, spend := range []evaluator.Value{evaluator.Number(12.5), evaluator.Bool(true)} {
		context := evaluator.NewContext(fmt.Sprint("evaluated-", i), evaluator.Attribute{Name: "spend", Value: spend},
			evaluator.Attribute{Name: "plan", Value: evaluator.Number(2)})
		result := live.Snapshot().Evaluate("checkout", context)
		s.Exposed(dev, "checkout", &result, context)
	}
	s.IngestQueued()
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	x := current()
	all, _ := x.Metrics[0].Arms[0].Add(x.Metrics[0].Arms[1])
	require.Equal(t, model.OutcomeCount{Users: 9, Covariate: model.CovariateSums{Users: 1, Sum: 12.5, Squares: 156.25}}, all)
	require.Equal(t, []model.Rejection{{Reason: "bad_attribute", Events: 8}}, x.Intake.Rejected)
	require.Equal(t, model.BreakdownKey{Attribute: "plan", Value: "2"}, experiment.Breakdown(x, 0)[1].BreakdownKey)
	require.Contains(t, strings.Join(experiment.Of(x, 0).Notes, "\n"), `no counted user had the breakdown attribute "country"`)
}

func TestRecord_MisspeltDenominatorIsNoData(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	current := c.replaceExperimentWithPlan(model.ExperimentPlan{Metric: "basket"}, model.OutcomeMetric{
		Key: "basket", Kind: model.OutcomeMean, Event: "purchase", Denominator: "vist",
	})
	s := c.startLeader()
	s.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "visit", Units: userUnits(1)}}})
	s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{200, 200}, [2]int{50, 150})
	results := experiment.Of(current(), 0)
	require.Contains(t, results.Summary, `no data: no counted user had the event "vist"`)
	require.Nil(t, results.Metrics[0].Arms[1].Difference)
	require.Equal(t, "vist", current().Intake.Rejected[0].Nearest)
}

func TestRecord_PlannedEndRunsOneFinalTest(t *testing.T) {
	begin := func() (*server, func() experiment.Results) {
		c := newClusterWithCheckoutExperiment(t)
		current := c.replaceExperimentWithPlan(model.ExperimentPlan{
			Metric: "purchases", Guardrails: []string{"revenue"}, PlannedUsers: 2000, PlannedEnd: true,
		})
		return c.startLeader(), func() experiment.Results { return experiment.Of(current(), c.now.UnixMilli()) }
	}
	t.Run("significant", func(t *testing.T) {
		s, results := begin()
		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{900, 900}, [2]int{90, 125})
		require.Regexp(t, `^not decided yet; the planned end is in about \d+ minute`, results().Summary)
		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{100, 100}, [2]int{10, 10})
		const decided = `^on is better: purchases \+35.0 % \([\d.]+ to [\d.]+\) at 95 % confidence, at the planned end`
		require.Regexp(t, decided+"$", results().Summary)
		d := results().Metrics[0].Arms[1].Difference
		require.True(t, d.Final && d.E == 0 && d.P < 0.05 && d.Low > 0, "%+v", d)
		require.False(t, results().Metrics[1].Arms[1].Difference.Final, "guardrails stay sequential")

		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{100, 100}, [2]int{45, 10})
		require.Regexp(t, decided+"; latest: 0 %", results().Summary)
	})
	t.Run("not significant", func(t *testing.T) {
		s, results := begin()
		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{1000, 1000}, [2]int{100, 120})
		ended := results()
		require.Regexp(t, `^no significant difference at the planned end: purchases \+20.0 % \(-`, ended.Summary)
		require.False(t, ended.PlannedEndAt.IsZero())

		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{50, 50},
			[2]int{0, 18}) // a second final test would be significant
		require.Equal(t, ended.Summary, results().Summary)
		require.Equal(t, ended.PlannedEndAt, results().PlannedEndAt)
		require.False(t, results().Metrics[0].Arms[1].Difference.Latest.Final)

		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{500, 500}, [2]int{150, 0})
		require.Equal(t, experiment.Worse, results().Verdict, "the sequential test continues")
	})
	t.Run("waits for enough users in each variant", func(t *testing.T) {
		s, results := begin()
		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{2000, 5}, [2]int{200, 1})
		require.True(t, results().PlannedEndAt.IsZero())
		s.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{15, 15}, [2]int{1, 1})
		require.False(t, results().PlannedEndAt.IsZero())
	})
}
