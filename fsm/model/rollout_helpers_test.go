package model_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// environment stands for the rest of the state, which a rollout consults through RolloutRules and GateFacts.
type environment struct {
	revoked    string              // a user who may not approve
	groups     map[string][]string // by user
	governance model.Governance
	halted     string
	dependency *model.Rollout

	misfit, occupied, incompletable error
}

func (e *environment) MayApprove(by model.Actor) bool   { return by.ID != e.revoked }
func (e *environment) Fits(*model.Plan) (string, error) { return "old", e.misfit }
func (e *environment) Free(*model.Rollout) error        { return e.occupied }
func (e *environment) Completable(*model.Rollout) error { return e.incompletable }
func (e *environment) Governance() model.Governance     { return e.governance }
func (e *environment) Halted(string) string             { return e.halted }

func (e *environment) Approves(by model.Actor, groups []string) bool {
	inGroup := slices.ContainsFunc(e.groups[by.ID], func(group string) bool { return slices.Contains(groups, group) })
	return e.MayApprove(by) && (len(groups) == 0 || inGroup)
}

func (e *environment) Dependency(*model.RolloutGate) (*model.Rollout, string) {
	return e.dependency, "the flag has no rollout"
}

// rolloutDriver applies actions to a rollout as the state machine does.
type rolloutDriver struct {
	*model.Rollout
	t           *testing.T
	env         *environment
	now         int64
	version     int
	frozenSince int64
}

// startRollout starts a plan as the user "author".
func startRollout(t *testing.T, planFields string) *rolloutDriver {
	t.Helper()
	d := newRolloutDriver(t, planFields)
	d.begin()
	return d
}

// newRolloutDriver returns a rollout that begin starts.
func newRolloutDriver(t *testing.T, planFields string) *rolloutDriver {
	t.Helper()
	r := model.NewRollout(planWith(t, planFields), model.TargetDefault, "old")
	r.ID, r.By = model.RolloutID("release", 42), user("author")
	env := &environment{governance: model.Governance{MaxStep: int(model.All)}}
	return &rolloutDriver{Rollout: r, t: t, env: env, now: start, version: newestVersion}
}

func (d *rolloutDriver) begin() {
	transition, err := model.BeginRollout(d.context("author"), d.Rollout, "")
	require.NoError(d.t, err)
	d.store(transition, "author")
}

func (d *rolloutDriver) context(by string) model.TransitionContext {
	return model.TransitionContext{
		Now: d.now, Version: d.version, Actor: user(by), FrozenSince: d.frozenSince, Facts: d.env, RolloutRules: d.env,
	}
}

func (d *rolloutDriver) store(transition *model.Transition, by string) {
	event := transition.PendingEvent()
	event.Actor, event.At = user(by), d.now
	d.Rollout = transition.Rollout
	d.Note(event)
	d.Seal()
}

// run runs commands that are separated by commas, and returns the error of the first that fails. A command is one of:
//
//	+5m               time passes
//	measure SSF       a measurement with each verdict, of the first metric of the newest open run
//	wait no-data      the controller pauses the rollout for a reason
//	open NAME         the leader finds a gate open; also "close"
//	approve by ann    any action, by default from the user "operator"
func (d *rolloutDriver) run(script string) error {
	for command := range strings.SplitSeq(script, ", ") {
		command, by, _ := strings.Cut(command, " by ")
		verb, argument, _ := strings.Cut(command, " ")
		switch {
		case verb == "":
		case verb[0] == '+':
			span, err := time.ParseDuration(verb)
			require.NoError(d.t, err)
			d.now += span.Milliseconds()
		case verb == "measure":
			d.measure(0, argument)
		case verb == "open" || verb == "close":
			transition := model.BeginTransition(d.context("leader"), model.ActionRequest{Action: model.RolloutActionGates}, d.Rollout)
			transition.ObserveGates([]model.GateObservation{{Name: argument, Open: verb == "open", Why: "observed"}})
			d.store(transition, "leader")
		default:
			request := model.ActionRequest{Action: model.RolloutAction(verb), Pause: model.Reason(argument)}
			if err := d.act(request, cmp.Or(by, "operator")); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *rolloutDriver) mustRun(script string) *rolloutDriver {
	d.t.Helper()
	require.NoError(d.t, d.run(script), script)
	return d
}

func (d *rolloutDriver) act(request model.ActionRequest, by string) error {
	table := model.ActionTable{Rollout: d.Rollout, Version: d.version}
	if table.Settled(request.Action, user(by), request.Reason) {
		return nil
	}
	if request.Action.Known() && !table.Allows(request.Action) {
		return d.Illegal(request.Action, "")
	}
	transition := model.BeginTransition(d.context(by), request, d.Rollout)
	if err := transition.Execute(request); err != nil {
		return err
	}
	d.store(transition, by)
	return nil
}

func (d *rolloutDriver) measure(metric int, letters string) {
	runs := d.OpenRuns()
	require.NotEmpty(d.t, runs, "no analysis is running")
	for _, letter := range letters {
		x := model.MetricMeasured{Run: runs[len(runs)-1].ID, Index: metric, Measurement: model.Measurement{Verdict: verdicts[letter]}}
		d.Rollout, _ = d.Measured([]model.MetricMeasured{x}, d.now, d.version)
	}
}

// status returns the phase, the waits, the step and the weight, as in "paused(manual) at step 1, 10%".
func (d *rolloutDriver) status() string {
	var waits []string
	for _, w := range d.Waiting() {
		waits = append(waits, string(w.Reason))
	}
	phase := string(d.Phase)
	if len(waits) > 0 {
		phase += "(" + strings.Join(waits, " ") + ")"
	}
	return fmt.Sprintf("%s at step %d, %s", phase, d.Step, d.Weight)
}

func (d *rolloutDriver) lastEvent() model.Event { return d.History()[len(d.History())-1] }

// rolloutCase is a script with the status that it leads to, or with a part of the error of its last command.
type rolloutCase struct{ script, want, wantError string }

// assertRollouts runs each case on a new rollout, after a common beginning.
func assertRollouts(t *testing.T, version int, planFields, beginning string, cases []rolloutCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.script, func(t *testing.T) {
			d := newRolloutDriver(t, planFields)
			d.version = version
			d.begin()
			err := d.mustRun(beginning).run(c.script)
			if c.wantError != "" {
				require.ErrorContains(t, err, c.wantError)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, d.status())
		})
	}
}
