package operations_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// incident runs statements such as "set 10; bob disable; set 90; enable" on the flag pay, which also serves the segment pilot. A statement
// may begin with the operator bob; the others are those of the admin.
type incident struct {
	*fixture
	bob   auth.Caller
	start uint64 // the revision of the statement "mark"
}

func newIncident(t *testing.T) *incident { return newIncidentAtVersion(t, fsm.StateVersion) }

func newIncidentAtVersion(t *testing.T, version int) *incident {
	f := newFixtureAtVersion(t, version)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("pilot")})
	f.putFlags(dev, flagForSegment(t, "export", "pilot"), flagServing(t, "parent", "on"))
	return &incident{fixture: f, bob: f.caller("bob", model.RoleOperator)}
}

func (in *incident) flagAt(percent int, isEnabled bool) *evaluator.Flag {
	flag := flagForSegment(in.t, "pay", "pilot")
	flag.Enabled, flag.Prerequisites = isEnabled, []evaluator.Prerequisite{{Flag: "parent", Variants: []string{"on"}}}
	if percent > 0 {
		flag.Default = payAt(in.t, percent).Default
	}
	return flag
}

func (in *incident) run(script string) {
	in.t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		require.NoError(in.t, in.try(statement, nil), statement)
	}
}

func (in *incident) try(statement string, options *writeOptions) (err error) {
	statement, isBob := strings.CutPrefix(strings.TrimSpace(statement), "bob ")
	verb, argument, _ := strings.Cut(statement, " ")
	n, _ := strconv.Atoi(argument) // 0 for a statement without a number
	ctx, req := in.t.Context(), in.request(in.admin, options)
	if isBob {
		req = in.request(in.bob, options)
	}
	key := "pay"
	if argument == "parent" {
		key = argument
	}
	switch verb {
	case "mark":
		in.start = in.state().Index()
	case "set":
		stored, exists := in.env(dev).Flag(key)
		_, err = in.Items.PutFlag(ctx, req, dev, in.flagAt(n, !exists || stored.Flag().Enabled))
	case "put-enabled", "put-disabled":
		_, err = in.Items.PutFlag(ctx, req, dev, in.flagAt(n, verb == "put-enabled"))
	case "commit", "commit-disabled":
		files := manifestOfFlags(in.flagAt(n, verb == "commit"))
		_, err = in.Manifests.Apply(ctx, req, &hoistv1.ApplyRequest{Manifest: files, KeepDrift: true, KnowsConflicts: true})
	case "enable", "disable":
		_, err = in.Items.SetEnabled(ctx, req, flagRef(dev, key), new(verb == "enable"))
	case "kill":
		_, err = in.Items.Kill(ctx, req, dev, operations.Selection{Key: key}, "errors")
	case "unkill", "unkill-resume":
		_, err = in.Items.Unkill(ctx, req.WithResume(verb != "unkill"), dev, operations.Selection{Key: key})
	case "add":
		_, err = in.Items.EditMembers(ctx, req, fsm.EditMembers{Scope: dev, Key: "pilot", Add: payKeys(n)})
	case "remove":
		_, err = in.Items.EditMembers(ctx, req, fsm.EditMembers{Scope: dev, Key: "pilot", Remove: payKeys(n)})
	case "request-add":
		in.openChangeOf(dev, fsm.EditMembers{Scope: dev, Key: "pilot", Add: payKeys(n)})
	case "request-customer":
		in.openChangeOf(dev, fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"acme"}})
	case "delete": // as an apply does, which keeps the kill
		in.apply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: key}}})
	case "request-unkill":
		in.openChangeOf(dev, fsm.Unkill{Scope: dev, Key: key})
	case "apply":
		apply := fsm.TransitionChange{ID: in.env(dev).OpenChanges()[0].ID, Action: fsm.ChangeActionApply}
		_, err = in.Changes.Transition(ctx, req, operations.FindChange, apply)
	case "restore":
		_, err = in.Items.Restore(ctx, req, flagRef(dev, key), in.start)
	case "restore-pilot":
		_, err = in.Items.Restore(ctx, req, operations.ItemRef{Scope: dev, Object: model.ObjectSegment, Key: "pilot"}, in.start)
	default:
		in.t.Fatalf("unknown statement %q", statement)
	}
	in.holdPlans()
	return err
}

// payKeys returns the first users of payUsers, as a percentage.
func payKeys(percent int) (keys []string) {
	for i := range 4 * percent {
		keys = append(keys, fmt.Sprint("u", i))
	}
	return keys
}

func (in *incident) requireServes(percent int) {
	in.t.Helper()
	require.InDelta(in.t, percent, len(in.payUsers())/4, 5)
}

