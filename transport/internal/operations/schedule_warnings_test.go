package operations_test

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
)

// runScheduleNow creates a one-time schedule and runs it.
func runScheduleNow(f *fixture, in operations.ScheduleRequest) string {
	f.t.Helper()
	start := time.UnixMilli(f.state().Now()).Add(time.Minute)
	in.Start = start.UTC().Format(time.RFC3339)
	id := createCheckoutSchedule(f, in)
	f.node.now = start
	f.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: cmp.Or(in.Flag, "checkout"), ID: id})
	return id
}

// scheduledWarnings returns the warnings about schedules in a receipt, without their prefix.
func scheduledWarnings(f *fixture) func(*hoistv1.Receipt, error) []string {
	return func(receipt *hoistv1.Receipt, err error) (texts []string) {
		f.t.Helper()
		require.NoError(f.t, err)
		for _, warning := range receipt.GetWarnings() {
			if text, ok := strings.CutPrefix(warning, "scheduled: "); ok {
				texts = append(texts, text)
			}
		}
		return texts
	}
}

func TestScheduleWarnings_DescribeWhatHidesDefinition(t *testing.T) {
	t.Parallel()
	const (
		keptOn  = ", because schedule ID keeps it enabled, contrary to its definition"
		keptOff = ", because schedule ID keeps it disabled, contrary to its definition"
		end     = "2100-01-01T00:00:00Z"
		split   = `"off":"off","default":{"split":{"weights":[{"variant":"on","weight":25000},{"variant":"off","weight":75000}]}}`
	)
	enable, disable := operations.ScheduleRequest{Action: "ENABLE"}, operations.ScheduleRequest{Action: "DISABLE"}
	setTo := func(value string) operations.ScheduleRequest {
		return operations.ScheduleRequest{Action: "SET_VALUE", Value: new(evaluator.String(value)), End: end}
	}
	window, ruleToOn, endless := disable, setTo("on"), setTo("on")
	window.End, ruleToOn.Rule, endless.End = end, "staff", ""
	checkout := func(fields string) *evaluator.Flag { return checkoutFlagWith(t, fields) }
	for name, c := range map[string]struct {
		flag     *evaluator.Flag
		schedule operations.ScheduleRequest
		want     string
	}{
		"disabled": {booleanFlag(t, "checkout"), disable, "flag checkout serves off to all users" + keptOff},
		"window": {checkout(checkoutServingOff), window,
			"flag checkout serves off to all users" + keptOff + ", until " + window.End},
		"no off variant": {checkout(`"enabled":true,"default":{"variant":"on"}`), disable,
			"flag checkout serves the default in your code" + keptOff},
		"enabled": {checkout(checkoutDisabled), enable, "flag checkout serves on to all users" + keptOn},
		"enabled with rules": {checkout(checkoutDisabled + checkoutStaffRule), enable,
			"flag checkout serves the results of its rules" + keptOn},
		"enabled with a split": {checkout(split), enable, "flag checkout serves 25% on, 75% off" + keptOn},
		"same switch":          {checkout(checkoutServingOff), enable, ""},
		"default": {checkout(checkoutServingOff), setTo("on"),
			"the default of flag checkout serves on instead of off, because of schedule ID, until " + end},
		"rule": {checkout(checkoutServingOff + checkoutStaffRule), ruleToOn,
			"rule staff of flag checkout serves on instead of off, because of schedule ID, until " + end},
		"it yields to edits":         {checkout(checkoutServingOff), endless, ""},
		"same default":               {checkout(checkoutServingOff), setTo("off"), ""},
		"default of a disabled flag": {checkout(checkoutDisabled), setTo("off"), ""},
		"config": {decodeFlag(t, titleConfig), setTo("new"),
			`config title serves "new" instead of "old", because of schedule ID, until ` + end},
		"same value": {decodeFlag(t, titleConfig), setTo("old"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.putFlags(dev, c.flag)
			c.schedule.Flag = c.flag.Key
			id := runScheduleNow(f, c.schedule)
			var want []string
			if c.want != "" {
				want = []string{strings.ReplaceAll(c.want+"; to end that: hoist flag schedule delete ID", "ID", id)}
			}
			c.flag.Tags = []string{"edited"}
			require.Equal(t, want, scheduledWarnings(f)(f.Items.PutFlag(t.Context(), f.request(f.admin), dev, c.flag)))
		})
	}
}

