package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// promoter promotes from dev to staging with the leader's checks.
type promoter struct{ *node }

// newPromoter returns a promoter whose dev has the flag "pay", which is on for the segment "customers" and for 10 % of the other users.
func newPromoter(t *testing.T, version int) promoter {
	p := promoter{bootstrapNode(t, []fsm.Command{fsm.BootstrapCommands("a", clusterID, epoch)[0], fsm.RaiseVersion{Version: version}})}
	p.mustApply(putSegmentCommand(t, `{"key":"customers","include":["tester"]}`))
	p.putFlags(flagServingOn("pay", `,"rules":[{"id":"r","if":[{"operator":"segment","values":["customers"]}],"then":{"variant":"on"}}]`))
	p.setPercent(dev, 10)
	return p
}

func (p promoter) editPay(scope model.Scope, edit func(*evaluator.Flag)) {
	stored, ok := p.envAt(scope).Flag("pay")
	require.True(p.t, ok)
	f := stored.Flag()
	edit(f)
	p.mustApply(fsm.PutFlag{Scope: scope, Flag: f})
}

func (p promoter) setPercent(scope model.Scope, percent int) {
	split := fmt.Sprintf(
		`{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`,
		percent*1000,
		(100-percent)*1000,
	)
	serve := decodeFlag(p.t, strings.Replace(flagServingOn("pay", ""), `{"variant":"on"}`, split, 1)).Default
	p.editPay(scope, func(f *evaluator.Flag) { f.Default = serve })
}

func (p promoter) describe(scope model.Scope, text string) {
	p.editPay(scope, func(f *evaluator.Flag) { f.Description = text })
}

func (p promoter) setEnabled(scope model.Scope, isEnabled bool) {
	p.mustApply(fsm.SetEnabled{Scope: scope, Key: "pay", Enabled: isEnabled})
}

func (p promoter) addCustomers(scope model.Scope, keys ...string) {
	p.mustApply(fsm.EditMembers{Scope: scope, Key: "customers", Add: keys})
}

func (p promoter) isOn(user string) bool {
	return p.envAt(staging).Snapshot().Evaluate("pay", &evaluator.Context{TargetingKey: user}).Variant == "on"
}

// usersOn returns those of 2,000 users who get the feature in staging.
func (p promoter) usersOn() (users []string) {
	for i := range 2000 {
		if user := fmt.Sprint("user-", i); p.isOn(user) {
			users = append(users, user)
		}
	}
	return users
}

func (p promoter) requirePercent(percent int) {
	p.t.Helper()
	require.InDelta(p.t, percent*20, len(p.usersOn()), float64(min(percent*10, 60)))
}

func (p promoter) act(user string, action fsm.TransitionChange) error {
	proposal := p.proposalFrom(userActor(user), action)
	proposal.At = p.now
	return changecheck.Submit(p.t.Context(), p.store.State, proposal, func(checked *fsm.Proposal) error {
		require.LessOrEqual(p.t, len(checked.Encode()), fsm.MaxEntry)
		return p.apply(checked).Err
	})
}

func (p promoter) mustAct(user, id string, action fsm.ChangeAction) *fsm.Change {
	p.t.Helper()
	require.NoError(p.t, p.act(user, changeTransition(staging, id, action)))
	return p.changeRequest(staging, id)
}

func (p promoter) validate(open fsm.OpenPromotion) *fsm.Change {
	p.t.Helper()
	return p.mustAct("ann", p.openChangeAsUser("ann", staging, open), fsm.ChangeActionValidate)
}

func (p promoter) promote(open fsm.OpenPromotion) *fsm.Change {
	p.t.Helper()
	c := p.validate(open)
	require.Equal(p.t, fsm.ChangeValidated, c.Status, "%v", c.Promotion.Validation.Findings)
	p.mustAct("bob", c.ID, fsm.ChangeActionApprove)
	return p.mustAct("ann", c.ID, fsm.ChangeActionApply)
}

func promoteEverything() fsm.OpenPromotion { return promotionCommand(dev, staging, fsm.PromotionFull) }

