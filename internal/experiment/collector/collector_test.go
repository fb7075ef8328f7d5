package collector_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/journal"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

var (
	dev       = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	startTime = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
)

const experimentLabel = "experiment/button"

// cluster is a fake replicated log for several servers in one process, with a manual clock.
type cluster struct {
	t     *testing.T
	store *fsm.Store
	now   time.Time
	index uint64
	users int // exposed by burst

	checksAssignments bool              // otherwise a test may choose the variants of its users
	memoryBudget      func(int64) int64 // memory budget of servers that start from now on

	records [][]byte // the journal records of all servers
	servers []*server
}

// server is one collector of a cluster.
type server struct {
	*collector.Collector
	cluster         *cluster
	isLeader        bool
	down            bool
	forgottenBefore time.Time // argument of the last call of Forget
}

func newClusterWithCheckoutExperiment(t *testing.T) *cluster {
	return checkoutExperimentClusterAtVersion(t, fsm.StateVersion)
}

func checkoutExperimentClusterAtVersion(t *testing.T, version int) *cluster {
	c := &cluster{t: t, store: fsm.NewStore(), now: startTime}
	c.mustApply(fsm.BootstrapCommands("a", "c", "e")[0])
	c.mustApply(fsm.RaiseVersion{Version: version})
	for _, command := range experimentSetupCommands(t, 5*time.Minute) {
		c.mustApply(command)
	}
	return c
}

