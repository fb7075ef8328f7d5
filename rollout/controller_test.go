package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

// observedWorld is a world that records the log lines, meters and proposals of its controller, and can fail proposals.
type observedWorld struct {
	*world
	observedMu sync.Mutex
	logged     strings.Builder
	metered    []string
	proposed   []observedProposal
	fail       func(fsm.Command) error // nil: every proposal reaches the log
}

type observedProposal struct {
	requestID string
	command   fsm.Command
}

// withObservedController runs a test in virtual time, under the rules of a state version. notifier may be nil.
func withObservedController(t *testing.T, version int, notifier notify.Notifier, test func(w *observedWorld)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &observedWorld{world: newWorldAt(t, notifier, version)}
		defer w.close()
		w.whileStopped(func() {
			w.controller.Cluster, w.controller.Meters, w.controller.Logger = w, w, slog.New(slog.NewTextHandler(w, nil))
		})
		w.advanceTime(2 * time.Second)
		test(w)
	})
}

// whileStopped stops the controller, calls do, and starts the controller again, which then finds all changes at once.
func (w *world) whileStopped(do func()) {
	w.close()
	do()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	w.cancel, w.done = cancel, done
	go func() { defer close(done); _ = w.controller.Run(ctx) }()
	synctest.Wait()
}

func (w *observedWorld) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	command, err := fsm.DecodeCommand(p.Command)
	if err != nil {
		return fsm.Receipt{}, err
	}
	w.observedMu.Lock()
	w.proposed = append(w.proposed, observedProposal{p.RequestID, command})
	fail := w.fail
	w.observedMu.Unlock()
	if fail != nil {
		if err := fail(command); err != nil {
			return fsm.Receipt{}, err
		}
	}
	return w.world.Propose(ctx, p)
}

func (w *observedWorld) Write(line []byte) (int, error) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	return w.logged.Write(line)
}

func (w *observedWorld) meter(parts ...any) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	w.metered = append(w.metered, strings.TrimSpace(fmt.Sprintln(parts...)))
}

func (w *observedWorld) Decided(action model.RolloutAction)   { w.meter("decided", action) }
func (w *observedWorld) Queried(provider string, failed bool) { w.meter("queried", provider, failed) }
func (w *observedWorld) Delivered(receiver string, failed bool) {
	w.meter("delivered", receiver, failed)
}

func (w *observedWorld) logText() string {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	return w.logged.String()
}

// takeMeters returns and forgets what the controller has reported to its meters.
func (w *observedWorld) takeMeters() (taken []string) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	taken, w.metered = w.metered, nil
	return taken
}

// failProposals makes the proposals that selects matches fail with err, which may be nil.
func (w *observedWorld) failProposals(selects func(fsm.Command) bool, err error) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	w.fail = func(c fsm.Command) error {
		if selects(c) {
			return err
		}
		return nil
	}
}

// requestIDs returns the request IDs of the proposals that selects matches.
func (w *observedWorld) requestIDs(selects func(fsm.Command) bool) (ids []string) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	for _, p := range w.proposed {
		if selects(p.command) {
			ids = append(ids, p.requestID)
		}
	}
	return ids
}

// proposedCommands returns the commands of one type that the controller has proposed.
func proposedCommands[C fsm.Command](w *observedWorld) (commands []C) {
	w.observedMu.Lock()
	defer w.observedMu.Unlock()
	for _, p := range w.proposed {
		if c, ok := p.command.(C); ok {
			commands = append(commands, c)
		}
	}
	return commands
}

// wakeController causes a pass of the controller without changing the environment dev.
func (w *world) wakeController() {
	w.mustApply(fsm.PutSegment{Scope: promotionSource, Segment: &evaluator.Segment{Key: fmt.Sprint("s", w.logLength())}})
}

func (w *world) requireEntriesFit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, entry := range w.log {
		require.LessOrEqual(w.t, len(entry.Data), fsm.MaxEntry)
	}
}

func isCommand[C fsm.Command](c fsm.Command) bool {
	_, ok := c.(C)
	return ok
}

func (w *world) devEnvironment() *fsm.Environment {
	env, ok := w.store.State().Environment(dev.Tenant, dev.Environment)
	require.True(w.t, ok)
	return env
}

func TestController_RequiresStoreAndCluster(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorContains(t, (&rollout.Controller{Cluster: &world{}}).Run(ctx), "are required")
	assert.ErrorContains(t, (&rollout.Controller{Store: fsm.NewStore()}).Run(ctx), "are required")
	assert.NoError(t, (&rollout.Controller{Store: fsm.NewStore(), Cluster: &world{}}).Run(ctx))
}

// The node can lose and regain the leadership before its controller notices. Proposals with the earlier term would be rejected.
func TestController_ContinuesInTermThatBeganUnnoticed(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(time.Second)
		w.mu.Lock()
		w.term++
		w.signalChange()
		w.mu.Unlock()
		w.advanceTime(31 * time.Second)
		require.Equal(t, model.All, w.rollout(id).Weight)
	})
}

