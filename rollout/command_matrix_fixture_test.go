package rollout

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/notify"
)

const (
	stepsWithManualHold = `[{"setWeight":10},{"hold":{}},{"setWeight":50},{"hold":"1h"}]`
	matrixStart         = int64(1_795_000_000_000)
)

var (
	matrixEnv    = model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
	matrixSource = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
)

// subscription is an Audience of one receiver that subscribes to a pattern of event types.
type subscription string

func (subscription) Listens() bool { return true }

func (s subscription) Listeners(e *notify.Event) []string {
	if !model.MatchKey(string(s), e.Type) {
		return nil
	}
	return []string{"receiver"}
}

// webhooksAfter returns the types of the messages that the audit events after seq cause for a subscription.
func (f *matrixFixture) webhooksAfter(seq uint64, pattern subscription) (types []string) {
	for _, n := range notify.After(f.state(), seq, pattern) {
		types = append(types, n.Notification.Kind)
	}
	return types
}

const (
	matrixID    = "0192f000-0000-7000-8000-000000000001"
	matrixUsers = 100
)

// matrixFixture is a state in which files were applied: the flag f serves the variant old, and the segment s is unused.
type matrixFixture struct {
	t      *testing.T
	store  *fsm.Store
	now    int64
	holder model.Actor // of the token that session and trigger commands use
	err    error       // of the last command
}

func newMatrixFixtureWithFlagF(t *testing.T) *matrixFixture {
	f := &matrixFixture{t: t, store: fsm.NewStore(), now: matrixStart}
	f.mustApply(fsm.BootstrapCommands("a", matrixID, matrixID)...)
	f.mustApply(fsm.PutFlag{Scope: matrixSource, Flag: matrixFlag("new")}, matrixMetric("sales"))
	f.applyFiles()
	return f
}

func matrixFlag(serves string) *evaluator.Flag {
	flag := &evaluator.Flag{Key: "f", Type: evaluator.TypeString, Enabled: true, Off: "dark", Default: &evaluator.Serve{Variant: serves}}
	for _, key := range []string{"old", "new", "dark"} {
		flag.Variants = append(flag.Variants, evaluator.Variant{Key: key, Value: new(evaluator.String(key))})
	}
	return flag
}

func matrixMetric(key string) fsm.PutMetric {
	return fsm.PutMetric{
		Scope: matrixEnv, Metric: &model.OutcomeMetric{Key: key, Kind: model.OutcomeRate, Event: key, Good: model.GoodUp, Window: 60_000},
	}
}

// applyFiles does what hoist apply does with the fixture's files, and returns the items that have drift.
func (f *matrixFixture) applyFiles() []drift.Item {
	files := fsm.Content{
		Flags: []*evaluator.Flag{matrixFlag("old")}, Segments: []*evaluator.Segment{{Key: "s", Include: []string{"user-1"}}},
		StatesSchedules: true,
	}
	batch, items := FilesBatch(f.state(), f.env(), files)
	f.mustApply(batch)
	return items
}

// FilesBatch returns the write of hoist apply --prune --keep-drift=false, and the items that have drift. The external tests use it too.
func FilesBatch(state *fsm.State, env *fsm.Environment, files fsm.Content) (fsm.Batch, []drift.Item) {
	scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
	merged, items := state.MergeFiles(env, files, drift.Options{Prune: true, Overwrites: true})
	batch := fsm.Batch{Scope: scope, Since: env.Revision(), Files: true, Commands: fsm.Diff(scope, env, merged, true)}
	var record drift.Record
	for _, it := range items {
		if it.Entry != nil {
			record.Entries = append(record.Entries, *it.Entry)
		}
	}
	if len(record.Entries) > 0 {
		batch.Record = &record
	}
	return batch, items
}

func (f *matrixFixture) state() *fsm.State { return f.store.State() }

// env returns the environment under test, or nil if it was deleted.
func (f *matrixFixture) env() *fsm.Environment {
	e, _ := f.state().Environment(matrixEnv.Tenant, matrixEnv.Environment)
	return e
}