func TestRelease_NeedsAConfirmation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, write string
		percent       int
	}{
		"an enable after a raise":           {"set 10; disable; set 90", "enable", 90},
		"an unkill after a raise":           {"set 10; kill; set 90", "unkill", 90},
		"a put that enables":                {"set 10; disable; set 90", "put-enabled 90", 90},
		"a raise that the disable hides":    {"set 10; put-disabled 90", "enable", 90},
		"a raise between two stops":         {"set 10; kill; set 90; disable; unkill", "enable", 90},
		"a raise by re-creating the flag":   {"set 10; kill; delete; set 90", "unkill", 90},
		"a first enable during a kill":      {"put-disabled 90; kill; enable", "unkill", 90},
		"another enable during a kill":      {"set 90; disable; kill; enable", "unkill", 90},
		"a raise from files":                {"commit 10; disable; commit 90", "enable", 90},
		"an enable from files":              {"commit 0; request-add 50; commit-disabled 0; apply", "commit 0", 50},
		"a raise of a dependent":            {"set 10; kill parent; set 90", "unkill parent", 90},
		"a shared plan that was not held":   {"set 0; add 10; request-add 50; disable; apply", "enable", 50},
		"a request that needs no approval":  {"set 10; kill; request-unkill; set 90", "apply", 90},
		"the undo of another user's stop":   {"set 10; set 50; mark; bob disable", "restore", 50},
		"the undo of another user's cut":    {"set 50; mark; bob set 5", "restore", 50},
		"a restore past the stop":           {"set 10; mark; set 50; bob disable", "restore", 10},
		"the undo of an emptied segment":    {"set 0; add 10; mark; bob remove 10", "restore-pilot", 10},
		"an unkill after many other writes": {"set 10; kill" + strings.Repeat("; set 80; set 90", 12), "unkill", 90},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.run(c.before)
			served := in.payUsers()
			err := in.try(c.write, nil)
			require.Equal(t, served, in.payUsers())
			require.Equal(t, "unconfirmed", apierror.From(err).Code)
			require.NoError(t, in.try(c.write, &writeOptions{Confirmed: true}))
			in.requireServes(c.percent)
		})
	}
}

func TestRelease_LeavesDailyWorkAlone(t *testing.T) {
	t.Parallel()
	for script, percent := range map[string]int{
		"put-disabled 10; set 90; enable":                      90,
		"put-disabled 10; kill; unkill; set 90; enable":        90,
		"set 50; kill; unkill":                                 50,
		"set 50; disable; set 5; set 20; enable":               20,
		"set 10; disable; enable; set 90; disable; enable":     90,
		"set 10; disable; put-enabled 90":                      90,
		"set 10; disable; set 90; put-enabled 10":              10,
		"set 0; kill; add 20; unkill":                          20,
		"set 0; kill; request-add 20; apply; unkill":           20,
		"set 10; request-customer; kill; apply; unkill":        10,
		"set 10; kill; set 90; unkill-resume":                  90,
		"commit 10; commit-disabled 10; commit 90":             90,
		"commit 10; commit-disabled 90; commit 90":             90,
		"set 50; mark; disable; restore":                       50,
		"set 10; mark; bob set 50; restore":                    10,
		"set 10; mark; bob set 5; set 50; restore":             10,
		"set 0; add 20; mark; bob remove 10; restore-pilot":    20,
		"set 50; bob disable; enable":                          50,
		"put-disabled 50; mark; enable; bob set 5; restore":    0,
		"set 50; kill parent; kill; unkill parent; unkill":     50,
		"set 50; kill; kill parent; unkill; unkill parent":     50,
		"set 50; bob set 5; mark; set 2; restore; set 50":      50,
		"set 10; disable; set 90; kill; unkill; put-enabled 5": 5,
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.run(script)
			in.requireServes(percent)
		})
	}
}

func TestRelease_IsConfirmedWhenItIsPlanned(t *testing.T) {
	t.Parallel()
	plans := map[string]func(in *incident, isConfirmed bool) error{
		"a start time": func(in *incident, isConfirmed bool) error {
			return in.try("enable", &writeOptions{StartAt: dateIn(1), Confirmed: isConfirmed})
		},
		"a schedule": func(in *incident, isConfirmed bool) error {
			_, err := in.Schedules.Create(in.t.Context(), in.request(in.admin, &writeOptions{Confirmed: isConfirmed}), dev,
				&operations.ScheduleRequest{Flag: "pay", Action: "ENABLE", Start: dateIn(1)})
			return err
		},
	}
	for name, plan := range plans {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.run("set 10; disable; set 100")
			err := plan(in, false)
			require.False(t, in.willServeOn(dev, "pay", "ann", 2))
			require.Equal(t, "unconfirmed", apierror.From(err).Code)
			require.NoError(t, plan(in, true))
			require.True(t, in.willServeOn(dev, "pay", "ann", 2))
		})
	}
}

func TestRelease_IsConfirmedByTheResumeOfAnOverdueEnable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := newIncident(t)
		in.run("set 10; disable")
		require.NoError(t, in.try("enable", &writeOptions{StartAt: dateIn(1)}))
		in.run("bob set 90")
		time.Sleep(2 * time.Hour)
		in.requireServes(0)

		_, err := in.Schedules.Resume(t.Context(), in.request(in.admin, nil), dev, in.env(dev).OpenChanges()[0].ID)
		require.NoError(t, err)
		in.requireServes(90)
	})
}