func promotePay() fsm.OpenPromotion {
	return promotionCommand(dev, staging, fsm.PromotionSelective, "pay")
}

func forced(open fsm.OpenPromotion) fsm.OpenPromotion {
	open.Force = true
	return open
}

func findingsOf(c *fsm.Change) (texts []string) {
	for _, f := range c.Promotion.Validation.Findings {
		texts = append(texts, f.Severity+" "+f.Code+" "+f.Key)
	}
	return texts
}

// Each case starts with 10 % in both environments, edits them, and promotes everything.
func TestPromotionMerge_Cases(t *testing.T) {
	for name, c := range map[string]struct {
		edit    func(promoter)
		percent int
		finding string
	}{
		"a description keeps a disable": {func(p promoter) { p.setEnabled(staging, false); p.describe(dev, "new") }, 0, "info kept pay"},
		"a description keeps a raise":   {func(p promoter) { p.setPercent(staging, 50); p.describe(dev, "new") }, 50, "info kept pay"},
		"a raise continues a raise":     {func(p promoter) { p.setPercent(staging, 20); p.setPercent(dev, 50) }, 50, ""},
		"a raise conflicts with a cut":  {func(p promoter) { p.setPercent(staging, 2); p.setPercent(dev, 50) }, 2, "warning conflict pay"},
		"a cut passes":                  {func(p promoter) { p.setPercent(staging, 50); p.setPercent(dev, 2) }, 2, ""},
		"a disable passes in a conflict": {func(p promoter) {
			p.setPercent(staging, 2)
			p.setPercent(dev, 50)
			p.setEnabled(dev, false)
		}, 0, "warning conflict pay"},
		"a tester's toggle is no change": {func(p promoter) {
			p.setEnabled(staging, false)
			p.setEnabled(dev, false)
			p.setEnabled(dev, true)
		}, 0, "info kept pay"},
		"a base outlasts the source's history": {func(p promoter) {
			p.setPercent(staging, 50)
			for i := range 25 {
				p.describe(dev, fmt.Sprint(i))
			}
		}, 50, "info kept pay"},
		"a command resolves a conflict": {func(p promoter) {
			p.setPercent(staging, 2)
			p.setPercent(dev, 50)
			p.promote(promoteEverything())
			p.setPercent(staging, 50)
			p.promote(promotePay())
			p.setPercent(dev, 30)
		}, 30, ""},
		"a conflict outlasts a promotion": {func(p promoter) {
			p.setPercent(staging, 2)
			p.setPercent(dev, 50)
			p.promote(promoteEverything())
		}, 2, "warning conflict pay"},
		"a revert stays":         {func(p promoter) { p.promoteAndRevert(50); p.describe(dev, "new") }, 10, "warning reverted pay"},
		"a fix follows a revert": {func(p promoter) { p.promoteAndRevert(50); p.setPercent(dev, 20) }, 20, ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPromoter(t, fsm.StateVersion)
			p.promote(promoteEverything())
			c.edit(p)
			require.Equal(t, c.finding, strings.Join(findingsOf(p.promote(promoteEverything())), ", "))
			p.requirePercent(c.percent)
			requireSameStateAfterReload(t, p.node)

			p.promote(forced(promoteEverything()))
			require.Empty(t, fsm.Compare(p.devEnv(), p.envAt(staging)).Entries)
		})
	}
}

func (p promoter) promoteAndRevert(percent int) {
	p.setPercent(dev, percent)
	id := p.promote(promoteEverything()).ID
	require.Equal(p.t, fsm.ChangeRolledBack, p.mustAct("ann", id, fsm.ChangeActionRollback).Status)
}

func TestPromotionMerge_KeepsTheUsersOfASplit(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.promote(promotePay())
	p.editPay(staging, func(f *evaluator.Flag) { f.Default.Split.Salt, f.Default.Split.Ranges = "other", nil })
	before := p.usersOn()
	p.describe(dev, "new")
	p.promote(promotePay())
	require.Equal(t, before, p.usersOn())
	p.setPercent(dev, 50)
	p.setPercent(staging, 20)
	p.promote(promotePay())
	require.Subset(t, p.usersOn(), before)
}

