package rollout_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

// This file sets up the world of the combination test, and sends its commands.

const (
	metricInterval = 20 * time.Second
	longestGuard   = 3 * time.Minute
)

var (
	// metricNames are also the keys of the templates that measure them. The first is the default.
	metricNames     = [...]string{"errors", "latency"}
	promotionSource = model.Scope{Tenant: dev.Tenant, Environment: "staging"}
)

// operator performs the steps of a sequence in the environment dev, and records the trace.
type operator struct {
	*world
	trace
	sequence sequence
	random   *rand.Rand // of the current step
	trail    *fsm.Trail
	files    fsm.Content // replaced on each edit, because frames share it

	approvers map[string]model.Actor // by team; nil without team approval
	actor     *model.Actor           // sends the commands; nil for the default
}

func newOperator(t *testing.T, s sequence) *operator {
	pager := &subscriber{wants: func(e *notify.Event) bool {
		return notify.SeverityOf(e.Type) == notify.Critical || e.Type == "guard.reverted"
	}}
	o := &operator{world: newWorldAt(t, pager, s.version), trace: trace{pager: pager}, sequence: s, files: initialFiles()}
	o.setMetricProvider(o.respondToQuery)
	for _, scope := range []model.Scope{dev, promotionSource} {
		o.mustApply(fsm.Batch{Scope: scope, Files: true, Commands: fsm.Diff(scope, nil, o.files, false)})
	}
	for i, name := range metricNames {
		o.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: name, Default: i == 0, Plan: planMeasuring(name)}})
	}
	o.mustApply(fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "sale", Good: model.GoodUp, Window: 60_000},
	})
	o.mustApply(o.policyCommand(0))
	if s.teams {
		o.enableTeamApproval()
	}
	o.advanceTime(2 * time.Second) // the notifier starts
	o.controller.Clients = o
	o.trail = o.store.Trail()
	state := o.trail.State()
	env, _ := state.Environment(dev.Tenant, dev.Environment)
	o.first = state.Index()
	o.frames = append(make([]*frame, o.first), &frame{
		configuration: configurationOf(env), revision: o.first, at: time.Now(), state: state, env: env,
		served: servedBy(env.Snapshot()), files: o.files,
	})
	return o
}

// initialFiles returns flags that depend on payments directly (checkout), through a segment (theme), or not at all.
func initialFiles() fsm.Content {
	checkout, banner, theme := newColorFlag("checkout", "blue"), newColorFlag("banner", "blue"), newColorFlag("theme", "off")
	checkout.Prerequisites, banner.Rules, theme.Rules =
		prerequisiteOn("payments"), segmentRules("beta", "green"), segmentRules("payers", "blue")
	return fsm.Content{StatesSchedules: true,
		Flags: []*evaluator.Flag{newColorFlag("payments", "blue"), checkout, newColorFlag("search", "blue"), banner, theme},
		Segments: []*evaluator.Segment{
			{Key: "beta", Owner: teamOf["beta"], Include: userKeys[:2:2]},
			{Key: "payers", Owner: teamOf["payers"], Rules: rulesMatchingUsersOf("payments")},
		}}
}

func newColorFlag(key, serves string) *evaluator.Flag {
	f := &evaluator.Flag{
		Key: key, Owner: teamOf[key], Type: evaluator.TypeString, Enabled: true, Off: "off", Default: &evaluator.Serve{Variant: serves},
	}
	for _, variant := range []string{"off", "blue", "green"} {
		f.Variants = append(f.Variants, evaluator.Variant{Key: variant, Value: new(evaluator.String(variant))})
	}
	return f
}

func prerequisiteOn(flag string) []evaluator.Prerequisite {
	return []evaluator.Prerequisite{{Flag: flag, Variants: []string{"blue", "green"}}}
}

func segmentRules(segment, variant string) []evaluator.Rule {
	return []evaluator.Rule{{ID: "members", Then: evaluator.Serve{Variant: variant},
		If: []evaluator.Clause{{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String(segment)}}}}}
}

func rulesMatchingUsersOf(flag string) []evaluator.SegmentRule {
	return []evaluator.SegmentRule{{If: []evaluator.Clause{
		{
			Attribute: flag, Operator: evaluator.OpPrerequisite,
			Values: []evaluator.Value{evaluator.String("blue"), evaluator.String("green")},
		}}}}
}

// planMeasuring returns a plan without a flag. Its query is the name of the metric.
func planMeasuring(metric string) *model.Plan {
	interval := model.Duration(metricInterval.Milliseconds())
	hold := model.Step{Hold: &model.Hold{For: interval}}
	return &model.Plan{Steps: []model.Step{{SetWeight: new(model.All / 2)}, hold, {SetWeight: new(model.All)}, hold},
		Analysis: model.Analysis{
			Background: &model.Background{Metrics: []model.Metric{{Name: metric, Scope: model.ScopeGlobal, Interval: interval,
				FailureCondition: "result[0] > 0.5", Prometheus: &model.Prometheus{Address: "http://p", Query: metric}}}},
		}}
}

