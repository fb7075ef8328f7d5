package chaos_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm/model"
)

// scenario is a short sequence of operations and faults in which a planted defect (defects_list_test.go) violates an invariant.
type scenario struct {
	name    string
	options clustertest.Options
	play    func(s *scenarioEnv)
}

// scenarioEnv is a world with one client.
type scenarioEnv struct {
	*testing.T
	*chaos.Virtual
	history *chaos.History
	opCount int
}

// performOp performs one operation on a node. The operation may fail.
func (s *scenarioEnv) performOp(node string, in chaos.Input) chaos.Op {
	s.opCount++
	return s.performOpWithID(node, fmt.Sprint("directed-", s.opCount), in)
}

// performOpWithID is like performOp, with a given request ID.
func (s *scenarioEnv) performOpWithID(node, request string, in chaos.Input) chaos.Op {
	s.opCount++
	if in.Environment == "" {
		in.Environment = chaos.Registers
	}
	op := chaos.Op{Client: 1, ID: s.opCount, Request: request, Node: node, Input: in, Call: s.history.Now()}
	if in.Kind.Reads() {
		op.Request = ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	s.Client(node).Do(ctx, &op)
	op.Return = s.history.Now()
	s.history.Add(op)
	time.Sleep(time.Millisecond) // orders the next operation strictly after this one
	return op
}

// putRegister writes a register.
func (s *scenarioEnv) putRegister(node, key, value string) chaos.Op {
	return s.performOp(node, chaos.Input{Kind: chaos.Put, Key: key, Value: value})
}

func (s *scenarioEnv) readRegister(node, key string, kind chaos.Kind) chaos.Op {
	return s.performOp(node, chaos.Input{Kind: kind, Key: key})
}

// waitForLeader waits for a leader and returns its name.
func (s *scenarioEnv) waitForLeader() string { return s.Cluster().WaitLeader().Name }

// raftRole returns a node's Raft role, even before it has established its term.
func (s *scenarioEnv) raftRole(node string) string {
	for _, m := range s.Cluster().Up() {
		if m.Name == node {
			return m.Node().Status().Role
		}
	}
	return ""
}

// logLength returns the number of entries in a node's log.
func (s *scenarioEnv) logLength(node string) uint64 {
	for _, m := range s.Cluster().Up() {
		if m.Name == node {
			length, err := m.Disk.Length()
			if err == nil {
				return length
			}
		}
	}
	return 0
}

// followers returns all nodes except the leader.
func (s *scenarioEnv) followers() (rest []string) {
	leader := s.waitForLeader()
	for _, n := range s.Nodes() {
		if n != leader {
			rest = append(rest, n)
		}
	}
	return rest
}

// transferLeadershipTo transfers leadership to a node.
func (s *scenarioEnv) transferLeadershipTo(node string) {
	if s.waitForLeader() == node {
		return
	}
	m := s.Cluster().WaitLeader()
	require.NoError(s, m.Node().Transfer(s.Context(), node))
	s.Cluster().Wait("the transfer", 5*time.Second, func() bool { l := s.Cluster().Leader(); return l != nil && l.Name == node })
}

// isolateNode isolates a node.
func (s *scenarioEnv) isolateNode(node string) {
	for _, other := range s.Nodes() {
		if other != node {
			require.NoError(s, s.Line(node, other, chaos.Line{Cut: true}))
			require.NoError(s, s.Line(other, node, chaos.Line{Cut: true}))
		}
	}
}

// startSubscriber records the states of a subscriber of the given nodes until the returned function is called.
func (s *scenarioEnv) startSubscriber(environment string, nodes ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); chaos.Follow(ctx, s, s.history, 100, environment, nodes) }()
	return func() { cancel(); <-done }
}

const timedPlanTemplate = `
name: p
flag: r
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: %s}, {setWeight: 40}, {hold: %s}, {setWeight: 60}, {hold: %s}]
analysis: none
`

// planWithMetric is a plan that advances based on a metric.
const planWithMetric = `
name: p
flag: r
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 4s}, {setWeight: 40}, {hold: 4s}]
analysis:
  background:
    metrics: [{name: errors, interval: 1s, failureCondition: "result[0] > 0.05", prometheus: {address: "http://p", query: "{{args.cohort}}"}}]
`

// createFlagAndStartRollout creates the flag and starts a rollout on it.
func (s *scenarioEnv) createFlagAndStartRollout(hold string) (id string) {
	s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Put, Environment: chaos.Rollouts, Key: "r"})
	return s.startRollout(hold)
}

func (s *scenarioEnv) startRollout(hold string) string {
	op := s.performOp(s.waitForLeader(), chaos.Input{
		Kind: chaos.Start, Environment: chaos.Rollouts, Plan: fmt.Sprintf(timedPlanTemplate, hold, hold, hold),
	})
	return model.RolloutID("p", op.Revision)
}

func (s *scenarioEnv) applyRolloutAction(id string, m model.RolloutAction) {
	s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Move, Environment: chaos.Rollouts, Key: id, Value: string(m)})
}

// runAndCheckHistory plays a scenario and checks its history.
func (s scenario) runAndCheckHistory(t *testing.T) *chaos.Report {
	report := &chaos.Report{Trial: chaos.Trial{Seed: 1}}
	synctest.Test(t, func(t *testing.T) {
		h := chaos.NewHistory(time.Now())
		w := chaos.NewVirtual(t, h, s.options)
		defer w.Close()
		w.Cluster().WaitLeader()
		time.Sleep(time.Second)
		s.play(&scenarioEnv{T: t, Virtual: w, history: h})
		w.Heal()
		report.Violations = append(chaos.Settle(w, h), w.ExitViolations()...)
		report.Evidence = chaos.Evidence{History: h, Dump: w.Dump()}
	})
	report.Violations = append(report.Violations, chaos.Check(report.Evidence)...)
	return report
}

// Without a defect, no scenario violates an invariant. TestDefects_AreDetected runs them with one.
func TestScenarios(t *testing.T) {
	for _, d := range allScenarios() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			for _, v := range d.runAndCheckHistory(t).Violations {
				t.Error(v)
			}
		})
	}
}
