package operations_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// payAt returns the flag "pay" with a split that names nothing but its percentages.
func payAt(t *testing.T, percent int) *evaluator.Flag {
	flag := booleanFlag(t, "pay")
	flag.Default = &evaluator.Serve{Split: &evaluator.Split{
		Weights: []evaluator.Weight{{Variant: "on", Weight: percent * 1000}, {Variant: "off", Weight: 100_000 - percent*1000}},
	}}
	return flag
}

// payUsers returns those of 400 users who get on. Each four of them share a company.
func (f *fixture) payUsers() (users []int) {
	for i := range 400 {
		var user evaluator.Context
		require.NoError(f.t, evaluator.ParseContext(fmt.Appendf(nil, `{"targetingKey":"u%d","company":"c%d"}`, i, i/4), &user))
		if f.env(dev).Snapshot().Evaluate("pay", &user).Variant == "on" {
			users = append(users, i)
		}
	}
	return users
}

func (f *fixture) payWithoutKey() string {
	return f.env(dev).Snapshot().Evaluate("pay", &evaluator.Context{}).Variant
}

func payRollout(t *testing.T, percent int, by string) fsm.StartRollout {
	start := canaryStart(t, dev, "pay")
	start.Plan.Target.By, start.Plan.Steps[0].SetWeight = by, new(model.Percent(percent*1000))
	return start
}

func (f *fixture) abortPay() {
	f.apply(fsm.TransitionRollout{Scope: dev, ID: f.env(dev).LiveRollouts()[0].ID, Action: model.RolloutActionAbort, Reason: "errors"})
}

func paySchedule(percent int) fsm.PutSchedule {
	return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "pay", Action: model.ActionPercentage, Variant: "on", Base: "off",
		Weight: percent * 1000, Start: model.Instant(time.Now().Add(time.Hour).UnixMilli())}}
}

// percentageWrites has the ways to give "pay" a percentage without naming any of its options.
var percentageWrites = map[string]func(f *fixture, percent int){
	"put": func(f *fixture, percent int) { f.mustPut(dev, payAt(f.t, percent)) },
	"percentages": func(f *fixture, percent int) {
		weights := map[string]model.Percent{"on": model.Percent(percent * 1000), "off": model.All - model.Percent(percent*1000)}
		f.accepted(f.Items.SetSplit(f.t.Context(), f.request(f.admin), dev, "pay", weights))
	},
	"files": func(f *fixture, percent int) { f.mustApplyFiles(dev, manifestOfFlags(payAt(f.t, percent))) },
	"request": func(f *fixture, percent int) {
		id := f.mustPut(dev, payAt(f.t, percent), &writeOptions{ChangeTitle: "pay"}).GetChangeId()
		f.moveChange(f.admin, id, fsm.ChangeActionApply)
	},
	"schedule": func(f *fixture, percent int) {
		f.apply(paySchedule(percent))
		f.passHours(1)
	},
	"rollout": func(f *fixture, percent int) { f.apply(payRollout(f.t, percent, "")) },
}

// endedPercentages has the ways in which 25 % of the users or companies have had "pay" and lost it. Each returns those users.
var endedPercentages = map[string]func(f *fixture, by string) []int{
	"split": func(f *fixture, by string) []int {
		for _, percent := range []int{60, 25} {
			flag := payAt(f.t, percent)
			flag.Default.Split.By, flag.Default.Split.Salt = by, "chosen"
			f.mustPut(dev, flag)
		}
		users := f.payUsers()
		f.mustPut(dev, flagServing(f.t, "pay", "off"))
		return users
	},
	"aborted rollout": func(f *fixture, by string) []int {
		f.mustPut(dev, flagServing(f.t, "pay", "off"))
		f.apply(payRollout(f.t, 25, by))
		users := f.payUsers()
		f.abortPay()
		return users
	},
}

func TestNewPercentage_KeepsTheUsersOfTheLastOne(t *testing.T) {
	t.Parallel()
	for former, end := range endedPercentages {
		for write, setPercentage := range percentageWrites {
			for _, by := range []string{"", "company"} {
				t.Run(fmt.Sprintf("%s after %s by %q", write, former, by), func(t *testing.T) {
					for _, percent := range []int{10, 25, 50} {
						synctest.Test(t, func(t *testing.T) {
							f := newFixture(t)
							users := end(f, by)
							require.Empty(t, f.payUsers())
							setPercentage(f, percent)
							require.InDelta(t, 4*percent, len(f.payUsers()), 50)
							if percent >= 25 {
								require.Subset(t, f.payUsers(), users)
							}
							if percent <= 25 {
								require.Subset(t, users, f.payUsers())
							}
							require.Equal(t, "off", f.payWithoutKey())
						})
					}
				})
			}
		}
	}
}

func TestNewPercentage_SelectsOtherUsersOnRequest(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(*fixture){
		"another attribute": func(f *fixture) {
			flag := payAt(t, 25)
			flag.Default.Split.By = "targetingKey"
			f.mustPut(dev, flag)
		},
		"another salt": func(f *fixture) {
			flag := payAt(t, 25)
			flag.Default.Split.Salt = "other"
			f.mustPut(dev, flag)
		},
		"resalt": func(f *fixture) {
			start := payRollout(t, 25, "")
			start.Plan.Resalt = true
			f.apply(start)
			require.Equal(t, "company", f.env(dev).LiveRollouts()[0].BucketBy())
		},
		"a flag that was created again": func(f *fixture) {
			f.apply(fsm.DeleteFlag{Scope: dev, Key: "pay"})
			f.putFlags(dev, flagServing(t, "pay", "off"))
			f.mustPut(dev, payAt(t, 25))
		},
	} {
		f := newFixture(t)
		users := endedPercentages["split"](f, "company")
		write(f)
		require.NotSubset(t, f.payUsers(), users, name)
	}
}