func TestScheduleWarnings_NameNextRunThatUndoesSwitch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	setEnabled := func(enabled bool, options ...*hoistv1.WriteOptions) []string {
		return scheduledWarnings(f)(f.Items.SetEnabled(t.Context(), f.request(f.admin, options...), checkoutFlagRef, &enabled))
	}
	running := runScheduleNow(f, operations.ScheduleRequest{Action: "DISABLE"})
	ends := "this write ends the occurrence of schedule " + running + " that kept flag checkout disabled; "
	require.Equal(t, []string{ends + "no running schedule will disable it again"}, setEnabled(true, &hoistv1.WriteOptions{DryRun: true}))

	createCheckoutSchedule(f, operations.ScheduleRequest{Action: "DISABLE", Start: "2103-01-01T00:00:00Z"})
	disable := createCheckoutSchedule(f, operations.ScheduleRequest{Action: "DISABLE", Start: "2102-01-01T00:00:00Z"})
	enable := createCheckoutSchedule(f, operations.ScheduleRequest{Action: "ENABLE", Start: "2101-01-01T00:00:00Z"})
	want := []string{ends + "schedule " + disable + " disables it again at 2102-01-01T00:00:00Z"}
	proposed, err := f.Items.SetEnabled(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{ChangeTitle: "Enable"}), checkoutFlagRef,
		new(true))
	require.Equal(t, want, scheduledWarnings(f)(proposed, err))
	require.Equal(t, want, scheduledWarnings(f)(f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange,
		fsm.TransitionChange{ID: proposed.GetChangeId(), Action: fsm.ChangeActionApply})))

	require.Empty(t, setEnabled(false), "the disable holds schedule %s", enable)
	require.Equal(t, []string{"schedule " + disable + " disables flag checkout at 2102-01-01T00:00:00Z; to prevent that: " +
		"hoist flag schedule pause " + disable}, setEnabled(true))
	applyFirstAttemptConcurrently(f)
	require.Empty(t, setEnabled(false), "a retry")
}

func TestScheduleWarnings_AreLimitedToTen(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var configs []*evaluator.Flag
	for i := range 12 {
		config := decodeFlag(t, titleConfig)
		config.Key += strconv.Itoa(i)
		f.putFlags(dev, config)
		runScheduleNow(f, operations.ScheduleRequest{Flag: config.Key, Action: "SET_VALUE", Value: new(evaluator.String("new")),
			End: "2100-01-01T00:00:00Z"})
		config.Tags, configs = []string{"edited"}, append(configs, config)
	}
	warnings := scheduledWarnings(f)(f.Items.ImportConfigs(t.Context(), f.request(f.admin), dev, configs))
	require.Equal(t, []string{"2 more warnings about schedules"}, warnings[10:])
}

