package operations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

type writeOptions = hoistv1.WriteOptions

// accepted returns the receipt of a write that must succeed.
func (f *fixture) accepted(receipt *hoistv1.Receipt, err error) *hoistv1.Receipt {
	f.t.Helper()
	require.NoError(f.t, err)
	return receipt
}

// tryPut writes a flag as the admin.
func (f *fixture) tryPut(scope model.Scope, flag *evaluator.Flag, options ...*writeOptions) (*hoistv1.Receipt, error) {
	return f.Items.PutFlag(f.t.Context(), f.request(f.admin, options...), scope, flag)
}

func (f *fixture) mustPut(scope model.Scope, flag *evaluator.Flag, options ...*writeOptions) *hoistv1.Receipt {
	f.t.Helper()
	return f.accepted(f.tryPut(scope, flag, options...))
}

func (f *fixture) mustSetEnabled(scope model.Scope, key string, enabled bool, options ...*writeOptions) *hoistv1.Receipt {
	f.t.Helper()
	return f.accepted(f.Items.SetEnabled(f.t.Context(), f.request(f.admin, options...), flagRef(scope, key), &enabled))
}

func (f *fixture) storedFlag(scope model.Scope, key string) *evaluator.Flag {
	f.t.Helper()
	record, ok := f.env(scope).Flag(key)
	require.True(f.t, ok, "flag %s not found", key)
	return record.Flag()
}

func (f *fixture) storedChange(id string) *fsm.Change {
	f.t.Helper()
	_, c, ok := f.state().Change(fsm.DefaultTenant, id)
	require.True(f.t, ok, "change request %q not found", id)
	return c
}

// openChangeOf opens a change request directly, and returns its ID.
func (f *fixture) openChangeOf(scope model.Scope, commands ...fsm.Command) string {
	f.t.Helper()
	receipt := f.apply(fsm.OpenChange{Scope: scope, Title: "setup", Commands: commands})
	c, _ := f.env(scope).Opened(receipt.Revision)
	return c.ID
}

// moveChange performs an action that must succeed on a change request or promotion.
func (f *fixture) moveChange(caller auth.Caller, id string, action fsm.ChangeAction, options ...*writeOptions) *hoistv1.Receipt {
	f.t.Helper()
	move := fsm.TransitionChange{ID: id, Action: action, Comment: "reviewed"}
	return f.accepted(f.Changes.Transition(f.t.Context(), f.request(caller, options...), operations.FindChange, move))
}

// scheduleChangeAt schedules a change request or promotion as the admin.
func (f *fixture) scheduleChangeAt(id string, at time.Time, options ...*writeOptions) *hoistv1.Receipt {
	f.t.Helper()
	move := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionSchedule, At: at.UnixMilli()}
	return f.accepted(f.Changes.Transition(f.t.Context(), f.request(f.admin, options...), operations.FindChange, move))
}

// viewChange returns the admin's view of a change request, as of the receipt if that is not nil.
func (f *fixture) viewChange(id string, receipt *hoistv1.Receipt) *operations.ChangeView {
	f.t.Helper()
	view, err := f.Changes.View(f.admin, id, operations.FindChange, receipt)
	require.NoError(f.t, err)
	return view
}

// promoteAll opens a validated, forced promotion of a whole environment as the admin, and returns its ID.
func (f *fixture) promoteAll(from, to model.Scope) string {
	f.t.Helper()
	_, view, err := f.Changes.OpenPromotion(f.t.Context(), f.request(f.admin), &hoistv1.CreatePromotionRequest{
		SourceEnvironment: from.Environment, TargetEnvironment: to.Environment, PromotionType: "full", Validate: true, Force: true})
	require.NoError(f.t, err)
	return view.Change.ID
}

// editorOf returns an editor whose token covers only the given environments.
func (f *fixture) editorOf(environments ...string) auth.Caller {
	return f.callerWithGrant(model.Grant{Owner: "confined", Role: model.RoleEditor, Environments: environments})
}

// putButtonExperiment stores the flag "button", which serves "off", and a draft of the experiment "button" on it.
func (f *fixture) putButtonExperiment(scope model.Scope) {
	f.putFlags(scope, flagServing(f.t, "button", "off"))
	f.apply(fsm.PutMetric{Scope: scope,
		Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000}})
	f.apply(buttonExperiment(scope, "button"))
}

func buttonExperiment(scope model.Scope, key string) fsm.PutExperiment {
	return fsm.PutExperiment{Scope: scope, Plan: &model.ExperimentPlan{Key: key, Flag: "button", Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}}
}

func flagRef(scope model.Scope, key string) operations.ItemRef {
	return operations.ItemRef{Scope: scope, Object: model.ObjectFlag, Key: key}
}

// flagServing is booleanFlag with another default variant.
func flagServing(t *testing.T, key, variant string) *evaluator.Flag {
	flag := booleanFlag(t, key)
	flag.Default = &evaluator.Serve{Variant: variant}
	return flag
}

// flagForSegment returns a flag that serves "on" to the members of a segment.
func flagForSegment(t *testing.T, key, segment string) *evaluator.Flag {
	return decodeFlag(t, `{"key":"`+key+`","type":"boolean","enabled":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
		"rules":[{"id":"members","if":[{"operator":"segment","values":["`+segment+`"]}],"then":{"variant":"on"}}],"default":{"variant":"off"}}`)
}

func stringConfig(t *testing.T, key, value string) *evaluator.Flag {
	return decodeFlag(t, `{"key":"`+key+`","kind":"config","type":"string","value":"`+value+`"}`)
}

func segmentOfKeys(key string, include ...string) *evaluator.Segment {
	return &evaluator.Segment{Key: key, Include: include}
}

