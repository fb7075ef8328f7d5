package history

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var devScope = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}

// fixture is a state machine whose audit events go to a real archive.
type fixture struct {
	t       testing.TB
	store   *fsm.Store
	archive *archive.Archive
	now     int64 // time of the last entry; each entry advances it by a second
}

func newFixtureAtStateVersion(t testing.TB, version int) *fixture {
	a, err := archive.Open(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { a.Close() })
	f := &fixture{t: t, store: fsm.NewStore(), archive: a, now: 1_795_000_000_000}
	f.mustApply(fsm.BootstrapCommands("s1", "cluster", "epoch")[0], fsm.RaiseVersion{Version: version})
	return f
}

// applyWithoutArchiving applies a command without archiving its events.
func (f *fixture) applyWithoutArchiving(c fsm.Command) fsm.Outcome {
	command, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	f.now += 1000
	index := f.revision() + 1
	p := fsm.Proposal{RequestID: fmt.Sprint("r", f.now), At: f.now, Actor: model.Actor{Kind: "user", ID: "ann"}, Command: command}
	switch c.(type) {
	case fsm.LeaderEstablished, fsm.RaiseVersion, fsm.AdvanceSchedule:
		p.Actor = model.Actor{Kind: model.ActorSystem}
	}
	return f.store.Apply([]fsm.Entry{{Index: index, Term: 1, Data: p.Encode()}})[0]
}

func (f *fixture) tryApply(c fsm.Command) error {
	out := f.applyWithoutArchiving(c)
	require.NoError(f.t, f.archive.Append(f.store.State().NewEvents()))
	return out.Err
}

// mustApply applies commands that must succeed, and returns the point after them.
func (f *fixture) mustApply(commands ...fsm.Command) Point {
	f.t.Helper()
	for _, c := range commands {
		require.NoError(f.t, f.tryApply(c))
	}
	return Point{Revision: f.revision()}
}

// restoreSnapshot replaces the state with a snapshot of state.
func (f *fixture) restoreSnapshot(state *fsm.State) {
	var saved bytes.Buffer
	require.NoError(f.t, state.Save(&saved))
	require.NoError(f.t, f.store.Load(&saved))
}

func (f *fixture) revision() uint64 { return f.store.State().Index() }

func (f *fixture) devEnvironment() *fsm.Environment {
	env, _ := f.store.State().Environment(devScope.Tenant, devScope.Environment)
	return env
}

func (f *fixture) loadPast(at Point) (*Past, error) {
	return Load(f.t.Context(), f.store.State(), f.devEnvironment(), f.archive, at, "")
}

func (f *fixture) mustLoadPast(at Point) *Past {
	f.t.Helper()
	p, err := f.loadPast(at)
	require.NoError(f.t, err)
	return p
}

// putFlagServingCommand returns the command that writes a string flag with the variants a, b and off. more holds further JSON fields.
func (f *fixture) putFlagServingCommand(key, serves, more string) fsm.PutFlag {
	flag, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"type":"string","enabled":true,"off":"off","default":{"variant":%q},
		"variants":[{"key":"a","value":"A"},{"key":"b","value":"B"},{"key":"off","value":"OFF"}]%s}`, key, serves, more))
	require.NoError(f.t, err)
	return fsm.PutFlag{Scope: devScope, Flag: flag}
}

// ruleServingBToSegment returns the JSON of a rule that serves b to a segment.
func ruleServingBToSegment(segment string) string {
	return fmt.Sprintf(`,"rules":[{"id":"members","if":[{"operator":"segment","values":[%q]}],"then":{"variant":"b"}}]`, segment)
}

// prerequisiteOnVariantA returns the JSON of a prerequisite on variant a.
func prerequisiteOnVariantA(flag string) string {
	return fmt.Sprintf(`,"prerequisites":[{"flag":%q,"variants":["a"]}]`, flag)
}

func putSegmentCommand(key string, members ...string) fsm.PutSegment {
	return fsm.PutSegment{Scope: devScope, Segment: &evaluator.Segment{Key: key, Include: members}}
}

func killCommand(key string) fsm.Kill     { return fsm.Kill{Scope: devScope, Key: key} }
func unkillCommand(key string) fsm.Unkill { return fsm.Unkill{Scope: devScope, Key: key} }

func startRolloutToBCommand(flag string, weights ...model.Percent) fsm.StartRollout {
	plan := &model.Plan{Name: "p", Flag: flag, Target: model.PlanTarget{Variant: "b"}, Analysis: model.Analysis{None: true}}
	for _, w := range weights {
		plan.Steps = append(plan.Steps, model.Step{SetWeight: &w}, model.Step{Hold: &model.Hold{}})
	}
	return fsm.StartRollout{Scope: devScope, Plan: plan}
}

var putSalesMetricCommand = fsm.PutMetric{
	Scope:  devScope,
	Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000},
}

func putExperimentCommand(key, flag string, weightOfB model.Percent) fsm.PutExperiment {
	return fsm.PutExperiment{Scope: devScope, Plan: &model.ExperimentPlan{Key: key, Flag: flag, Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "a", Weight: 100_000 - weightOfB}, {Variant: "b", Weight: weightOfB}}}}
}

func userContext(t testing.TB, key string) *evaluator.Context {
	c := &evaluator.Context{}
	require.NoError(t, evaluator.ParseContext(fmt.Appendf(nil, `{"targetingKey":%q}`, key), c))
	return c
}
