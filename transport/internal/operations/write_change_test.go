package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

func TestWriteAsChange_OpensExtendsAndReplaces(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(production, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch"}).GetChangeId()
	require.Equal(t, "launch", f.storedChange(id).Title)
	require.Empty(t, f.env(production).Flags())

	require.Equal(t, id, f.mustPut(production, booleanFlag(t, "search"), &writeOptions{ChangeId: id}).GetChangeId())
	require.Len(t, f.storedChange(id).Commands(), 2)
	f.mustPut(production, booleanFlag(t, "cart"), &writeOptions{ChangeId: id, ReplaceChange: true})
	require.Len(t, f.storedChange(id).Commands(), 1)

	_, err := f.tryPut(production, booleanFlag(t, "pay"), &writeOptions{ReplaceChange: true})
	requireProblemAt(t, err, "/write/replaceChange", "requires changeId")
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "pay")).GetChangeId())
}

func TestWriteAsChange_RejectsAdditionToConflictingRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")})
	f.putFlags(dev, flagServing(t, "pay", "off"))
	_, err := f.tryPut(dev, booleanFlag(t, "search"), &writeOptions{ChangeId: id})
	requireRejected(t, err, model.KindConflict, "pay")
}

func TestWriteAsChange_RejectsWriteThatSkipsRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	id := f.openChangeOf(dev, canaryStart(t, dev, "pay"))
	_, err := f.tryPut(dev, flagServing(t, "pay", "on"), &writeOptions{ChangeId: id})
	requireRejected(t, err, model.KindInvalid, "skip the steps")
	f.mustPut(dev, booleanFlag(t, "search"), &writeOptions{ChangeId: id})
	require.Len(t, f.storedChange(id).Commands(), 2)
}

func TestWriteAsChange_SetsStartTime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(staging, booleanFlag(t, "pay"), startingIn("launch", 1)).GetChangeId()
	require.Equal(t, hoursAhead(1).UnixMilli(), f.storedChange(id).StartAt)
	for _, step := range []struct {
		text string
		want int64
	}{{"", hoursAhead(1).UnixMilli()}, {hoursAhead(2).Format(time.RFC3339), hoursAhead(2).UnixMilli()}, {"none", 0}} {
		f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeId: id, StartAt: step.text})
		require.Equal(t, step.want, f.storedChange(id).StartAt, "%q", step.text)
	}
	for _, text := range []string{"tomorrow", "1970-01-01T00:00:00Z"} {
		_, err := f.tryPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch", StartAt: text})
		requireProblemAt(t, err, "/write/startAt", "invalid start time")
	}
	_, err := f.tryPut(staging, booleanFlag(t, "pay"), &writeOptions{StartAt: "none"})
	requireProblemAt(t, err, "/write/startAt", "name that request")
	untitled := f.mustPut(staging, booleanFlag(t, "search"), startingIn("", 1)).GetChangeId()
	require.Equal(t, hoursAhead(1).UnixMilli(), f.storedChange(untitled).NotBefore)

	_, view, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin, startingIn("", 3)),
		&hoistv1.CreatePromotionRequest{SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL"})
	require.NoError(t, err)
	require.Equal(t, hoursAhead(3).UnixMilli(), view.Change.StartAt)
}