func TestPromotionMerge_RejectsAFlagThatIsNamedInVain(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.promote(promotePay())
	p.setPercent(staging, 2)
	require.Equal(t, []string{"error nothing-to-promote pay"}, findingsOf(p.validate(promotePay())))
	p.addCustomers(dev, "colleague")
	p.promote(promotePay())
	require.True(t, p.isOn("colleague"), "a change of its segment is something to promote")

	p.setPercent(dev, 50)
	c := p.validate(promotePay())
	require.Equal(t, fsm.ChangeInvalid, c.Status)
	require.Equal(t, []string{"error conflict pay"}, findingsOf(c))
	p.setEnabled(dev, false)
	p.promote(promotePay())
	require.False(t, p.isOn("tester"), "a disable always runs")
}

func TestPromotionMerge_KeepsTheMembersAndDatesOfALargeSegment(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.setPercent(dev, 0)
	p.promote(promotePay())
	for batch := range 4 {
		var keys []string
		for i := range 5000 {
			keys = append(keys, fmt.Sprint("customer-", batch*5000+i))
		}
		p.addCustomers(staging, keys...)
	}
	end := time.UnixMilli(p.now).Add(time.Hour).UTC().Truncate(time.Second)
	p.mustApply(fsm.EditMembers{Scope: staging, Key: "customers", Add: []string{"trial"}, Until: end.Format(time.RFC3339)})
	p.mustApply(fsm.EditMembers{Scope: dev, Key: "customers", Add: []string{"colleague"}, Remove: []string{"tester"}})
	c := p.validate(promotePay())
	p.mustAct("bob", c.ID, fsm.ChangeActionApprove)
	p.reloadFromSnapshot()
	p.mustAct("ann", c.ID, fsm.ChangeActionApply)
	require.Equal(
		t,
		[]bool{true, true, true, false},
		[]bool{p.isOn("customer-19999"), p.isOn("trial"), p.isOn("colleague"), p.isOn("tester")},
	)

	p.now = end.Add(time.Minute).UnixMilli()
	p.submit(fsm.ExpireKeys{Scope: staging, Node: "segment/customers"})
	require.False(t, p.isOn("trial"))
}

func TestPromotionMerge_ReplacesASegmentWithoutABaseOnlyOnRequest(t *testing.T) {
	for name, c := range map[string]struct {
		set      func(*fsm.OpenPromotion)
		isCopied bool
	}{
		"default":     {func(*fsm.OpenPromotion) {}, false},
		"named":       {func(o *fsm.OpenPromotion) { o.ReplaceSegments = []string{"customers"} }, true},
		"all":         {func(o *fsm.OpenPromotion) { o.OverwritesSegments = true }, true},
		"forced":      {func(o *fsm.OpenPromotion) { o.Force = true }, true},
		"forced flag": {func(o *fsm.OpenPromotion) { o.Force, o.KeepSegments = true, true }, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, open := newPromoter(t, fsm.StateVersion), promotePay()
			p.setPercent(dev, 0)
			p.mustApply(fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "customers", Include: []string{"acme"}}})
			c.set(&open)
			p.promote(open)
			require.Equal(t, []bool{c.isCopied, !c.isCopied}, []bool{p.isOn("tester"), p.isOn("acme")})
		})
	}
}

func TestPromotionMerge_RemovesOnlyWhatTheSourceHasRemoved(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.putFlags(flagServingOn("old", ""), flagServingOn("needed", ""))
	p.promote(promoteEverything())
	p.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagWithPrerequisites("own", "needed"))})
	p.mustApply(fsm.DeleteFlag{Scope: dev, Key: "old"})
	p.mustApply(fsm.DeleteFlag{Scope: dev, Key: "needed"})
	require.Equal(t, []string{"warning conflict needed", "info kept own"}, findingsOf(p.promote(promoteEverything())))
	served := func(key string) string {
		return p.envAt(staging).Snapshot().Evaluate(key, &evaluator.Context{}).Variant
	}
	require.Equal(t, []string{"", "on", "on"}, []string{served("old"), served("needed"), served("own")})
}

