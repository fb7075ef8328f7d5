package operations_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// createCheckoutSchedule creates a schedule, by default for the flag checkout, and returns its ID.
func createCheckoutSchedule(f *fixture, in operations.ScheduleRequest) string {
	f.t.Helper()
	in.Flag = cmp.Or(in.Flag, "checkout")
	out, err := f.Schedules.Create(f.t.Context(), f.request(f.admin), dev, &in)
	require.NoError(f.t, err)
	return out.GetSchedule().GetId()
}

// checkoutFileSchedule returns a schedule from a flag file that has served on to 10% of the users since 2020.
func checkoutFileSchedule(rule string) *model.Schedule {
	return &model.Schedule{Flag: "checkout", Rule: rule, Variant: "on", Base: "off",
		Levels: []model.Level{{At: "2020-01-01T00:00:00.000Z", Weight: 10_000}, {At: "2100-01-01T00:00:00.000Z", Weight: 50_000}}}
}

func TestScheduleCreate_RejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	on := new(evaluator.String("on"))
	for _, c := range []struct {
		in             operations.ScheduleRequest
		field, message string
	}{
		{operations.ScheduleRequest{}, "/action", "an action is required"},
		{operations.ScheduleRequest{Action: "ENABLE", Percentage: new(5.0)}, "/targetPercentage", "only with SET_PERCENTAGE"},
		{operations.ScheduleRequest{Action: "SET_PERCENTAGE"}, "/targetPercentage", "is required"},
		{operations.ScheduleRequest{Action: "SET_PERCENTAGE", Percentage: new(-0.001)}, "/targetPercentage", "must be 0 to 100"},
		{operations.ScheduleRequest{Action: "SET_PERCENTAGE", Percentage: new(100.001)}, "/targetPercentage", "must be 0 to 100"},
		{operations.ScheduleRequest{Action: "SET_PERCENTAGE", Percentage: new(1.0005)}, "/targetPercentage", "up to three decimals"},
		{operations.ScheduleRequest{Action: "ENABLE", Value: on}, "/targetValue", "only with SET_VALUE"},
		{operations.ScheduleRequest{Action: "DISABLE", Value: on}, "/targetValue", "only with SET_VALUE"},
		{operations.ScheduleRequest{Action: "SET_VALUE", Value: new(evaluator.String("blue"))}, "/targetValue", "has no variant"},
		{operations.ScheduleRequest{Action: "ENABLE", Cron: "0 0 * * *", Zone: "Europe/Nowhere"}, "/timezone", "Nowhere"},
		{operations.ScheduleRequest{Action: "ENABLE", Cron: "0 0"}, "/cron", ""},
		{operations.ScheduleRequest{Action: "ENABLE", Start: "2100-01-01T10:00"}, "/startTime", "invalid time"},
		{operations.ScheduleRequest{Action: "ENABLE", End: "noon", Zone: "UTC"}, "/endTime", "invalid time"},
	} {
		c.in.Flag = "checkout"
		_, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev, &c.in)
		require.ErrorContains(t, err, c.message)
		require.Equal(t, c.field, operations.AsProblems(err)[0].Field, err)
	}

	in := &operations.ScheduleRequest{Flag: "search"}
	_, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev, in)
	requireRejected(t, err, model.KindNotFound, "search")
	_, err = f.Schedules.Create(t.Context(), f.request(f.admin), f.admin.Scope("missing"), in)
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = f.Schedules.Create(t.Context(), f.request(f.caller("viewer", model.RoleViewer)), dev, in)
	requireRejected(t, err, model.KindDenied, "schedule")

	f = newFixture(t, func(cfg *operations.Config) { cfg.Calendars = nil })
	_, err = f.Schedules.Create(t.Context(), f.request(f.admin), dev, in)
	requireRejected(t, err, apierror.KindUnimplemented, "cannot create schedules")
	_, err = f.Changes.ParseTime("2100-01-01T10:00", "UTC")
	require.ErrorContains(t, err, "parsing time")
}