func TestRepeatedChange_ReturnsOnlyEqualOpenRequest(t *testing.T) {
	t.Parallel()
	type attempt struct {
		caller  auth.Caller
		flag    *evaluator.Flag
		options *writeOptions
	}
	for name, tc := range map[string]struct {
		vary func(f *fixture, id string, second *attempt)
		same bool
	}{
		"same write":                 {func(*fixture, string, *attempt) {}, true},
		"approved":                   {func(f *fixture, id string, _ *attempt) { f.moveChange(f.admin, id, fsm.ChangeActionApprove) }, true},
		"other token of the author":  {func(f *fixture, _ string, a *attempt) { a.caller = f.caller("author", model.RoleEditor) }, true},
		"matching expected revision": {func(f *fixture, _ string, a *attempt) { a.options.ExpectedRevision = new(uint64(0)) }, true},
		"other title":                {func(_ *fixture, _ string, a *attempt) { a.options.ChangeTitle = "other" }, false},
		"other content":              {func(_ *fixture, _ string, a *attempt) { a.flag.Enabled = false }, false},
		"other start time":           {func(_ *fixture, _ string, a *attempt) { a.options = startingIn("launch", 1) }, false},
		"other guard":                {func(_ *fixture, _ string, a *attempt) { a.options.Guard = "off" }, false},
		"other named paths":          {func(_ *fixture, _ string, a *attempt) { a.options.NamedPaths = []string{"default"} }, false},
		"other author":               {func(f *fixture, _ string, a *attempt) { a.caller = f.admin }, false},
		"cancelled":                  {func(f *fixture, id string, _ *attempt) { f.moveChange(f.admin, id, fsm.ChangeActionCancel) }, false},
		"returned to the author":     {func(f *fixture, id string, _ *attempt) { f.moveChange(f.admin, id, fsm.ChangeActionReturn) }, false},
		"conflicting":                {func(f *fixture, _ string, a *attempt) { f.putFlags(staging, flagServing(f.t, "pay", "off")) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			a := attempt{f.caller("author", model.RoleEditor), booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch"}}
			put := func() *hoistv1.Receipt {
				return f.accepted(f.Items.PutFlag(t.Context(), f.request(a.caller, a.options), staging, a.flag))
			}
			id := put().GetChangeId()
			tc.vary(f, id, &a)
			second := put()
			require.NotEmpty(t, second.GetChangeId())
			require.Equal(t, tc.same, second.GetChangeId() == id)
			require.Equal(t, !tc.same, second.GetChanged())
		})
	}
}

func TestRepeatedChange_StillChecksTheWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	launch := func(caller auth.Caller, scope model.Scope, options *writeOptions) (*hoistv1.Receipt, error) {
		options.ChangeTitle = "launch"
		return f.Items.PutFlag(t.Context(), f.request(caller, options), scope, booleanFlag(t, "pay"))
	}
	f.accepted(launch(f.admin, staging, &writeOptions{}))
	_, err := launch(f.admin, staging, &writeOptions{ExpectedRevision: new(uint64(999))})
	requireRejected(t, err, model.KindConflict, "")
	_, err = launch(f.admin, staging, &writeOptions{Guard: "soon"})
	requireProblemAt(t, err, "/guard", "invalid guard")
	_, err = launch(f.admin, missingScope, &writeOptions{})
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = launch(f.caller("admin", model.RoleViewer), staging, &writeOptions{})
	requireRejected(t, err, model.KindDenied, fsm.OpenChange{}.Verb())

	dryRun := f.accepted(launch(f.admin, staging, &writeOptions{DryRun: true}))
	require.True(t, dryRun.GetChanged())
	require.NotNil(t, dryRun.GetEffect())
}

func TestRepeatedChange_RetryNamesRequestWhileItIsOpen(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "pay"))
	split := func(requestID string) *hoistv1.Receipt {
		options := startingIn("split", 1)
		options.RequestId = requestID
		weights := map[string]model.Percent{"on": 50_000, "off": 50_000}
		return f.accepted(f.Items.SetSplit(t.Context(), f.request(f.admin, options), staging, "pay", weights))
	}
	id := split("first").GetChangeId()
	require.Equal(t, id, split("second").GetChangeId())
	retry := split("second")
	require.True(t, retry.GetReplayed())
	require.Equal(t, id, retry.GetChangeId())
	f.apply(fsm.DeleteFlag{Scope: staging, Key: "pay"})
	require.Empty(t, split("second").GetChangeId())
}

func TestRepeatedChange_DistinguishesFlagFilesFromEdits(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch"}).GetChangeId()
	applied := f.mustApplyFiles(staging, manifestOfFlags(booleanFlag(t, "pay")), &writeOptions{ChangeTitle: "launch"}).GetReceipt()
	require.NotEqual(t, id, applied.GetChangeId())
	require.True(t, f.storedChange(applied.GetChangeId()).Files)
	repeated := f.mustApplyFiles(staging, manifestOfFlags(booleanFlag(t, "pay")), &writeOptions{ChangeTitle: "launch"}).GetReceipt()
	require.Equal(t, applied.GetChangeId(), repeated.GetChangeId())
}

func TestRepeatedChange_OpensNoRequestForRedundantRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, flagServing(t, "done", "on"), flagServing(t, "running", "off"), flagServing(t, "new", "off"))
	f.apply(canaryStart(t, staging, "running"))
	start := func(caller auth.Caller, scope model.Scope, flag string, options *writeOptions) (*hoistv1.Receipt, error) {
		out, err := f.Rollouts.Start(t.Context(), f.request(caller, options),
			&hoistv1.StartRolloutRequest{Environment: scope.Environment, Plan: canaryDocument(flag)})
		return out.GetReceipt(), err
	}
	now := &writeOptions{ChangeTitle: "release"}
	require.Empty(t, f.accepted(start(f.admin, staging, "done", now)).GetChangeId())
	require.Empty(t, f.accepted(start(f.admin, staging, "running", now)).GetChangeId())
	require.NotEmpty(t, f.accepted(start(f.admin, staging, "new", now)).GetChangeId())

	later := f.accepted(start(f.admin, staging, "done", startingIn("release", 1))).GetChangeId()
	require.NotEmpty(t, later)
	f.accepted(start(f.admin, staging, "done", &writeOptions{ChangeId: later})) // no other write skips the rollout

	_, err := start(f.admin, staging, "unknown", now)
	require.ErrorContains(t, err, "unknown")
	_, err = start(f.admin, missingScope, "done", now)
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = start(f.editorOf("dev"), staging, "done", now)
	requireRejected(t, err, model.KindDenied, fsm.OpenChange{}.Verb())
}