func TestPromotionMerge_IsStaleAfterAnEditThatItDoesNotCover(t *testing.T) {
	for name, edit := range map[string]func(promoter){
		"merged item in the target": func(p promoter) { p.setEnabled(staging, false) },
		"merged item in the source": func(p promoter) { p.describe(dev, "newer") },
		"kept item in the source":   func(p promoter) { p.addCustomers(dev, "colleague") },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPromoter(t, fsm.StateVersion)
			p.holdsNothing = true
			p.promote(promotePay())
			p.setPercent(staging, 50)
			p.addCustomers(staging, "acme")
			p.describe(dev, "new")
			c := p.validate(promotePay())
			require.NotEqual(t, p.validate(forced(promotePay())).Hash, c.Hash)
			p.mustAct("bob", c.ID, fsm.ChangeActionApprove)
			edit(p)
			require.ErrorContains(t, p.act("ann", changeTransition(staging, c.ID, fsm.ChangeActionApply)), "validate again")
			require.Empty(t, p.mustAct("ann", c.ID, fsm.ChangeActionValidate).Approvals)
		})
	}
}

func TestPromotionMerge_RejectsAnOutdatedVerdict(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.promote(promotePay())
	p.describe(dev, "new")
	proposal := p.proposalFromAnn(changeTransition(staging, p.openChangeAsUser("ann", staging, promotePay()), fsm.ChangeActionValidate))
	proposal.Verdict = changecheck.VerdictOf(p.store.State(), proposal.Command, time.UnixMilli(p.now))
	p.setEnabled(staging, false)
	require.ErrorIs(t, p.apply(proposal).Err, verdict.ErrOutdated)
}

func TestPromotionMerge_RejectsAMergeThatExceedsALogEntry(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.promote(promotePay())
	p.addCustomers(staging, "acme")
	var keys []string
	for i := range 5000 {
		keys = append(keys, fmt.Sprintf("%x", sha256.Sum256([]byte(fmt.Sprint(i))))[:20])
	}
	p.addCustomers(dev, keys...)
	c := p.validate(promotePay())
	require.Equal(t, fsm.ChangeInvalid, c.Status)
	require.Contains(t, findingsOf(c), "error too-large ")
}

// A release of state version 12 has validated a promotion, which is approved and scheduled when the cluster is upgraded.
func TestPromotionMerge_StopsOnlyAnOpenCopyThatLosesSomething(t *testing.T) {
	for _, isLossy := range []bool{false, true} {
		p := newPromoter(t, stateversion.MergedPromotions-1)
		p.promote(promotePay())
		p.setEnabled(staging, !isLossy)
		p.setPercent(dev, 50)
		id := p.openChangeAsUser("ann", staging, promotePay())
		validation := p.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionValidate))
		validation.Verdict = changecheck.VerdictOf(p.store.State(), validation.Command, time.UnixMilli(p.now))
		require.NoError(t, p.apply(validation).Err)
		p.mustAct("bob", id, fsm.ChangeActionApprove)
		p.raiseStateVersion(stateversion.MergedPromotions)
		if isLossy {
			require.ErrorContains(t, p.act("ann", changeTransition(staging, id, fsm.ChangeActionApply)), "would overwrite")
		}
		schedule := changeTransition(staging, id, fsm.ChangeActionSchedule)
		schedule.At = p.now + time.Hour.Milliseconds()
		require.NoError(t, p.act("ann", schedule))
		p.now = schedule.At
		p.submit(changeTransition(staging, id, fsm.ChangeActionDue))
		if !isLossy {
			p.requirePercent(50)
			continue
		}
		p.requirePercent(0)
		p.mustAct("ann", id, fsm.ChangeActionValidate)
		p.mustAct("bob", id, fsm.ChangeActionApprove)
		p.mustAct("ann", id, fsm.ChangeActionApply)
		p.requirePercent(0)
		p.setEnabled(staging, true)
		p.requirePercent(50)
	}
}