func TestNewPercentage_KeepsTheUsersThroughSeveralAborts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	users := endedPercentages["split"](f, "company")
	for range 2 {
		f.apply(payRollout(t, 25, ""))
		require.Equal(t, users, f.payUsers())
		f.abortPay()
	}
	f.mustPut(dev, payAt(t, 25))
	require.Equal(t, users, f.payUsers())
}

func TestCallersWithoutKey_GainAFeatureOnlyAt100Percent(t *testing.T) {
	t.Parallel()
	for _, write := range []string{"put", "percentages", "files", "request"} {
		for _, first := range []string{"on", "off"} {
			f := newFixture(t)
			f.mustPut(dev, flagServing(t, "pay", first))
			for _, percent := range []int{100, 99, 10, 50, 100, 0, 20} {
				percentageWrites[write](f, percent)
				require.Equal(t, map[bool]string{true: "on", false: "off"}[percent == 100], f.payWithoutKey(),
					"%s from %s to %d %%", write, first, percent)
			}
		}
	}
}

func TestCallersWithoutKey_LoseAFeatureWithAScheduledCut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.mustPut(dev, payAt(t, 100))
		require.Equal(t, "on", f.payWithoutKey())
		percentageWrites["schedule"](f, 50)
		require.Equal(t, "off", f.payWithoutKey())
	})
}

func TestCallersWithoutKey_GetTheVariantThatTheWriteNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustPut(dev, flagServing(t, "pay", "on"))
	for percent, missing := range map[int]string{10: "on", 100: "off"} {
		flag := payAt(t, percent)
		flag.Default.Split.Missing = missing
		f.mustPut(dev, flag)
		require.Equal(t, missing, f.payWithoutKey())
	}
}

func TestManifestApply_TreatsInheritedOptionsAsUnchanged(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.applyKeepingDrift(manifestOfFlags(flagServing(t, "pay", "off")))
	f.apply(payRollout(t, 25, "company"))
	users := f.payUsers()
	f.abortPay()
	require.Empty(t, f.applyKeepingDrift(manifestOfFlags(payAt(t, 25))))
	require.Equal(t, users, f.payUsers())

	revision := f.env(dev).Revision()
	require.Empty(t, f.applyKeepingDrift(manifestOfFlags(payAt(t, 25))))
	for _, r := range []*hoistv1.ApplyRequest{{}, {OverwriteDrift: true}, {Force: true}} {
		r.Manifest = manifestOfFlags(payAt(t, 25))
		out, err := f.Manifests.Apply(t.Context(), f.request(f.admin), r)
		require.NoError(t, err)
		require.Empty(t, out.GetChanges())
	}
	require.Equal(t, revision, f.env(dev).Revision())

	percentageWrites["percentages"](f, 100)
	described := payAt(t, 25)
	described.Description = "new"
	f.applyKeepingDrift(manifestOfFlags(described))
	require.Len(t, f.payUsers(), 400, "the release is drift")
	require.Equal(t, "on", f.payWithoutKey())
}

func TestEmergencyCut_NeedsNoApprovalWithInheritedOptions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	endedPercentages["split"](f, "company")
	f.mustPut(dev, flagServing(t, "pay", "on"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	onCall := f.callerWithGrant(model.Grant{Kind: model.TokenBreakGlass, Owner: "on-call"})
	for _, percent := range []int{50, 5, 0} {
		f.accepted(f.Items.PutFlag(t.Context(), f.request(onCall, &writeOptions{Comment: "errors"}), dev, payAt(t, percent)))
		require.InDelta(t, 4*percent, len(f.payUsers()), 50)
		require.Equal(t, "off", f.payWithoutKey())
	}
}

func TestPromotion_KeepsTheUsersOfTheTarget(t *testing.T) {
	t.Parallel()
	promote := func(f *fixture) {
		_, view, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin), &hoistv1.CreatePromotionRequest{
			SourceEnvironment: staging.Environment, TargetEnvironment: dev.Environment, PromotionType: "full", Validate: true})
		require.NoError(t, err)
		f.moveChange(f.admin, view.Change.ID, fsm.ChangeActionApply)
	}
	for name, release := range map[string]func(*fixture) []int{
		"after an abort": func(f *fixture) []int { return endedPercentages["aborted rollout"](f, "") },
		"after an abort and a description": func(f *fixture) []int {
			users, described := endedPercentages["aborted rollout"](f, ""), flagServing(t, "pay", "off")
			described.Description = "own"
			f.mustPut(dev, described)
			return users
		},
		"with a split": func(f *fixture) []int {
			f.mustPut(staging, payAt(t, 25))
			promote(f)
			users := f.payUsers()
			f.mustPut(staging, flagServing(t, "pay", "off"))
			return users
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{staging.Environment}, RequiredApprovals: new(0)}})
			f.mustPut(staging, flagServing(t, "pay", "off"))
			promote(f)
			users := release(f)

			// The source's split continues a rollout of the source, whose salt no user has chosen.
			start := payRollout(t, 10, "")
			start.Scope, start.Plan.Resalt = staging, true
			f.apply(start)
			f.apply(
				fsm.TransitionRollout{
					Scope:  staging,
					ID:     f.env(staging).LiveRollouts()[0].ID,
					Action: model.RolloutActionAbort,
					Reason: "x",
				},
			)
			f.mustPut(staging, payAt(t, 40))
			promote(f)
			require.Subset(t, f.payUsers(), users)
			require.InDelta(t, 160, len(f.payUsers()), 50)
		})
	}
}