// usersServed lists the users who get the variant.
func (f *matrixFixture) usersServed(variant string) []int {
	users := []int{}
	for i := range matrixUsers {
		if f.env().Snapshot().Evaluate("f", &evaluator.Context{TargetingKey: fmt.Sprint("user-", i)}).Variant == variant {
			users = append(users, i)
		}
	}
	return users
}

func (f *matrixFixture) encode(c fsm.Command) []byte {
	data, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	return data
}

// send applies a command as the actor who normally sends it, and returns the kind of its error. A stored rejection counts as accepted.
func (f *matrixFixture) send(c fsm.Command, comment string) model.Kind {
	f.now++
	index := f.state().Index() + 1
	p := &fsm.Proposal{
		At: f.now, RequestID: fmt.Sprint("request-", index), Actor: model.Actor{Kind: model.ActorUser, ID: "ann"}, Comment: comment,
	}
	if permission, _ := fsm.PermissionOf(c.Verb()); permission.Reach == model.ReachSystem {
		p.Actor, p.ControllerTerm = model.Actor{Kind: model.ActorSystem}, 1
		if target := fsm.TargetOf(c); target.Object == model.ObjectRollout {
			r, _ := f.env().Rollout(target.Key)
			p.ExpectedRevision = &r.Revision
			if action, ok := c.(fsm.TransitionRollout); ok {
				action.Seq = r.Seq + 1
				c = action
			}
		}
	} else if permission.Role == model.RoleApprover || c.Verb() == "guard.accept" {
		p.Actor.ID = "bob"
	} else if strings.HasPrefix(c.Verb(), "session.") || c.Verb() == "trigger.fire" {
		p.Actor = f.holder
	}
	if action, ok := c.(fsm.TransitionChange); ok && action.Action == fsm.ChangeActionRecheck {
		change, _ := f.env().Change(action.ID)
		p.Verdict = &verdict.Change{Revision: index - 1, Hash: change.Hash, Uncovered: "its effect has grown"}
	}
	p.Command = f.encode(c)
	f.err = f.store.Apply([]fsm.Entry{{Index: index, Term: 1, Data: p.Encode()}})[0].Err
	if errors.Is(f.err, verdict.ErrPendingStops) { // the rows describe each command apart from holds
		hold := f.state().EvaluateStops(f.env())
		for i := range hold.Verdicts {
			hold.Verdicts[i].Holds = nil
		}
		f.mustApply(hold)
		return f.send(c, comment)
	}
	if _, stored := c.(fsm.RecordRejection); f.err == nil || stored {
		return ""
	}
	known, ok := errors.AsType[*model.Error](f.err)
	require.True(f.t, ok, "%v", f.err)
	return known.Kind
}

func (f *matrixFixture) mustApply(commands ...fsm.Command) {
	f.t.Helper()
	for _, c := range commands {
		kind := f.send(c, "")
		require.Empty(f.t, kind, "%s: %v", c.Verb(), f.err)
	}
}

// openChange sends a command that opens a change request or a promotion, and returns its ID.
func (f *matrixFixture) openChange(c fsm.Command) string {
	f.mustApply(c)
	change, ok := f.env().Opened(f.state().Index())
	require.True(f.t, ok)
	return change.ID
}

func (f *matrixFixture) planWithSteps(steps string) *model.Plan {
	plan, err := ParsePlan([]byte(`{"kind":"RolloutPlan","name":"p","flag":"f","target":{"variant":"new"},"steps":` +
		steps + `,"analysis":{"background":{"metrics":[
		{"name":"errors","interval":"10s","failureCondition":"result[0] > 0.1","prometheus":{"address":"http://p:9090","query":"q{cohort='{{args.cohort}}'}"}}]}}}`))
	require.NoError(f.t, err)
	return plan
}

func (f *matrixFixture) startRollout(steps string) string {
	f.mustApply(fsm.StartRollout{Scope: matrixEnv, Plan: f.planWithSteps(steps)})
	return model.RolloutID("p", f.state().Index())
}

// successfulMeasurement returns a successful measurement of the rollout's metric.
func (f *matrixFixture) successfulMeasurement(id string) fsm.Measured {
	r, _ := f.env().Rollout(id)
	return fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Scope: matrixEnv, ID: id, Metrics: []model.MetricMeasured{
		{Run: r.OpenRuns()[0].ID, Measurement: model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0]"}}}}}}
}