func TestPromotion_UsesKeysAndPatternsTogether(t *testing.T) {
	p := newPromoter(t, fsm.StateVersion)
	p.putFlags(flagServingOn("query.fast", ""), flagServingOn("other", ""))
	open := promotePay()
	open.KeyPatterns, open.UsesAllLists = []string{"query.*"}, true
	p.promote(open)
	entries := fsm.Compare(p.devEnv(), p.envAt(staging)).Entries
	require.Len(t, entries, 1)
	require.Equal(t, "other", entries[0].Key)
	open.Type = fsm.PromotionFull
	require.ErrorContains(t, fsm.Check(open), "use SELECTIVE")
}

// promotedValues returns the values of "pay" and "customers" that TestPromotionMerge_ChangesOnlyWhatTheSourceChanged edits.
func (p promoter) promotedValues(scope model.Scope) map[string]string {
	stored, _ := p.envAt(scope).Flag("pay")
	segment, _ := p.envAt(scope).Segment("customers")
	f, members := stored.Flag(), segment.Segment().Include
	values := map[string]string{
		"enabled":     fmt.Sprint(f.Enabled),
		"description": f.Description,
		"percent":     fmt.Sprint(f.Default.Split.Weights),
	}
	for _, key := range []string{"tester", "acme", "globex"} {
		values[key] = fmt.Sprint(slices.Contains(members, key))
	}
	return values
}

// A promotion changes a value of the target only to that of the source, and only if it is forced or the source has changed that value
// since the item was last carried over. A change of the source is carried over, unless the promotion reports a conflict.
func TestPromotionMerge_ChangesOnlyWhatTheSourceChanged(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		p := newPromoter(t, fsm.StateVersion)
		p.promote(promotePay())
		base := p.promotedValues(dev)
		for range 15 { // fewer than the versions that an item keeps
			scope := rapid.SampledFrom([]model.Scope{dev, staging}).Draw(rt, "environment")
			steps := []string{"enabled", "description", "percent", "add", "remove", "promote", "promote"}
			switch step := rapid.SampledFrom(steps).Draw(rt, "step"); step {
			case "enabled":
				p.setEnabled(scope, rapid.Bool().Draw(rt, step))
			case "description":
				p.describe(scope, rapid.SampledFrom([]string{"a", "b"}).Draw(rt, step))
			case "percent":
				p.setPercent(scope, rapid.SampledFrom([]int{1, 10, 50}).Draw(rt, step))
			case "add":
				p.addCustomers(scope, rapid.SampledFrom([]string{"tester", "acme", "globex"}).Draw(rt, step))
			case "remove":
				p.mustApply(
					fsm.EditMembers{
						Scope:  scope,
						Key:    "customers",
						Remove: []string{rapid.SampledFrom([]string{"tester", "acme"}).Draw(rt, step)},
					},
				)
			default:
				open := promoteEverything()
				open.Force = rapid.IntRange(0, 5).Draw(rt, "force") == 5
				p.requireOnlySourceChanges(rt, open, base)
			}
		}
	})
}

// requireOnlySourceChanges promotes, checks the result against the base, and updates the base.
func (p promoter) requireOnlySourceChanges(rt *rapid.T, open fsm.OpenPromotion, base map[string]string) {
	before, source := p.promotedValues(staging), p.promotedValues(dev)
	findings := findingsOf(p.promote(open))
	for name, value := range p.promotedValues(staging) {
		isOfFlag := slices.Contains([]string{"enabled", "description", "percent"}, name)
		isConflict := slices.Contains(findings, "warning conflict "+map[bool]string{true: "pay", false: "customers"}[isOfFlag])
		isChanged := source[name] != base[name]
		isDisable := name == "enabled" && isChanged && source[name] == "false"
		if open.Force || isChanged && !isConflict || isDisable {
			require.Equal(rt, source[name], value, name)
		} else {
			require.Equal(rt, before[name], value, name)
		}
		if !isConflict || isDisable && value != before[name] {
			base[name] = source[name]
		}
	}
}
