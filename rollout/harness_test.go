package rollout_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

var dev = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}

// world is a test harness in virtual time: one state machine with an in-memory log, a controller and a fake provider. The leader can be
// killed before or after any entry that the controller proposes.
type world struct {
	t                 *testing.T
	store             *fsm.Store
	mu                sync.Mutex
	term              uint64
	leadsAt           time.Time
	changed           chan struct{}
	requestCount      int
	log               []fsm.Entry
	controllerEntries int           // number of entries that the controller proposed
	failAtEntry       int           // number of the entry at which the leader fails; 0: never
	failAfterCommit   bool          // the leader fails after that entry is committed
	wallClockOffset   time.Duration // offset of the next leader's wall clock
	clockDrift        float64       // of the leaders' clocks
	termBaseTime      time.Time     // the leader's time when its term began
	termStartedAt     time.Time
	provider          func(q rollout.Query) (rollout.Response, error)
	providerDelay     time.Duration // latency of the provider
	queries           int
	requestCounts     sync.Map // of *requesthealth.Periods, by label
	controller        *rollout.Controller
	cancel            context.CancelFunc
	done              chan struct{}
}

// withController runs a test in virtual time with a running controller.
func withController(t *testing.T, test func(w *world)) {
	t.Helper()
	withNotifier(t, nil, test)
}

// withNotifier is like withController, with a Notifier.
func withNotifier(t *testing.T, m notify.Notifier, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, m)
		defer w.close()
		test(w)
	})
}

func newWorld(t *testing.T, m notify.Notifier) *world { return newWorldAt(t, m, fsm.StateVersion) }

// newWorldAt returns a world whose cluster runs the rules of a state version.
func newWorldAt(t *testing.T, m notify.Notifier, version int) *world {
	w := &world{t: t, store: fsm.NewStore(), term: 1, changed: make(chan struct{}), done: make(chan struct{})}
	w.startTermClock()
	w.provider = func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: []float64{0}}, nil }
	w.mustApplyAsSystem(fsm.BootstrapCommands("a", "c", "e")[0])
	w.mustApplyAsSystem(fsm.RaiseVersion{Version: version})
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	audience, _ := m.(notify.Audience)
	w.controller = &rollout.Controller{
		Store: w.store, Cluster: w, Clients: w, Notifier: m, Audience: audience, Sources: rollout.Sources{Prometheus: w, Web: w},
	}
	go func() { defer close(w.done); _ = w.controller.Run(ctx) }()
	return w
}

func (w *world) close() { w.cancel(); <-w.done }

func (w *world) Query(ctx context.Context, q rollout.Query) (rollout.Response, error) {
	if err := w.simulateProviderDelay(ctx); err != nil {
		return rollout.Response{}, err
	}
	w.mu.Lock()
	w.queries++
	response := w.provider
	w.mu.Unlock()
	return response(q)
}

// queryCount returns the number of queries so far.
func (w *world) queryCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queries
}

// failLeaderAtEntry makes the leader fail at the entry with that number, before or after it is committed.
func (w *world) failLeaderAtEntry(at int, after bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failAtEntry, w.failAfterCommit = at, after
}

func (w *world) Leading() (uint64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.term, !time.Now().Before(w.leadsAt)
}

func (w *world) Now() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leaderTime()
}

// leaderTime returns the leader's time as a real node computes it: a base from the election, not earlier than the state's time, plus the
// elapsed time on a clock that may drift.
func (w *world) leaderTime() time.Time {
	passed := time.Since(w.termStartedAt)
	return w.termBaseTime.Add(passed + time.Duration(float64(passed)*w.clockDrift))
}

// startTermClock starts the clock of a term. The caller holds mu.
func (w *world) startTermClock() {
	w.termStartedAt, w.termBaseTime = time.Now(), time.Now().Add(w.wallClockOffset)
	if seen := time.UnixMilli(w.store.State().Now()); w.termBaseTime.Before(seen) {
		w.termBaseTime = seen
	}
}

func (w *world) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

func (w *world) signalChange() {
	close(w.changed)
	w.changed = make(chan struct{})
}