// canaryDocument returns a plan that rolls out the variant "on" of a flag.
func canaryDocument(flag string) string {
	return `{kind: RolloutPlan, name: ` + flag + `, flag: ` + flag + `, target: {variant: "on"},
  steps: [{setWeight: 10}, {hold: 10m}], analysis: none}`
}

func canaryStart(t *testing.T, scope model.Scope, flag string) fsm.StartRollout {
	plan, err := rollout.ParsePlan([]byte(canaryDocument(flag)))
	require.NoError(t, err)
	return fsm.StartRollout{Scope: scope, Plan: plan}
}

// globalMetricTemplate returns the JSON of a template that guards can use.
func globalMetricTemplate(key string, isDefault bool) string {
	return fmt.Sprintf(`{"key":%q,"default":%t,"plan":{"steps":[{"setWeight":100},{"hold":"1m"}],"analysis":{"background":{"metrics":[
		{"name":"errors","scope":"global","interval":"10s","failureCondition":"result > 0.05",
		 "web":{"url":"http://metrics.example/errors","jsonPath":"$.rate"}}]}}}}`, key, isDefault)
}

func decodeTemplateJSON(t *testing.T, document string) *model.PlanTemplate {
	template, err := planfile.DecodeTemplate([]byte(document))
	require.NoError(t, err)
	return template
}

// hoursAhead returns a time in whole seconds.
func hoursAhead(hours int) time.Time { return startOfWriteTests.Add(time.Duration(hours) * time.Hour) }

var startOfWriteTests = time.Now().UTC().Truncate(time.Second)

// startingIn returns the options of a change request with a start time.
func startingIn(title string, hours int) *writeOptions {
	return &writeOptions{ChangeTitle: title, StartAt: hoursAhead(hours).Format(time.RFC3339)}
}

// linesWith returns the lines that contain the phrase.
func linesWith(lines []string, phrase string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.Contains(line, phrase) })
}

// requireLines checks how many of the lines contain the phrase.
func requireLines(t *testing.T, count int, lines []string, phrase string) {
	t.Helper()
	require.Len(t, linesWith(lines, phrase), count, "%q in %q", phrase, lines)
}

// requireProblemAt checks the field and the text of an error's first problem.
func requireProblemAt(t *testing.T, err error, field, phrase string) {
	t.Helper()
	require.Error(t, err)
	problem := operations.AsProblems(err)[0]
	require.Equal(t, field, problem.Field, "%v", err)
	require.Contains(t, problem.Message, phrase)
}

var missingScope = model.Scope{Tenant: fsm.DefaultTenant, Environment: "missing"}

// runDueSchedule advances the one-time schedule that is due first, as the controller does.
func (f *fixture) runDueSchedule(scope model.Scope) {
	f.t.Helper()
	due, ok := f.env(scope).NextSchedule()
	require.True(f.t, ok)
	f.applyAsSystem(due.Command(scope))
}

// flagWithPrerequisite returns a flag that serves "on" if another flag does.
func flagWithPrerequisite(t *testing.T, key, prerequisite string) *evaluator.Flag {
	flag := flagForSegment(t, key, "on")
	flag.Rules[0].If[0].Operator, flag.Rules[0].If[0].Attribute = evaluator.OpPrerequisite, prerequisite
	return flag
}

// racedRetry returns the receipts of two attempts of a write. The first attempt is committed while the server proposes the retry.
func (f *fixture) racedRetry(write func() *hoistv1.Receipt) (first, retry *hoistv1.Receipt) {
	f.t.Helper()
	f.node.beforePropose = func(*fsm.Proposal) error {
		f.node.beforePropose = nil
		first = write()
		return nil
	}
	retry = write()
	require.True(f.t, retry.GetReplayed())
	return first, retry
}

// deleteStaging deletes the environment staging, after ending its requests and its role as a promotion source.
func (f *fixture) deleteStaging() {
	for _, c := range f.env(staging).Changes() {
		f.moveChange(f.admin, c.ID, fsm.ChangeActionCancel)
	}
	f.apply(fsm.SetPolicy{Scope: production, Policy: model.Policy{AllowFrom: &[]string{"dev"}}})
	f.apply(fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: "staging"})
}

// warningsWithCode returns the warnings of a receipt that have one of the codes, without their labels.
func warningsWithCode(receipt *hoistv1.Receipt, codes ...problem.Code) (texts []string) {
	for i, detail := range receipt.GetWarningDetails() {
		if slices.Contains(codes, problem.Code(detail.GetCode())) {
			texts = append(texts, strings.TrimPrefix(receipt.GetWarnings()[i], strings.ReplaceAll(detail.GetCode(), "-", " ")+": "))
		}
	}
	return texts
}

// requireWarning checks that want is the only warning with one of the codes, or that there is none if want is empty.
func requireWarning(t *testing.T, want string, receipt *hoistv1.Receipt, codes ...problem.Code) {
	t.Helper()
	require.Equal(t, want, strings.Join(warningsWithCode(receipt, codes...), "\n"))
}

// applyAsController applies a command that only the leader's controller may propose. The command must succeed.
func (f *fixture) applyAsController(c fsm.Command) {
	f.t.Helper()
	encoded, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	_, err = f.node.commit(f.t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 1, Command: encoded})
	require.NoError(f.t, err)
}

// changedItems returns the diff of a change request in dev.
func (f *fixture) changedItems(id string) []*hoistv1.ChangedItem {
	return operations.ChangedItems(f.state(), f.env(dev), f.storedChange(id))
}

// holdPlans stores the holds in dev, as the controller does after a stop.
func (f *fixture) holdPlans() {
	f.t.Helper()
	if env := f.env(dev); env.HasPendingStops() {
		f.applyAsController(f.state().EvaluateStops(env))
	}
}
