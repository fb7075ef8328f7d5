package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// constantMetric is a metric provider that always returns the same value.
type constantMetric float64

func (c constantMetric) Query(context.Context, rollout.Query) (rollout.Response, error) {
	return rollout.Response{Value: []float64{float64(c)}}, nil
}

// controllerCluster is a cluster of real nodes, each with its rollout controller, in virtual time.
type controllerCluster struct {
	t              *testing.T
	cluster        *clustertest.Cluster
	source         constantMetric
	requestCount   int
	stopController map[*clustertest.Member]func()
}

// startController starts the rollout controller of a member that has just been started.
func (cc *controllerCluster) startController(m *clustertest.Member) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	p := &rollout.Controller{Store: m.Store(), Cluster: m.Node(), Sources: rollout.Sources{Prometheus: cc.source}}
	go func() { defer close(done); _ = p.Run(ctx) }()
	cc.stopController[m] = func() { cancel(); <-done }
}

func (cc *controllerCluster) propose(c fsm.Command) fsm.Receipt {
	cc.t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(cc.t, err)
	cc.requestCount++ // an opaque ID: a UUIDv7 could use real time, which is far ahead of the synctest clock
	receipt, err := cc.cluster.WaitLeader().Node().Propose(context.Background(), &fsm.Proposal{
		RequestID: fmt.Sprintf("ada-%d", cc.requestCount),
		Actor:     model.Actor{Kind: "user", ID: "ada"}, Command: command,
	})
	require.NoError(cc.t, err)
	return receipt
}

func (cc *controllerCluster) rolloutOnMember(m *clustertest.Member, id string) *model.Rollout {
	env, _ := m.State().Environment(fsm.DefaultTenant, "dev")
	r, ok := env.Rollout(id)
	require.True(cc.t, ok)
	return r
}

// isRolloutActive reports whether the rollout is active. A leader that has just restarted may not have applied its creation yet.
func (cc *controllerCluster) isRolloutActive(id string) bool {
	env, ok := cc.cluster.WaitLeader().State().Environment(fsm.DefaultTenant, "dev")
	if !ok {
		return true
	}
	r, ok := env.Rollout(id)
	return !ok || r.Phase.Live()
}

const controllerPlan = `
name: p
flag: f
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 20s}, {setWeight: 50}, {hold: 20s}, {setWeight: 100}, {hold: 20s}]
analysis:
  background:
    startingStep: 1
    metrics:
      - {name: errors, interval: 5s, failureCondition: "result[0] > 0.05", prometheus: {address: "http://p", query: "{{args.cohort}}"}}
`

// startClusterWithRollout starts the cluster and the rollout.
func startClusterWithRollout(t *testing.T, seed uint64, source constantMetric) (*controllerCluster, string) {
	f := &controllerCluster{
		t: t, cluster: clustertest.Start(t, clustertest.Options{Nodes: 3, Seed: seed}),
		source: source, stopController: map[*clustertest.Member]func(){},
	}
	for _, m := range f.cluster.Members() {
		f.startController(m)
	}
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	flag, err := evaluator.DecodeFlag(
		[]byte(
			`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
		))
	require.NoError(t, err)
	f.propose(fsm.PutFlag{Scope: scope, Flag: flag})
	plan, err := rollout.ParsePlan([]byte(controllerPlan))
	require.NoError(t, err)
	return f, model.RolloutID("p", f.propose(fsm.StartRollout{Scope: scope, Plan: plan}).Revision)
}

// Leaders of a real cluster are killed at random during a rollout. No transition is repeated, no hold is shortened, and every node ends
// with the same history.
func TestController_RolloutSurvivesLeaderKills_Long(t *testing.T) {
	for name, source := range map[string]constantMetric{"healthy": 0, "poisoned": 0.4} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprintf("%s/%d", name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f, id := startClusterWithRollout(t, seed+1, source)
					chance := rand.New(rand.NewPCG(seed, 7))
					defer func() {
						for _, stopController := range f.stopController {
							stopController()
						}
					}()
					for f.isRolloutActive(id) {
						time.Sleep(time.Duration(chance.IntN(4000)) * time.Millisecond)
						leader := f.cluster.WaitLeader()
						f.cluster.Crash(leader)
						f.stopController[leader]()
						time.Sleep(time.Duration(chance.IntN(2000)) * time.Millisecond)
						f.cluster.Restart(leader)
						f.startController(leader)
					}
					f.cluster.WaitQuiet()
					want := []string{"step", "holding", "rolled_back"}
					if source == 0 {
						want = []string{"step", "holding", "step", "holding", "step", "holding", "step", "completed"}
					}
					for _, m := range f.cluster.Members() {
						r := f.rolloutOnMember(m, id)
						var got []string
						for i, e := range r.History() {
							got = append(got, e.Kind)
							require.EqualValues(t, i+1, e.Seq)
							if i > 0 && r.History()[i-1].Kind == "holding" && e.Kind == "step" {
								require.GreaterOrEqual(t, e.At-r.History()[i-1].At, int64(20_000), "a hold is served in full")
							}
						}
						require.Equal(t, want, got, m.Name)
					}
				})
			})
		}
	}
}