func TestController_IdlesAfterLosingLeadershipInSameTerm(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(time.Second)
		w.mu.Lock()
		w.leadsAt = time.Now().Add(time.Hour)
		w.signalChange()
		w.mu.Unlock()
		w.advanceTime(time.Minute)
		require.EqualValues(t, 10_000, w.rollout(id).Weight)
	})
}

// Each task repeats a failed proposal after a short delay. It logs the failure unless a concurrent change or a shutdown explains it.
func TestController_RetriesFailedProposals(t *testing.T) {
	isObservation := func(c fsm.Command) bool { m, ok := c.(fsm.Measured); return ok && len(m.Observations) > 0 }
	for name, c := range map[string]struct {
		selects func(fsm.Command) bool
		start   func(w *world) // makes the proposal due within a second
		done    func(w *world) bool
		warning string // empty: the failure is never logged
	}{
		"transition": {
			selects: isCommand[fsm.TransitionRollout],
			start:   func(w *world) { w.startRollout(planWithoutMetrics) },
			done:    func(w *world) bool { return w.devEnvironment().Rollouts()[0].Phase == model.PhaseHolding },
			warning: "cannot propose a rollout transition",
		},
		"measurement": {
			selects: isCommand[fsm.Measured],
			start:   func(w *world) { w.startRollout(canaryPlan) },
			done:    func(w *world) bool { return w.devEnvironment().Rollouts()[0].Runs[0].Metrics[0].Count == 1 },
			warning: "measurements could not be recorded",
		},
		"gate verdict": {
			selects: isCommand[fsm.EvaluateGates],
			start:   func(w *world) { w.startRollout(planForFWithGates(`{name: up, web: {url: "http://w"}}`)) },
			done:    func(w *world) bool { return w.devEnvironment().Rollouts()[0].Weight == 50_000 },
			warning: "cannot record gate verdicts",
		},
		"end of a guard": {
			selects: isCommand[fsm.EndGuard],
			start: func(w *world) {
				w.guardAllWritesForOneMinute()
				w.setMetricProvider(constantProvider(0.5))
				w.createFlagServingOff("g")
			},
			done:    func(w *world) bool { return !w.servesFlag("g") },
			warning: "cannot end a guard",
		},
		"baseline of a guard": {
			selects: isObservation,
			start: func(w *world) {
				w.guardAllWritesForOneMinute()
				w.advanceTime(time.Second)
				w.createFlagServingOff("g")
			},
			done:    func(w *world) bool { return w.guards()[0].Metrics[0].Before != nil },
			warning: "cannot record the exposure of guarded writes",
		},
		"notification": {
			selects: isCommand[fsm.EnqueueNotifications],
			start:   func(w *world) { w.createFlagServingOff("g") },
			done:    func(w *world) bool { r, _ := w.store.State().Receiver("news"); return r.Delivered == 2 },
			warning: "changes could not be queued",
		},
		"delivery result": {
			selects: isCommand[fsm.RecordDeliveries],
			start:   func(w *world) { w.createFlagServingOff("g") },
			done:    func(w *world) bool { r, _ := w.store.State().Receiver("news"); return r.Delivered == 2 },
			warning: "deliveries could not be recorded",
		},
		"schedule": {
			selects: isCommand[fsm.AdvanceSchedule],
			start:   (*world).scheduleDisablingOfF,
			done:    func(w *world) bool { return !w.isEnabled("f") },
			warning: "a schedule could not be executed",
		},
		"scheduled change request": {
			selects: isCommand[fsm.TransitionChange],
			start: func(w *world) {
				w.mustApply(fsm.OpenChange{Scope: dev, Title: "off", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f"}}})
				w.scheduleNewestChange()
			},
			done:    func(w *world) bool { return !w.isEnabled("f") },
			warning: "a scheduled change could not be applied",
		},
		"error budget": {
			selects: isCommand[fsm.BudgetMeasured],
			start:   (*world).putErrorBudget,
			done:    func(w *world) bool { return w.budgetBurn().At > 0 },
		},
		"expired freeze": {
			selects: isCommand[fsm.Unfreeze],
			start:   func(w *world) { w.mustApply(fsm.Freeze{Scope: dev, Reason: "release", For: 1000}) },
			done:    func(w *world) bool { return w.devEnvironment().NextUnfreeze() == 0 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, &subscriber{wants: allEvents}, func(w *observedWorld) {
				w.createFlagServingOff("f")
				w.advanceTime(3 * time.Second)
				w.failProposals(c.selects, &model.Error{Kind: model.KindConflict})
				c.start(w.world)
				w.advanceTime(1500 * time.Millisecond)
				w.failProposals(c.selects, fmt.Errorf("shutting down: %w", context.Canceled))
				w.advanceTime(500 * time.Millisecond)
				assert.NotContains(t, w.logText(), "level=WARN")

				for _, err := range []error{&model.Error{Kind: model.KindOverloaded}, errors.New("the log is closed")} {
					before, logged := len(w.requestIDs(c.selects)), len(w.logText())
					w.failProposals(c.selects, err)
					w.advanceTime(time.Second)
					assert.InDelta(t, 5, len(w.requestIDs(c.selects))-before, 3, "attempts in a second")
					assert.Contains(t, w.logText()[logged:], c.warning)
				}
				require.False(t, c.done(w.world))

				logged := len(w.logText())
				w.failProposals(c.selects, nil)
				w.advanceTime(2 * time.Second)
				assert.True(t, c.done(w.world))
				if c.warning != "" {
					assert.NotContains(t, w.logText()[logged:], c.warning)
				}
			})
		})
	}
}

func TestController_ReportsActivityToMeters(t *testing.T) {
	receiver := &fakeTargetReceiver{}
	withObservedController(t, fsm.StateVersion, receiver, func(w *observedWorld) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan + "notify: [webhook:releases]")
		w.advanceTime(2 * time.Second)
		assert.Subset(t, w.takeMeters(), []string{"decided advance", "queried prometheus false", "delivered releases false"})
		assert.Contains(t, w.logText(), `level=INFO msg="rollout transition applied" rollout=`+id)
		w.transitionRollout(id, model.RolloutActionAbort)
		w.advanceTime(2 * time.Second)
		w.takeMeters()

		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{Events: []string{"flag.deleted"}})
		w.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		w.advanceTime(2 * time.Second)
		assert.Empty(t, w.takeMeters(), "a test of a target is not a delivery")

		w.startRollout(planForFWithGates(prometheusUpGate + ", {name: sign-off, approval: {count: 1}}"))
		w.advanceTime(2 * time.Second)
		assert.Equal(t, []string{"queried prometheus false"}, w.takeMeters(), "a gate")

		w.guardAllWritesForOneMinute()
		w.advanceTime(2 * time.Second)
		assert.Equal(t, []string{"queried prometheus false"}, w.takeMeters(), "a baseline")
	})
}