func (o *operator) policyCommand(guard time.Duration) fsm.SetPolicy {
	return fsm.SetPolicy{
		Scope: dev,
		Policy: model.Policy{Guard: new(model.Duration(guard.Milliseconds())), AllowFrom: &[]string{promotionSource.Environment},
			TeamApproval: &o.sequence.teams},
	}
}

// respondToQuery is the metric provider.
func (o *operator) respondToQuery(q rollout.Query) (rollout.Response, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch o.healthAt(q.Text, time.Now()) {
	case healthy:
		return rollout.Response{Value: []float64{0}}, nil
	case failing:
		return rollout.Response{Value: []float64{1}}, nil
	case silent:
		return rollout.Response{Value: []float64{}}, nil
	}
	return rollout.Response{}, errors.New("connection refused")
}

// AwaitRevision reports to the controller whether the clients lack a revision.
func (o *operator) AwaitRevision(_ context.Context, _ model.Scope, revision uint64, _ time.Duration) (lagging bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Now().Before(o.deliveryTime(revision)), nil
}

// advanceAndRecord advances the time, and records what the controller did.
func (o *operator) advanceAndRecord(d time.Duration) {
	o.advanceTime(d)
	o.recordFrames()
}

// commandPause separates two commands. It lets the controller finish its reaction, and is no divisor of its intervals.
const commandPause = 137 * time.Millisecond

// send proposes a command, which may be rejected, and returns its frame. The text describes it in the transcript.
func (o *operator) send(c fsm.Command, guard *model.GuardOptions, format string, args ...any) *frame {
	revision := o.lastFrame().revision + 1
	_, err := o.tryApplyAs(*cmp.Or(o.actor, &defaultActor), c, guard)
	isLogged := o.store.State().Index() >= revision
	o.advanceAndRecord(commandPause)
	f := &frame{env: o.lastFrame().env} // for a command that the leader has rejected without a log entry
	if isLogged {
		f = o.frames[revision]
	}
	f.text = "hoist " + fmt.Sprintf(format, args...)
	if guard != nil {
		f.text += " --guard " + guard.DurationText()
		if guard.Template != "" {
			f.text += " --guard-template " + guard.Template
		}
	}
	if err != nil {
		rejection, ok := errors.AsType[*model.Error](err)
		require.True(o.t, ok, "%s: %v", f.text, err)
		f.text, f.rejected = fmt.Sprintf("%s  # %s", f.text, rejection.Kind), true
	}
	return f
}

// sendWithRandomGuard is send with random guard options.
func (o *operator) sendWithRandomGuard(c fsm.Command, format string, args ...any) *frame {
	return o.send(c, pick(o.random, o.sequence.guards...), format, args...)
}

// addNote adds a line to the transcript for a step that is not a log entry.
func (o *operator) addNote(format string, args ...any) {
	o.notes = append(o.notes, transcriptNote{o.lastFrame().revision, time.Now(), fmt.Sprintf(format, args...)})
}

func (o *operator) chance(percent int) bool { return o.random.IntN(100) < percent }

// pickFlagKey returns one of the sequence's preferred flags.
func (o *operator) pickFlagKey() string { return pick(o.random, o.sequence.flags...) }

// pickRecent returns an element of a list that is sorted newest first, most often the first.
func pickRecent[T any](r *rand.Rand, list []T) (element T, ok bool) {
	if at := pick(r, 0, 0, 0, 1, 2); len(list) > 0 {
		return list[at%len(list)], true
	}
	return element, false
}

// restart replaces the state with its snapshot, and elects a new leader.
func (o *operator) restart() {
	o.addNote("# the cluster restarts")
	var snapshot bytes.Buffer
	require.NoError(o.t, o.store.State().Save(&snapshot))
	require.NoError(o.t, o.store.Load(&snapshot))
	o.restarts = append(o.restarts, time.Now())
	o.electNewLeader()
	o.advanceAndRecord(2 * time.Second)
}

// upgrade moves the cluster to the newest state version.
func (o *operator) upgrade() {
	o.addNote("hoist cluster finalize")
	o.mustApplyAsSystem(fsm.RaiseVersion{Version: fsm.StateVersion})
	o.advanceAndRecord(commandPause)
}

// finishPendingWork waits until all guards and scheduled changes are due, then ends all freezes and waits for the work that they held.
func (o *operator) finishPendingWork() {
	o.waitForIdleController(longestGuard + 2*metricInterval)
	for _, f := range o.lastFrame().env.Freezes() {
		o.sendUnfreeze(f.Of, f.Flag)
	}
	o.waitForIdleController(2*longestGuard + 2*metricInterval)
	o.advanceAndRecord(reactionTime) // for the last notifications
}

// waitForIdleController advances the time until the controller has nothing left to do, or until a limit.
func (o *operator) waitForIdleController(limit time.Duration) {
	for ; limit > 0 && (o.lastFrame().pendingWork() != "" || len(o.lastFrame().env.LiveRollouts()) > 0); limit -= metricInterval {
		o.advanceAndRecord(metricInterval)
	}
}