func TestScheduleWarnings_ForFlagFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	flag, schedule := checkoutFlagWith(t, checkoutServingOff+checkoutStaffRule), checkoutFileSchedule("")
	f.putFlags(dev, flag)
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: schedule})
	flag.Tags = []string{"edited"}
	require.Empty(t, scheduledWarnings(f)(f.Items.PutFlag(t.Context(), f.request(f.admin), dev, flag)), "it hides no edit")

	manifest := func() *hoistv1.Manifest {
		return &hoistv1.Manifest{Flags: [][]byte{flag.Canonical()}, Schedules: [][]byte{model.MustEncode(schedule)}, StatesSchedules: true}
	}
	diff := func() (texts []string) {
		out, err := f.Manifests.Diff(t.Context(), f.state(), f.admin, &hoistv1.DiffRequest{Environment: "dev", Manifest: manifest()})
		require.NoError(t, err)
		for _, w := range out.GetWarnings() {
			if w.GetKind() == "scheduled" {
				texts = append(texts, w.GetMessage())
			}
		}
		return texts
	}
	apply := func(options *hoistv1.WriteOptions) (*hoistv1.Receipt, error) {
		out, err := f.Manifests.Apply(t.Context(), f.request(f.admin, options),
			&hoistv1.ApplyRequest{Environment: "dev", Manifest: manifest()})
		return out.GetReceipt(), err
	}
	require.Empty(t, diff(), "the files declare the schedule")
	id := runScheduleNow(f, operations.ScheduleRequest{Action: "SET_VALUE", Rule: "staff", Value: new(evaluator.String("on"))})
	require.Equal(t, []string{"rule staff of flag checkout serves on instead of off, because of schedule " + id +
		"; to end that: hoist flag schedule delete " + id + " -e dev"}, diff())
	flag.Tags = nil
	require.Empty(t, scheduledWarnings(f)(apply(nil)), "the response has warnings of its own")
	flag.Archived = true
	require.Empty(t, diff(), "an archived flag serves nothing")
	flag.Archived, flag.Rules = false, nil
	require.Empty(t, diff(), "the files remove the rule")
	f.apply(fsm.DropSchedule{Scope: dev, Flag: "checkout", ID: id})

	f.apply(fsm.KillRollouts{Scope: dev})
	fileID := schedule.PublicID()
	held := fmt.Sprintf("schedule %[1]s is held, because a kill has stopped it; to resume it: hoist flag schedule resume %[1]s -e dev",
		fileID)
	require.Equal(t, []string{held}, diff())
	schedule.Levels[0].Weight = 20_000
	require.Equal(t, []string{held}, diff(), "an edit does not resume it")
}

func TestScheduleWarnings_OmitSchedulesThatHideNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"), decodeFlag(t, titleConfig))
	runScheduleNow(f, operations.ScheduleRequest{Flag: "title", Action: "SET_VALUE", Value: new(evaluator.String("new"))})
	out, err := f.Manifests.Diff(t.Context(), f.state(), f.admin,
		&hoistv1.DiffRequest{Environment: "dev", Manifest: manifestOfFlags(booleanFlag(t, "title")), Force: true})
	require.NoError(t, err)
	for _, w := range out.GetWarnings() {
		require.NotEqual(t, "scheduled", w.GetKind(), "the files declare a flag instead of the config")
	}

	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
	runScheduleNow(f, operations.ScheduleRequest{Action: "DISABLE"})
	require.Empty(t, scheduledWarnings(f)(f.Items.PutFlag(t.Context(), f.request(f.admin), dev, booleanFlag(t, "checkout", "edited"))))
}

// nodeWithLaterWrite applies another write after each proposal, before the operation reads the state again.
type nodeWithLaterWrite struct {
	source.Node
	write func()
}

func (n *nodeWithLaterWrite) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	if n.write != nil {
		defer n.write()
	}
	return n.Node.Propose(ctx, p)
}

func TestScheduleWarnings_AreOmittedAfterConcurrentDeletion(t *testing.T) {
	t.Parallel()
	for name, deletesEnvironment := range map[string]bool{"flag": false, "environment": true} {
		node := &nodeWithLaterWrite{}
		f := newFixture(t, func(cfg *operations.Config) { node.Node, cfg.Node = cfg.Node, node })
		f.putFlags(dev, booleanFlag(t, "checkout"))
		runScheduleNow(f, operations.ScheduleRequest{Action: "DISABLE"})
		options := &hoistv1.WriteOptions{}
		if !deletesEnvironment {
			options.ChangeTitle = "Enable"
		}
		node.write = func() {
			if f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"}); deletesEnvironment {
				f.apply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
			}
		}
		require.Empty(t, scheduledWarnings(f)(f.Items.SetEnabled(t.Context(), f.request(f.admin, options), checkoutFlagRef, new(true))),
			name)
	}
}

func TestScheduleWarnings_TolerateMissingEnvironment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	item := checkoutFlagRef
	item.Scope.Environment = "missing"
	_, err := f.Items.SetEnabled(t.Context(), f.request(f.admin), item, new(true))
	requireRejected(t, err, model.KindNotFound, "missing")
}
