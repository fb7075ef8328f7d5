package operations

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

func TestYieldToDelivery_PausesOnlyLargeWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pause := func(ctx context.Context, items int) time.Duration {
			start := time.Now()
			yieldToDelivery(ctx, items)
			return time.Since(start)
		}
		require.Zero(t, pause(t.Context(), 16_383))
		require.Equal(t, 500*time.Millisecond, pause(t.Context(), 100_000))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		require.Equal(t, 100*time.Millisecond, pause(ctx, 100_000), "at most a twentieth of the remaining time")
		cancel()
		require.Zero(t, pause(ctx, 100_000))
	})
}

func TestReceiptOptions_LimitWaitOfCommittedWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		require.Zero(t, receiptOptions(&checkedWrite{Write: warnings.Write{IsUrgent: true}}, &hoistv1.Receipt{DryRun: true}))
		require.Equal(t, 2*time.Second, time.Until(receiptOptions(&checkedWrite{}, &hoistv1.Receipt{}).Deadline))
		lacksHolds := &checkedWrite{Write: warnings.Write{IsUrgent: true, LacksHolds: true}}
		require.Zero(t, time.Until(receiptOptions(lacksHolds, &hoistv1.Receipt{}).Deadline), "no time is left for a timeline")
		urgent := receiptOptions(&checkedWrite{Write: warnings.Write{IsUrgent: true}}, &hoistv1.Receipt{Items: 1})
		require.Equal(t, 250*time.Millisecond, time.Until(urgent.Deadline))
		require.Equal(t, 20, urgent.Limit)
	})
}

func TestErrorText_NamesObjectAndProblem(t *testing.T) {
	t.Parallel()
	problems := model.Problems{{Message: "the key is too long"}}
	for want, err := range map[string]error{
		"context canceled":    context.Canceled,
		"flag pay: is killed": &model.Error{Kind: model.KindState, Target: "flag pay", Detail: "is killed"},
		"the key is too long": &model.Error{Kind: model.KindInvalid, Op: "put", Target: "flag pay", Detail: "invalid", Problems: problems},
	} {
		require.Equal(t, want, errorText(err))
	}
}

func TestRolloutPlanDetails_ShowSettingsThatWeakenGuards(t *testing.T) {
	t.Parallel()
	text := func(details []*hoistv1.ChangedDetail) string {
		var item hoistv1.ChangedItem
		addDetails(&item, details...)
		return strings.Join(item.GetLines(), "\n")
	}
	lines := func(settings string) string {
		plan, err := rollout.ParsePlan([]byte("kind: RolloutPlan\nname: pay\nflag: pay\n" + settings))
		require.NoError(t, err)
		return text(rolloutPlanDetails(plan))
	}
	const steps = "steps: [{setWeight: 10}, {hold: 10m}]\n"
	const metric = `{name: errors, interval: 30s, failureCondition: result > 0.05,
    web: {url: "http://metrics.example/{{args.cohort}}", jsonPath: $.rate}}`
	plain := lines(steps + `target: {variant: "on"}` + "\nanalysis: {background: {metrics: [" + metric + "]}}")
	for phrase, settings := range map[string]string{
		`config pay to value "9s"`: steps + "target: {value: 9s}\nanalysis: none",
		"no metrics guard it":      steps + "target: {variant: b}\nanalysis: none",
		"buckets by account":       steps + "target: {variant: b, by: account}\nanalysis: none",
		"preview: segments staff":  "strategy: blueGreen\nblueGreen: {preview: {segments: [staff]}}\ntarget: {variant: b}\nanalysis: none",
		"ring early: segments beta": "strategy: rings\nrings: [{name: early, segments: [beta]}]\nsteps: [{setRing: early}, {hold: 1h}]\n" +
			"target: {variant: b}\nanalysis: none",
		"arguments: job shop":   steps + "target: {variant: b}\nanalysis: {args: {job: shop}, background: {metrics: [" + metric + "]}}",
		"its result is ignored": steps + "target: {variant: b}\nanalysis: {dryRun: [errors], background: {metrics: [" + metric + "]}}",
		"does not roll it back": steps + "onFailure: pause\ntarget: {variant: b}\nanalysis: {background: {metrics: [" + metric + "]}}",
	} {
		require.Contains(t, lines(settings), phrase)
		require.NotContains(t, plain, phrase)
	}
	shortened := text(planSettingDetails(&model.Plan{EarlyPromote: true, RollbackWindow: &model.RollbackWindow{}}))
	for _, phrase := range []string{"waits can end early", "it completes at once"} {
		require.Contains(t, shortened, phrase)
		require.NotContains(t, plain, phrase)
	}
}

func TestExperimentPlanLines_ShowOptionalSettings(t *testing.T) {
	t.Parallel()
	require.Len(t, experimentPlanLines(&model.ExperimentPlan{}), 2)
	lines := experimentPlanLines(&model.ExperimentPlan{Group: "shop", GroupShare: 25_000, PauseOnGuardrail: true, MinDuration: 3_600_000,
		PlannedEnd: true, PlannedUsers: 5000, Breakdown: []string{"country"}})
	require.Equal(t, []string{"25% of group shop", "pauses when a guardrail is proven worse", "minimum duration 1h",
		"planned end at 5000 users", "collects the attributes country"}, lines[2:])
}