func TestRelease_IsConfirmedByAnApprovalOfItsEffect(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.run("set 10; kill; set 50")
	in.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	lead := in.caller("lead", model.RoleApprover)
	require.NoError(t, in.try("unkill", &writeOptions{ChangeTitle: "It is over"}))
	id := in.env(dev).OpenChanges()[0].ID
	_, shown := in.Changes.Review(t.Context(), in.viewChange(id, nil))
	require.Contains(t, fmt.Sprint(shown), "was raised")
	in.moveChange(lead, id, fsm.ChangeActionApprove)

	in.run("set 90")
	require.Error(t, in.try("apply", nil), "the approver has seen 50 %")
	in.requireServes(0)
	in.moveChange(lead, id, fsm.ChangeActionApprove)
	in.run("apply")
	in.requireServes(90)
}

func TestRelease_NamesTheRestoreOfTheCallersOwnEdit(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.run("set 10")
	healthy := in.state().Index()
	in.run("set 50; mark; bob disable")
	rejection := apierror.From(in.try("restore", nil))
	require.NotNil(t, rejection)
	require.Regexp(t, "by bob.*50 %", rejection.Detail)
	require.Equal(t, fmt.Sprintf("hoist flag restore pay --revision %d --yes", healthy), rejection.Command)
}

func TestKill_DoesNotHoldTheEndOfAWindowOverAnotherFeature(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := newIncident(t)
		flag, err := evaluator.DecodeFlag([]byte(`{"key":"pay","type":"number","enabled":true,"off":"v1","default":{"variant":"v2"},
			"variants":[{"key":"v1","value":1},{"key":"v2","value":2},{"key":"v3","value":3}]}`))
		require.NoError(t, err)
		served := func() string { return in.env(dev).Snapshot().Evaluate("pay", evaluator.NewContext("ann")).Variant }
		in.putFlags(dev, flag)
		in.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "pay", Action: model.ActionValue, Variant: "v3",
			Start: model.Instant(time.Now().Add(time.Hour).UnixMilli()), End: model.Instant(time.Now().Add(3 * time.Hour).UnixMilli())}})
		in.passHours(1)
		require.Equal(t, "v3", served())

		in.run("kill")
		in.passHours(3)
		require.NoError(t, in.try("unkill", &writeOptions{Confirmed: true}))
		require.Equal(t, "v2", served())
	})
}

func TestLastUser_OffersToKeepThePlans(t *testing.T) {
	t.Parallel()
	for _, keepsPlans := range []bool{true, false} {
		in := newIncident(t)
		in.run("set 0; add 20")
		require.NoError(t, in.try("set 100", &writeOptions{StartAt: dateIn(1)}))
		in.run("remove 10")
		err := in.try("remove 20", nil)
		in.requireServes(10)
		require.Equal(t, "holds-plans", apierror.From(err).Code)
		require.NoError(t, in.try("remove 20", &writeOptions{KeepPlans: &keepsPlans}))
		require.Empty(t, in.payUsers())
		require.Equal(t, keepsPlans, in.willServeOn(dev, "pay", "ann", 2))
	}
}

func TestHold_BeforeItsStateVersion(t *testing.T) {
	t.Parallel()
	t.Run("a raise is rejected", func(t *testing.T) {
		t.Parallel()
		in := newIncidentAtVersion(t, stateversion.StopsByResult-1)
		in.run("set 10; disable")
		require.NoError(t, in.try("enable", &writeOptions{StartAt: dateIn(1)}))
		in.run("set 5")
		require.Equal(t, "hoist cluster finalize", apierror.From(in.try("set 100", nil)).Command)
		in.applyAsSystem(fsm.RaiseVersion{Version: stateversion.StopsByResult})
		in.run("set 100")
		require.False(t, in.willServeOn(dev, "pay", "ann", 2))
	})
	t.Run("a stop runs", func(t *testing.T) {
		t.Parallel()
		in := newIncidentAtVersion(t, stateversion.StopsByResult-1)
		in.run("set 0; add 20")
		require.NoError(t, in.try("set 100", &writeOptions{StartAt: dateIn(1)}))
		receipt := in.accepted(in.Items.PutSegment(t.Context(), in.request(in.admin), dev, segmentOfKeys("pilot")))
		require.Empty(t, in.payUsers())
		requireLines(t, 1, receipt.GetWarnings(), "hoist cluster finalize")
	})
	t.Run("a shared plan is held", func(t *testing.T) {
		t.Parallel()
		in := newIncidentAtVersion(t, stateversion.StopsByResult-1)
		in.run("set 0; request-add 50; disable")
		require.Error(t, in.try("apply", nil))
		in.run("enable")
		require.Empty(t, in.payUsers())
	})
}