func TestRepeatedChange_OpensRequestThatEnablesFlagForRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	disabled := booleanFlag(t, "pay")
	disabled.Enabled = false
	f.putFlags(staging, disabled)
	out, err := f.Rollouts.Start(t.Context(), f.request(f.admin, &writeOptions{ChangeTitle: "release"}),
		&hoistv1.StartRolloutRequest{Environment: "staging", Plan: canaryDocument("pay"), Enable: true})
	require.NoError(t, err)
	require.Len(t, f.storedChange(out.GetReceipt().GetChangeId()).Commands(), 2)
}

func TestWriteAsChange_ChecksExpectedRevisionOfAddedWrite(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		expected string
		replace  bool
		accepted bool
	}{
		"revision of the flag": {"flag", false, true},
		"outdated revision":    {"outdated", false, false},
		"replacement":          {"flag", true, true},
		"outdated replacement": {"outdated", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			revisions := map[string]uint64{"outdated": f.mustPut(dev, booleanFlag(t, "pay")).GetRevision()}
			revisions["flag"] = f.mustPut(dev, booleanFlag(t, "pay", "web")).GetRevision()
			id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "cart")})
			_, err := f.tryPut(dev, flagServing(t, "pay", "off"),
				&writeOptions{ChangeId: id, ReplaceChange: c.replace, ExpectedRevision: new(revisions[c.expected])})
			if c.accepted {
				require.NoError(t, err)
			} else {
				requireRejected(t, err, model.KindConflict, "expected at revision")
			}
		})
	}
}

func TestWriteAsChange_ChecksEnvironmentBeforeRevision(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "pay"))
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "cart")})
	options := &writeOptions{ChangeId: id, ExpectedRevision: new(uint64(1))}
	_, err := f.Items.PutFlag(t.Context(), f.request(f.editorOf("dev"), options), staging, booleanFlag(t, "pay"))
	requireRejected(t, err, model.KindDenied, "staging")
	_, err = f.tryPut(dev, booleanFlag(t, "pay"), options)
	requireRejected(t, err, model.KindInvalid, "targets a different environment")
}

func TestWriteAsChange_DryRunNamesNoRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "cart")})
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{ChangeId: id, DryRun: true}).GetChangeId())
	require.Len(t, f.storedChange(id).Commands(), 1)
}

func TestWriteAsChange_NamingValueAgainResolvesItsConflict(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	id := f.mustPut(dev, booleanFlag(t, "pay", "web"), &writeOptions{ChangeTitle: "retag"}).GetChangeId()
	f.putFlags(dev, booleanFlag(t, "pay", "shop"))
	_, err := f.tryPut(dev, booleanFlag(t, "pay", "web"), &writeOptions{ChangeId: id})
	requireRejected(t, err, model.KindConflict, "tags")
	f.mustPut(dev, booleanFlag(t, "pay", "web"), &writeOptions{ChangeId: id, NamedPaths: []string{"tags"}})
	f.moveChange(f.admin, id, fsm.ChangeActionApply)
	require.Equal(t, []string{"web"}, f.storedFlag(dev, "pay").Tags)
}

func TestWriteAsChange_StoresNamedPaths(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch", NamedPaths: []string{"default"}}).GetChangeId()
	require.Equal(t, []string{"flag/pay/default"}, f.storedChange(id).Named)
}

func TestScheduledWrite_KeepsTitleAndReasonApart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	options := &writeOptions{StartAt: "2099-01-01T00:00:00Z", ScheduledTitle: "Create pay", Comment: "Sales asked"}
	c := f.viewChange(f.mustPut(dev, booleanFlag(t, "pay"), options).GetChangeId(), nil).Change
	require.Equal(t, []any{"Create pay", "Sales asked", true}, []any{c.Title, c.Notes, c.Direct})
}

func TestScheduledWrite_TitleNamesTheNewDefault(t *testing.T) {
	t.Parallel()
	ramp := &evaluator.Serve{Split: &evaluator.Split{Weights: []evaluator.Weight{
		{Variant: "on", Weight: 5000}, {Variant: "off", Weight: 95000},
	}}}
	for want, edit := range map[string]func(*evaluator.Flag){
		"Set pay to 5% on, 95% off by default": func(flag *evaluator.Flag) { flag.Default = ramp },
		"Set pay to on by default":             func(flag *evaluator.Flag) { flag.Default.Variant = "on" },
		"Edit flag pay":                        func(flag *evaluator.Flag) { flag.Default, flag.Enabled = ramp, false },
		"Edit flag new":                        func(flag *evaluator.Flag) { flag.Key = "new" },
	} {
		f, flag := newFixture(t), flagServing(t, "pay", "off")
		f.putFlags(dev, flagServing(t, "pay", "off"))
		edit(flag)
		require.Equal(t, want, f.storedChange(f.mustPut(dev, flag, &writeOptions{StartAt: "2099-01-01T00:00:00Z"}).GetChangeId()).Title)
	}
}