// Propose implements the log, and injects the configured leader failure.
func (w *world) Propose(_ context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.controllerEntries++
	if w.controllerEntries == w.failAtEntry && !w.failAfterCommit {
		w.electLocked()
		return fsm.Receipt{}, &model.Error{Kind: model.KindUnknownOutcome, Detail: "the leader died"}
	}
	out := w.apply(p)
	if w.controllerEntries == w.failAtEntry {
		w.electLocked()
		return fsm.Receipt{}, &model.Error{Kind: model.KindUnknownOutcome, Detail: "the leader died"}
	}
	return out.Receipt, out.Err
}

func (w *world) apply(p *fsm.Proposal) fsm.Outcome {
	p.At = w.leaderTime().UnixMilli()
	var out fsm.Outcome
	err := changecheck.Submit(context.Background(), w.store.State, p, func(checked *fsm.Proposal) error {
		e := fsm.Entry{Index: w.store.State().Index() + 1, Term: w.term, Data: checked.Encode()}
		w.log = append(w.log, e)
		out = w.store.Apply([]fsm.Entry{e})[0]
		return out.Err
	})
	return fsm.Outcome{Receipt: out.Receipt, Err: err}
}

// electNewLeader simulates an election: 700 ms without a leader, then a new term.
func (w *world) electNewLeader() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.electLocked()
}

// electLocked is electNewLeader for a caller that holds mu.
func (w *world) electLocked() {
	w.term++
	w.startTermClock()
	w.leadsAt = time.Now().Add(700 * time.Millisecond)
	w.signalChange()
	time.AfterFunc(700*time.Millisecond, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.signalChange()
	})
}

// restoreBackup simulates restoring a backup: an older state with a new epoch, in the same term.
func (w *world) restoreBackup(backup *fsm.State) {
	var saved bytes.Buffer
	require.NoError(w.t, backup.WithNewEpoch(fmt.Sprint("e", w.store.State().Index()), backup.ClusterID()).Save(&saved))
	w.mu.Lock()
	defer w.mu.Unlock()
	require.NoError(w.t, w.store.Load(&saved))
}

func (w *world) mustApplyAsSystem(c fsm.Command) {
	command, err := fsm.EncodeCommand(c)
	require.NoError(w.t, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	require.NoError(w.t, w.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: command}).Err)
}

func (w *world) tryApply(c fsm.Command) (fsm.Receipt, error) { return w.tryApplyGuarded(c, nil) }

// tryApplyGuarded is tryApply with the caller's guard options. With nil, the policy decides.
func (w *world) tryApplyGuarded(c fsm.Command, guard *model.GuardOptions) (fsm.Receipt, error) {
	return w.tryApplyAs(defaultActor, c, guard)
}

var defaultActor = model.Actor{Kind: "user", ID: "ann"}

func (w *world) tryApplyAs(by model.Actor, c fsm.Command, guard *model.GuardOptions) (fsm.Receipt, error) {
	command, err := fsm.EncodeCommand(c)
	require.NoError(w.t, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requestCount++
	out := w.apply(&fsm.Proposal{RequestID: fmt.Sprintf("r-%d", w.requestCount), Actor: by, Command: command, Guard: guard})
	return out.Receipt, out.Err
}

func (w *world) mustApply(c fsm.Command) fsm.Receipt {
	w.t.Helper()
	receipt, err := w.tryApply(c)
	require.NoError(w.t, err)
	return receipt
}

func (w *world) createFlagServingOff(key string) {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},
		{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`, key))
	require.NoError(w.t, err)
	w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
}

func (w *world) startRollout(yaml string) string {
	w.t.Helper()
	p, err := rollout.ParsePlan([]byte(yaml))
	require.NoError(w.t, err)
	return model.RolloutID(p.Name, w.mustApply(fsm.StartRollout{Scope: dev, Plan: p}).Revision)
}

func (w *world) transitionRollout(id string, m model.RolloutAction) {
	w.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: m, Reason: "told to"})
}

func (w *world) rollout(id string) *model.Rollout {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	r, ok := env.Rollout(id)
	require.True(w.t, ok)
	return r
}

// advanceTime advances virtual time and waits until all goroutines are idle.
func (w *world) advanceTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) setMetricProvider(f func(q rollout.Query) (rollout.Response, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.provider = f
}

func constantProvider(v ...float64) func(rollout.Query) (rollout.Response, error) {
	return func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: v}, nil }
}

func eventKinds(r *model.Rollout) (out []string) {
	for _, e := range r.History() {
		out = append(out, e.Kind)
	}
	return out
}