func TestController_DoesNotCountQueriesThatShutdownInterrupts(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.whileStopped(func() {
			w.providerDelay = time.Hour
			w.createFlagServingOff("f")
			w.createFlagServingOff("g")
			w.startRollout(planForFWithGates(prometheusUpGate))
			w.startRollout(strings.Replace(canaryPlan, "flag: f", "flag: g", 1))
			w.guardAllWritesForOneMinute()
		})
		w.advanceTime(2 * time.Second)
		w.takeMeters()
		w.close()
		assert.Empty(t, w.takeMeters())
	})
}

// A shutdown must not wait for a proposal of each remaining rollout or guard.
func TestController_StopsProposingAtShutdown(t *testing.T) {
	for name, c := range map[string]struct {
		selects func(fsm.Command) bool
		start   func(w *world, flag string)
	}{
		"rollouts": {isCommand[fsm.TransitionRollout], func(w *world, flag string) {
			w.createFlagServingOff(flag)
			w.startRollout(strings.Replace(planWithoutMetrics, "flag: f", "flag: "+flag, 1))
		}},
		"guards": {isCommand[fsm.EndGuard], func(w *world, flag string) {
			w.guardAllWritesForOneMinute()
			w.createFlagServingOff(flag)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.whileStopped(func() {
					c.start(w.world, "a")
					c.start(w.world, "b")
					w.advanceTime(time.Hour)
					w.fail = func(command fsm.Command) error {
						if c.selects(command) {
							w.cancel()
						}
						return nil
					}
				})
				w.advanceTime(time.Second)
				assert.Len(t, w.requestIDs(c.selects), 1)
			})
		})
	}
}

// The result of a query can arrive after its rollout is gone.
func TestController_SurvivesDeletionOfEnvironmentDuringQuery(t *testing.T) {
	for name, recreate := range map[string]bool{"deleted": false, "created again": true} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.whileStopped(func() { w.providerDelay = 5 * time.Second })
				qa := w.createQAEnvironment()
				id := w.startRolloutIn(qa, canaryPlan)
				w.advanceTime(time.Second)
				w.mustApply(fsm.TransitionRollout{Scope: qa, ID: id, Action: model.RolloutActionAbort})
				w.deleteQAEnvironment()
				if recreate {
					w.createQAEnvironment()
				}
				w.createFlagServingOff("f")
				id = w.startRollout(planWithoutMetrics)
				w.advanceTime(time.Minute)
				assert.Equal(t, model.All, w.rollout(id).Weight)
			})
		})
	}
}

// createQAEnvironment creates an environment that needs no approvals and has the flag f.
func (w *world) createQAEnvironment() model.Scope {
	qa := model.Scope{Tenant: dev.Tenant, Environment: "qa"}
	w.mustApply(fsm.CreateEnvironment{Tenant: qa.Tenant, Environment: qa.Environment})
	w.mustApply(fsm.SetPolicy{Scope: qa, Policy: model.Policy{RequiredApprovals: new(0)}})
	flag := ownedFlagCommand(w.t, "f", "")
	flag.Scope = qa
	w.mustApply(flag)
	return qa
}

func (w *world) deleteQAEnvironment() {
	w.mustApply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: "qa"})
}

func (w *world) startRolloutIn(scope model.Scope, yaml string) string {
	p := mustParsePlan(w.t, yaml)
	return model.RolloutID(p.Name, w.mustApply(fsm.StartRollout{Scope: scope, Plan: p}).Revision)
}