// experimentSetupCommands returns the commands that start an experiment whose metrics have this window.
func experimentSetupCommands(t *testing.T, after time.Duration) []fsm.Command {
	flag, err := evaluator.DecodeFlag(
		[]byte(
			`{"key":"checkout","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
		))
	require.NoError(t, err)
	commands := []fsm.Command{fsm.PutFlag{Scope: dev, Flag: flag}}
	window := model.Duration(after / time.Millisecond)
	for _, m := range []*model.OutcomeMetric{
		{Key: "purchases", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: window},
		{Key: "revenue", Kind: model.OutcomeMean, Event: "purchase", Good: model.GoodUp, Window: window},
		{Key: "slow", Kind: model.OutcomeQuantile, Event: "answer", Good: model.GoodDown, Window: window, Threshold: 0.5},
		{Key: "unused", Kind: model.OutcomeRate, Event: "sign-up", Good: model.GoodUp, Window: window},
	} {
		commands = append(commands, fsm.PutMetric{Scope: dev, Metric: m})
	}
	return append(commands, fsm.PutExperiment{
		Scope: dev,
		Plan: &model.ExperimentPlan{Key: "button", Flag: "checkout", Metric: "purchases", Guardrails: []string{"revenue", "slow"},
			Arms: []model.ExperimentArm{{Variant: "off", Weight: model.Percent(50_000)}, {Variant: "on", Weight: model.Percent(50_000)}}},
	},
		fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentStart})
}

func (c *cluster) transitionExperiment(m model.ExperimentAction) {
	c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "button", Action: m})
}

func (c *cluster) mustApply(command fsm.Command) {
	encoded, err := fsm.EncodeCommand(command)
	require.NoError(c.t, err)
	_, err = c.Propose(c.t.Context(), &fsm.Proposal{
		RequestID: fmt.Sprint("test-", c.index), Actor: model.Actor{Kind: model.ActorSystem, ID: "test"}, Command: encoded,
	})
	require.NoError(c.t, err)
}

func (c *cluster) Propose(_ context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	command, err := fsm.DecodeCommand(p.Command)
	require.NoError(c.t, err)
	require.NoError(c.t, c.store.State().CheckSupported(command))
	p.At = c.now.UnixMilli()
	c.index++
	out := c.store.Apply([]fsm.Entry{{Index: c.index, Term: 1, Data: p.Encode()}})[0]
	return out.Receipt, out.Err
}

func (c *cluster) startServer() *server { return c.startServerWithCapacity(0) }

// startServerWithCapacity starts a server whose accounts have this capacity in users and outcomes.
func (c *cluster) startServerWithCapacity(capacity int) *server {
	s := &server{cluster: c}
	s.Collector = collector.New(collector.Config{
		Store: c.store, Cluster: s, Capacity: capacity, MemoryBudget: c.memoryBudget, Now: func() time.Time { return c.now },
	})
	s.SkipAssignmentCheck(!c.checksAssignments)
	s.Open(s)
	c.servers = append(c.servers, s)
	return s
}

func (s *server) Leading() (uint64, bool) { return 1, s.isLeader }
func (s *server) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	return s.cluster.Propose(ctx, p)
}

// Append implements Journal. The other servers receive the records immediately.
func (s *server) Append(records []byte) error {
	require.LessOrEqual(s.cluster.t, len(records), journal.MaxRecords)
	s.cluster.records = append(s.cluster.records, records)
	for _, other := range s.cluster.servers {
		if other != s && !other.down {
			other.Received(records)
		}
	}
	return nil
}

func (s *server) Read(records func([]byte)) error {
	for _, r := range s.cluster.records {
		records(r)
	}
	return nil
}

func (s *server) Forget(older time.Time)  { s.forgottenBefore = older }
func (s *server) Copied() <-chan struct{} { return nil }

func (s *server) sendEvents(events collector.Events) map[collector.Result]int {
	found, err := s.Ingest(dev, events)
	require.NoError(s.cluster.t, err)
	results := map[collector.Result]int{}
	for _, f := range found {
		results[f.Result] = f.Events
	}
	return results
}

func (c *cluster) experiment() *model.Experiment {
	env, ok := c.store.State().Environment(dev.Tenant, dev.Environment)
	require.True(c.t, ok)
	x, ok := env.Experiment("button")
	require.True(c.t, ok)
	return x
}

func userUnits(i int) map[string]string {
	return map[string]string{"targetingKey": fmt.Sprint("user-", i)}
}

func checkoutExposureOfUser(i int, variant string) collector.Exposure {
	return collector.Exposure{Flag: "checkout", Variant: variant, Label: experimentLabel, Units: userUnits(i)}
}

func TestIngest_ReportsResultOfEveryEvent(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServer()
	exposure := func(change func(*collector.Exposure)) collector.Events {
		e := checkoutExposureOfUser(1, "on")
		change(&e)
		return collector.Events{Exposures: []collector.Exposure{e}}
	}
	outcome := func(o collector.Outcome) collector.Events {
		if o.Units == nil {
			o.Units = userUnits(1)
		}
		return collector.Events{Outcomes: []collector.Outcome{o}}
	}
	for _, step := range []struct {
		name   string
		events collector.Events
		want   map[collector.Result]int
	}{
		{"an exposure", exposure(func(*collector.Exposure) {}), map[collector.Result]int{collector.Counted: 1}},
		{"the same again", exposure(func(*collector.Exposure) {}), map[collector.Result]int{collector.Repeated: 1}},
		{"the other arm", exposure(func(e *collector.Exposure) { e.Variant = "off" }), map[collector.Result]int{collector.OtherArm: 1}},
		{"an unknown flag", exposure(func(e *collector.Exposure) { e.Flag = "chekout" }),
			map[collector.Result]int{collector.UnknownFlag: 1}},
		{"an unknown variant", exposure(func(e *collector.Exposure) { e.Variant = "blue" }),
			map[collector.Result]int{collector.UnknownVariant: 1}},
		{"an unknown experiment", exposure(func(e *collector.Exposure) { e.Label = "experiment/x" }),
			map[collector.Result]int{collector.UnknownExperiment: 1}},
		{"what no experiment decided", exposure(func(e *collector.Exposure) { e.Label = "" }),
			map[collector.Result]int{collector.NotCompared: 1}},
		{"nobody", exposure(func(e *collector.Exposure) { e.Units = nil }), map[collector.Result]int{collector.NoUnit: 1}},
		{"before the start", exposure(func(e *collector.Exposure) { e.At = startTime.Add(-time.Hour) }),
			map[collector.Result]int{collector.NotCompared: 1}},
		{"in the future", exposure(func(e *collector.Exposure) { e.At = startTime.Add(time.Hour) }),
			map[collector.Result]int{collector.InFuture: 1}},
		{
			"a clock that is an hour ahead",
			collector.Events{
				SentAt: startTime.Add(time.Hour), Exposures: []collector.Exposure{{Flag: "checkout", Variant: "on", Label: experimentLabel,
					Units: userUnits(2), At: startTime.Add(time.Hour)}},
			}, map[collector.Result]int{collector.Counted: 1},
		},
		{"an outcome of two metrics", outcome(collector.Outcome{Event: "purchase", Value: 5, ID: "1"}),
			map[collector.Result]int{collector.Counted: 2}},
		{"the same outcome again", outcome(collector.Outcome{Event: "purchase", Value: 5, ID: "1"}),
			map[collector.Result]int{collector.Repeated: 2}},
		{"an event of no metric", outcome(collector.Outcome{Event: "purchased"}), map[collector.Result]int{collector.UnknownEvent: 1}},
		{"a metric of no experiment", outcome(collector.Outcome{Event: "sign-up"}), map[collector.Result]int{collector.NotCompared: 1}},
		{"no number", outcome(collector.Outcome{Event: "purchase", Value: math.NaN()}), map[collector.Result]int{collector.BadValue: 1}},
		{"infinity", outcome(collector.Outcome{Event: "purchase", Value: math.Inf(-1)}), map[collector.Result]int{collector.BadValue: 1}},
		{"a negative time", outcome(collector.Outcome{Event: "answer", Value: -1}), map[collector.Result]int{collector.BadValue: 1}},
	} {
		require.Equal(t, step.want, s.sendEvents(step.events), step.name)
		c.now = c.now.Add(time.Second)
	}
	c.now = startTime.Add(10 * time.Minute)
	require.Equal(t, map[collector.Result]int{collector.Outside: 2},
		s.sendEvents(outcome(collector.Outcome{Event: "purchase", ID: "2"})), "after the window")
}

func TestRecord_CountsUsersOnceAcrossLeaders(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	a, b := c.startServer(), c.startServer()
	a.isLeader = true
	const users = 200
	for i := range users {
		first, second := a, b
		if i%2 == 1 {
			first, second = b, a
		}
		first.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, []string{"off", "on"}[i/2%2])}})
		c.now = c.now.Add(time.Second)
		if i%4 == 0 { // and the outcome arrives at the other server
			second.sendEvents(collector.Events{
				Outcomes: []collector.Outcome{{Event: "purchase", Value: 2.5, Units: userUnits(i), ID: fmt.Sprint(i)}},
			})
		}
	}
	c.now = startTime.Add(8*time.Minute + 30*time.Second)
	a.Record(t.Context())
	some := c.experiment().Metrics[0]
	require.Positive(t, some.Arms[0].Users)
	require.Less(t, some.Arms[0].Users+some.Arms[1].Users, int64(users))

	a.down, a.isLeader = true, false // a fails and b leads; c starts from the journal alone
	b.isLeader = true
	b.Record(t.Context())
	for i := range users { // all users return
		b.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, []string{"off", "on"}[i/2%2])}})
	}
	c.now = startTime.Add(time.Hour)
	b.isLeader = false
	third := c.startServer()
	third.isLeader = true
	third.Record(t.Context())
	third.Record(t.Context())
	for i, m := range c.experiment().Metrics[:2] {
		require.Equal(t, int64(users), m.Arms[0].Users+m.Arms[1].Users, m.Metric.Key)
		require.Equal(t, int64(users/4), m.Arms[0].Events+m.Arms[1].Events, m.Metric.Key)
		require.InDelta(t, []float64{0, 2.5 * users / 4}[i], m.Arms[0].Sum+m.Arms[1].Sum, 1e-9)
	}
}

func TestRecord_PausedExperimentCountsNoExposures(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServer()
	s.isLeader = true
	s.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(1, "on"), checkoutExposureOfUser(2, "off")}})
	c.now = c.now.Add(time.Minute)
	c.transitionExperiment(model.ExperimentPause)
	s.Record(t.Context())
	require.Equal(t, map[collector.Result]int{collector.NotCompared: 1},
		s.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(3, "off")}}))
	c.now = c.now.Add(time.Minute)
	c.transitionExperiment(model.ExperimentResume)
	s.Record(t.Context())
	s.sendEvents(
		collector.Events{
			Exposures: []collector.Exposure{
				checkoutExposureOfUser(4, "on"),
				checkoutExposureOfUser(5, "on"),
				checkoutExposureOfUser(6, "off"),
			},
		},
	)
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	s.Record(t.Context()) // a log entry covers one round
	rounds := c.experiment().Rounds
	require.Equal(t, []int64{1, 1}, rounds[0].Users)
	require.Equal(t, []int64{1, 2}, rounds[1].Users)
}

// The primary metric reaches the new round long before the guardrail's window has passed for the users of the previous round.
func TestRecord_CountsLongGuardrailWindowAfterPause(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.mustApply(fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{
			Key: "returns", Kind: model.OutcomeRate, Event: "return", Good: model.GoodDown,
			Window: model.Duration(time.Hour / time.Millisecond),
		},
	})
	c.transitionExperiment(model.ExperimentKeep)
	c.mustApply(fsm.PutExperiment{
		Scope: dev, Plan: &model.ExperimentPlan{Key: "long", Flag: "checkout", Metric: "purchases", Guardrails: []string{"returns"},
			Arms: []model.ExperimentArm{{Variant: "off", Weight: model.Percent(50_000)}, {Variant: "on", Weight: model.Percent(50_000)}}},
	})
	long := func(m model.ExperimentAction) {
		c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "long", Action: m})
	}
	long(model.ExperimentStart)
	s := c.startServer()
	s.isLeader = true
	sent := 0
	visitors := func(minutes int) {
		for range minutes {
			for _, variant := range []string{"off", "on"} {
				e := checkoutExposureOfUser(sent, variant)
				e.Label = "experiment/long"
				require.Equal(t, map[collector.Result]int{collector.Counted: 1},
					s.sendEvents(collector.Events{Exposures: []collector.Exposure{e}}))
				sent++
			}
			c.now = c.now.Add(time.Minute)
			s.Record(t.Context())
		}
	}
	visitors(10)
	long(model.ExperimentPause)
	c.now = c.now.Add(time.Minute)
	long(model.ExperimentResume)
	visitors(120)
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	x, _ := env.Experiment("long")
	require.Greater(t, x.Metrics[1].Arms[0].Users, int64(50))
	require.Equal(t, []int64{10, 10}, x.Rounds[0].Users)
}

// Most purchases come from users outside the experiment. A server drops them from memory after a while, but its journal keeps them.
func TestOpen_OldOutcomesDoNotExhaustCapacity(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServerWithCapacity(300)
	s.isLeader = true
	const users = 60
	for i := range users {
		s.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, []string{"off", "on"}[i%2])}})
		for j := range 10 {
			s.sendEvents(collector.Events{
				Outcomes: []collector.Outcome{{Event: "purchase", Units: userUnits(1_000_000 + 10*i + j), Value: 1}},
			})
		}
		c.now = c.now.Add(time.Minute)
		s.Record(t.Context())
	}
	s.isLeader = false
	s = c.startServerWithCapacity(300)
	s.isLeader = true
	for i := range users {
		require.NotContains(t,
			s.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, []string{"off", "on"}[i%2])}}),
			collector.LeftOut)
	}
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	arms := c.experiment().Metrics[0].Arms
	require.Equal(t, int64(users), arms[0].Users+arms[1].Users)
}

func TestExposed_CountsOwnEvaluations(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServer()
	s.isLeader = true
	live, _ := c.store.Live(dev.Tenant, dev.Environment)
	for i := range 50 {
		context := evaluator.NewContext(fmt.Sprint("user-", i))
		result := live.Snapshot().Evaluate("checkout", context)
		require.Equal(t, experimentLabel, result.Label)
		s.Exposed(dev, "checkout", &result, context)
	}
	s.IngestQueued()
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	arms := c.experiment().Metrics[0].Arms
	require.Equal(t, int64(50), arms[0].Users+arms[1].Users)
	require.Positive(t, arms[0].Users)
	require.Positive(t, arms[1].Users)
}

func TestIngest_WritesLargeBatchInChunks(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServer()
	batch := collector.Events{}
	for i := range 10_000 {
		batch.Exposures = append(batch.Exposures, checkoutExposureOfUser(i, "off"))
	}
	require.Equal(t, map[collector.Result]int{collector.Counted: 10_000}, s.sendEvents(batch))
	require.Greater(t, len(c.records), 1)
}

// A script starts an experiment and sends events immediately, before the collector's periodic refresh.
func TestIngest_UsesCurrentState(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s := c.startServer()
	c.startBannerRolloutWithErrorMetric(`[{setWeight: 10}, {hold: 10m}, {setWeight: 100}, {hold: 10m}]`)
	failure := collector.Events{Outcomes: []collector.Outcome{{Event: "error", Units: userUnits(1)}}}
	require.Equal(t, map[collector.Result]int{collector.Counted: 1}, s.sendEvents(failure))
}

func TestCollector_CountsEventsFromExperimentStart(t *testing.T) {
	purchase, failure := collector.Outcome{Event: "purchase", Units: userUnits(1)}, collector.Outcome{Event: "error", Units: userUnits(1)}
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutExperiment(t)
		s := &server{cluster: c}
		s.Collector = collector.New(collector.Config{Store: c.store, Cluster: s, Now: func() time.Time { return c.now }})
		require.Equal(t, map[collector.Result]int{collector.Counted: 2},
			s.sendEvents(collector.Events{Outcomes: []collector.Outcome{purchase}}), "a server that has just started")

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.Run(ctx) }()
		plan := c.createBannerFlagAndPlan(`[{setWeight: 10}, {hold: 10m}, {setWeight: 100}, {hold: 10m}]`)
		time.Sleep(time.Second) // virtual time; the state has been idle for a while
		c.mustApply(fsm.StartRollout{Scope: dev, Plan: plan})
		synctest.Wait()
		require.Equal(t, map[collector.Result]int{collector.Counted: 1},
			s.sendEvents(collector.Events{Outcomes: []collector.Outcome{failure}}), "a rollout that has just started")
		cancel()
		<-done
	})
}