func TestScheduleCreate_ResolvesVariantsAndLocalTimes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		in   operations.ScheduleRequest
		want model.Schedule
	}{
		"variant by key": {operations.ScheduleRequest{Action: "SET_VALUE", Value: new(evaluator.String("off"))},
			model.Schedule{Variant: "off"}},
		"variant by value": {operations.ScheduleRequest{Action: "SET_VALUE", Value: new(evaluator.Bool(false))},
			model.Schedule{Variant: "off"}},
		"all users": {operations.ScheduleRequest{Action: "SET_PERCENTAGE", Value: new(evaluator.Bool(true)), Percentage: new(100.0)},
			model.Schedule{Variant: "on", Weight: 100_000}},
		"config": {operations.ScheduleRequest{Flag: "title", Action: "SET_VALUE", Value: new(evaluator.String("new"))},
			model.Schedule{Value: new(evaluator.String("new"))}},
	} {
		f := newFixture(t)
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff), decodeFlag(t, titleConfig))
		c.in.Start, c.in.End, c.in.Zone = "2100-01-01T10:00", "2100-01-02T00:00:00Z", "Europe/Berlin"
		createCheckoutSchedule(f, c.in)
		s := f.env(dev).Scheduled()[0].Schedule
		require.Equal(t, c.want, model.Schedule{Variant: s.Variant, Weight: s.Weight, Value: s.Value}, name)
		require.Equal(t, []string{"2100-01-01T09:00:00.000Z", "2100-01-02T00:00:00.000Z"}, []string{s.Start, s.End}, name)
	}
}

const titleConfig = `{"key":"title","kind":"config","type":"string","value":"old"}`

func TestSchedules_PauseResumeAndDelete(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff+checkoutStaffRule), booleanFlag(t, "search"))
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: checkoutFileSchedule("staff")})
	id := createCheckoutSchedule(f, operations.ScheduleRequest{Flag: "search", Action: "DISABLE", Start: timeFromNow(time.Hour)})
	fileID := checkoutFileSchedule("staff").PublicID()
	list := func(flag, status string) (ids []string) {
		schedules, _, err := operations.ListSchedules(f.env(dev), flag, status, operations.Page{})
		require.NoError(t, err)
		for _, s := range schedules {
			ids = append(ids, s.GetId())
		}
		return ids
	}
	act := func(action operations.ScheduleAction, id string, options ...*hoistv1.WriteOptions) *hoistv1.Schedule {
		out, err := action(t.Context(), f.request(f.admin, options...), dev, id)
		require.NoError(t, err)
		return out.GetSchedule()
	}
	require.Equal(t, []string{id, fileID}, list("", ""))
	require.Nil(t, act(f.Schedules.Pause, fileID, &hoistv1.WriteOptions{DryRun: true}))
	require.Equal(t, "paused", act(f.Schedules.Pause, fileID).GetStatus())
	require.Equal(t, []string{id, fileID}, list("", ""))
	require.Equal(t, []string{fileID}, list("", "PAUSED"))
	require.Equal(t, []string{id}, list("search", ""))
	require.Equal(t, "active", act(f.Schedules.Resume, fileID).GetStatus())
	got, err := operations.GetSchedule(f.env(dev), id)
	require.NoError(t, err)
	require.Equal(t, "waiting", got.GetStatus())

	require.Nil(t, act(f.Schedules.Delete, id))
	_, err = operations.GetSchedule(f.env(dev), id)
	requireRejected(t, err, model.KindNotFound, "has no such schedule")
	_, err = f.Schedules.Pause(t.Context(), f.request(f.admin), dev, id)
	requireRejected(t, err, model.KindNotFound, "has no such schedule")
	_, err = f.Schedules.Pause(t.Context(), f.request(f.admin), f.admin.Scope("missing"), id)
	requireRejected(t, err, model.KindNotFound, "missing")
}
