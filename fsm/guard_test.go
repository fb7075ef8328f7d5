package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

const guardMinute = model.Duration(60_000)

func globalMetric(name string) model.Metric {
	return model.Metric{Name: name, Scope: model.ScopeGlobal, Interval: 30_000, FailureCondition: "result[0] > 0.05",
		Prometheus: &model.Prometheus{Address: "http://p:9090", Query: "errors"}}
}

func guardTemplateCommand(scope model.Scope, key string, metrics ...model.Metric) fsm.PutTemplate {
	return fsm.PutTemplate{
		Scope: scope,
		Template: &model.PlanTemplate{Key: key, Default: key == "standard", Plan: &model.Plan{Notify: []string{"webhook:on-call"},
			Steps: []model.Step{{SetWeight: new(model.All)}, {Hold: &model.Hold{For: 60_000}}}, Analysis: model.Analysis{
				Background: &model.Background{Metrics: metrics},
			}}},
	}
}

// nodeWithGuardTemplateAndFlagsAB returns a node whose environment dev has a default template with one global metric, and the flags a and
// b.
func nodeWithGuardTemplateAndFlagsAB(t *testing.T) *node {
	n := newNode(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	return n
}

func (n *node) guardedProposal(c fsm.Command, o model.GuardOptions) *fsm.Proposal {
	p := n.proposalFromAnn(c)
	p.Guard = &o
	return p
}

// applyWithOneMinuteGuard applies a command with a guard of one minute, and returns the ID that its guard has, if it has one.
func (n *node) applyWithOneMinuteGuard(c fsm.Command) string {
	n.t.Helper()
	out := n.apply(n.guardedProposal(c, model.GuardOptions{For: guardMinute}))
	require.NoError(n.t, out.Err)
	return model.GuardID(out.Receipt.Revision)
}

func (n *node) guard(id string) (model.Scope, *model.Guard) {
	n.t.Helper()
	env, g, ok := n.store.State().Guard(fsm.DefaultTenant, id)
	require.True(n.t, ok, "guard %s exists", id)
	return model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, g
}

// applyAsController applies a command of the controller. It adds the leader's verdict to the end of a guard that has a result.
func (n *node) applyAsController(c fsm.Command) error {
	if end, ok := c.(fsm.EndGuard); ok && !end.Cancel && end.Verdict == nil {
		if env, g, ok := n.store.State().Guard(end.Tenant, end.ID); ok && guardrule.Applies(g) {
			end.Verdict = guardrule.Judge(env, g, n.now+1).Verdict
			c = end
		}
	}
	return n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term, Command: n.encode(c)}).Err
}

func (n *node) measureGuard(id string, verdict model.Verdict) {
	n.t.Helper()
	scope, _ := n.guard(id)
	require.NoError(n.t, n.applyAsController(fsm.Measured{Guards: []fsm.RolloutMeasured{{Scope: scope, ID: id,
		Metrics: []model.MetricMeasured{{Measurement: model.Measurement{Verdict: verdict, Value: "[0.5]"}}}}}}))
	if env, g, _ := n.store.State().Guard(scope.Tenant, id); guardrule.Applies(g) && g.Status == model.GuardRunning {
		if wait := guardrule.Judge(env, g, n.now).Wait; wait != "" { // the leader's step
			require.NoError(n.t,
				n.applyAsController(fsm.Measured{Observations: []fsm.GuardObservation{{Scope: scope, ID: id, Wait: wait}}}))
		}
	}
}

// reloadAndEndGuard restarts the node from a snapshot, so that every test also covers the stored form, and then ends the guard.
func (n *node) reloadAndEndGuard(id string) *model.Guard {
	n.t.Helper()
	require.NoError(n.t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	scope, _ := n.guard(id)
	require.NoError(n.t, n.applyAsController(fsm.EndGuard{Scope: scope, ID: id}))
	require.NoError(n.t, fsm.NewStore().Load(bytes.NewReader(n.saveSnapshot())))
	_, g := n.guard(id)
	return g
}

func (n *node) failGuard(id string) *model.Guard {
	n.t.Helper()
	n.measureGuard(id, model.VerdictFailed)
	return n.reloadAndEndGuard(id)
}

// editDescriptionCommand returns a write of the flag with a description.
func editDescriptionCommand(t testing.TB, key, description string) fsm.Command {
	return putFlagCommand(t, flagServingOn(key, fmt.Sprintf(`,"description":%q`, description)))
}

func devBatch(commands ...fsm.Command) fsm.Batch { return fsm.Batch{Scope: dev, Commands: commands} }

func addSampleGuards(n *node) {
	n.mustApply(guardTemplateCommand(dev, "guarding", globalMetric("errors")))
	write := func(c fsm.Command) string {
		out := n.apply(n.guardedProposal(c, model.GuardOptions{For: guardMinute, Template: "guarding"}))
		require.NoError(n.t, out.Err)
		return model.GuardID(out.Receipt.Revision)
	}
	reverted := write(putFlagCommand(n.t, flagServingOn("guarded", "")))
	n.measureGuard(reverted, model.VerdictFailed)
	require.NoError(n.t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: reverted}))
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "guarded", Revision: 1, Record: flagServingOn("guarded", "")})
	n.mustApply(fsm.Kill{Scope: dev, Key: "guarded"})
	n.mustApply(putFlagCommand(n.t, flagServingOn("unmeasured", "")))
	n.mustApply(fsm.Kill{Scope: dev, Key: "unmeasured"})
	unmeasured := write(putFlagCommand(n.t, flagServingOn("unmeasured", `,"rules":[{"id":"r","then":{"variant":"off"}}]`)))
	n.mustApply(fsm.Unkill{Scope: dev, Key: "unmeasured"})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: unmeasured})
	n.mustApply(fsm.EndGuard{Scope: dev, ID: unmeasured, Cancel: true})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: reverted, Accept: true})
	n.observeGuard(fsm.GuardObservation{ID: write(fsm.DeleteFlag{Scope: dev, Key: "guarded"}), Delivery: model.GuardLagging})
}

func TestGuard_RevertRestoresEveryKindOfWrite(t *testing.T) {
	long := &evaluator.Segment{Key: "long"}
	for i := range 1500 {
		long.Include = append(long.Include, fmt.Sprint("user-", i))
	}
	kill := fsm.Kill{Scope: dev, Key: "a", Reason: "incident"}
	scheduled := putFlagCommand(t, flagServingOn("s", ""))
	schedule := fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("s")}
	for name, c := range map[string]struct {
		setup []fsm.Command
		write fsm.Command
	}{
		"edit":                    {write: editDescriptionCommand(t, "a", "new")},
		"create":                  {write: putFlagCommand(t, flagServingOn("c", ""))},
		"delete":                  {write: fsm.DeleteFlag{Scope: dev, Key: "a"}},
		"delete a killed flag":    {[]fsm.Command{kill}, fsm.DeleteFlag{Scope: dev, Key: "a"}},
		"delete a scheduled flag": {[]fsm.Command{scheduled, schedule}, fsm.DeleteFlag{Scope: dev, Key: "s"}},
		"add a schedule":          {[]fsm.Command{scheduled}, devBatch(schedule, fsm.SetEnabled{Scope: dev, Key: "a"})},
		"disable":                 {write: fsm.SetEnabled{Scope: dev, Key: "a"}},
		"archive":                 {write: fsm.SetArchived{Scope: dev, Key: "a", Archived: true}},
		"unkill":                  {[]fsm.Command{kill}, fsm.Unkill{Scope: dev, Key: "a"}},
		"config": {
			[]fsm.Command{putFlagCommand(t, `{"key":"k","kind":"config","type":"string","value":"old"}`)},
			putFlagCommand(t, `{"key":"k","kind":"config","type":"string","value":"new"}`),
		},
		"members": {
			[]fsm.Command{fsm.PutSegment{Scope: dev, Segment: long}},
			fsm.EditMembers{Scope: dev, Key: "long", Add: []string{"bob"}},
		},
		"created references": {
			write: devBatch(putFlagCommand(t, flagWithPrerequisites("a", "c")), putFlagCommand(t, flagServingOn("c", "")),
				putSegmentCommand(t, `{"key":"new"}`)),
		},
		"change of case": {write: devBatch(fsm.DeleteFlag{Scope: dev, Key: "a"}, putFlagCommand(t, flagServingOn("A", "")))},
		"frozen, with maxStep": {
			[]fsm.Command{fsm.Freeze{Scope: dev, Reason: "incident"}, fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(1000)}}},
			fsm.SetEnabled{Scope: dev, Key: "a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			for _, setup := range c.setup {
				n.mustApply(setup)
			}
			before := n.store.State().DomainHash()
			id := n.applyWithOneMinuteGuard(c.write)
			require.NotEqual(t, before, n.store.State().DomainHash())
			g := n.failGuard(id)
			require.Equal(t, model.GuardReverted, g.Status, g.Conflict)
			assert.Equal(t, before, n.store.State().DomainHash())
			assert.Equal(t, "metric errors failed: it was 0.5, above its limit of 0.05", g.Reason)
			assert.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: id}), "already ended as REVERTED")
		})
	}
}

func TestGuard_RevertsStagedWrite(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	before := n.devEnv().DeclaredHash()
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "large")
	require.NoError(t, err)
	for _, stage := range parts[:len(parts)-1] {
		n.mustApply(stage)
	}
	g := n.failGuard(n.applyWithOneMinuteGuard(parts[len(parts)-1]))
	assert.Equal(t, model.GuardReverted, g.Status)
	assert.Equal(t, []int{20, len(batchOf601FlagsAndBetaSegment(t).Commands)}, []int{len(g.Objects), g.Count})
	assert.Equal(t, before, n.devEnv().DeclaredHash())
}

func TestGuard_ConflictChangesNothingAndNotifies(t *testing.T) {
	create, kill := putFlagCommand(t, flagServingOn("c", "")), fsm.Kill{Scope: dev, Key: "a"}
	for name, c := range map[string]struct {
		write fsm.Command
		later []fsm.Command
		want  string // up to state version 6
	}{
		"one of two edited": {devBatch(editDescriptionCommand(t, "b", "1"), editDescriptionCommand(t, "a", "1")),
			[]fsm.Command{editDescriptionCommand(t, "a", "2")}, "changed again"},
		"edited and back": {
			editDescriptionCommand(t, "a", "1"), []fsm.Command{editDescriptionCommand(t, "a", "2"), editDescriptionCommand(t, "a", "1")},
			"changed again",
		},
		"deleted": {editDescriptionCommand(t, "a", "1"), []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "a"}}, "changed again"},
		"recreated": {
			fsm.DeleteFlag{Scope: dev, Key: "a"},
			[]fsm.Command{editDescriptionCommand(t, "a", "other")},
			"changed again",
		},
		"key taken": {
			fsm.DeleteFlag{Scope: dev, Key: "a"},
			[]fsm.Command{putFlagCommand(t, flagServingOn("A", ""))},
			"differs only in case",
		},
		"now referenced":  {create, []fsm.Command{putFlagCommand(t, flagWithPrerequisites("b", "c"))}, "flag/b refer to it|flag b uses it"},
		"created, killed": {create, []fsm.Command{fsm.Kill{Scope: dev, Key: "c"}}, "what the kill serves"},
		"other off variant": {putFlagCommand(t, strings.Replace(flagServingOn("a", ""), `"off":"off"`, `"off":"on"`, 1)),
			[]fsm.Command{kill}, "what the kill serves"},
	} {
		for _, version := range []int{6, fsm.StateVersion} {
			if version > 6 && c.want == "changed again" {
				continue // see TestGuard_RevertMergesWithLaterWrite
			}
			t.Run(fmt.Sprint(name, " in version ", version), func(t *testing.T) {
				n := guardNodeOfVersion(t, version)
				id := n.applyWithOneMinuteGuard(c.write)
				for _, later := range c.later {
					n.mustApply(later)
				}
				before := n.store.State().DomainHash()
				g := n.failGuard(id)
				assert.Equal(t, model.GuardConflict, g.Status)
				assert.Regexp(t, c.want, g.Conflict)
				assert.Equal(t, before, n.store.State().DomainHash())
				receiver, _ := n.store.State().Receiver("on-call")
				require.Len(t, receiver.Waiting(), 2)
				assert.Equal(t, "guard.conflict", receiver.Waiting()[1].Kind)
			})
		}
	}
}

func TestGuard_RevertMergesWithLaterWrite(t *testing.T) {
	edit := func(key, text string) fsm.Command { return editDescriptionCommand(t, key, text) }
	deletion := fsm.DeleteFlag{Scope: dev, Key: "a"}
	for name, c := range map[string]struct {
		write       fsm.Command
		later, kept []fsm.Command // kept leads to the expected definitions
		want        model.GuardStatus
	}{
		"one of two edited": {devBatch(edit("b", "1"), edit("a", "1")), []fsm.Command{edit("a", "2")}, []fsm.Command{edit("a", "2")}, model.GuardReverted},
		"edited and back":   {edit("a", "1"), []fsm.Command{edit("a", "2"), edit("a", "1")}, nil, model.GuardReverted},
		"deleted":           {edit("a", "1"), []fsm.Command{deletion}, []fsm.Command{deletion}, model.GuardCancelled},
		"recreated":         {deletion, []fsm.Command{edit("a", "other")}, []fsm.Command{edit("a", "other")}, model.GuardCancelled},
	} {
		t.Run(name, func(t *testing.T) {
			n, expected := nodeWithGuardTemplateAndFlagsAB(t), nodeWithGuardTemplateAndFlagsAB(t)
			id := n.applyWithOneMinuteGuard(c.write)
			for _, later := range c.later {
				n.mustApply(later)
			}
			for _, kept := range c.kept {
				expected.mustApply(kept)
			}
			g := n.failGuard(id)
			assert.Equal(t, c.want, g.Status, g.Conflict)
			assert.True(t, g.Settled())
			assert.Equal(t, expected.devEnv().DeclaredHash(), n.devEnv().DeclaredHash())
		})
	}
}

func TestGuard_RevertKeepsKills(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	before := n.devEnv().DeclaredHash()
	id := n.applyWithOneMinuteGuard(devBatch(editDescriptionCommand(t, "a", "1"), fsm.Kill{Scope: dev, Key: "b"}))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, before, n.devEnv().DeclaredHash())
	assert.Equal(t, []string{model.OwnerKill, model.OwnerKill}, []string{n.evaluateForUser1("a").Label, n.evaluateForUser1("b").Label})

	id = n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	assert.Contains(t, n.failGuard(id).Conflict, "killed and unkilled again")
}

func TestGuard_OverlappingGuards(t *testing.T) {
	start := func(t *testing.T) (n *node, first, second string) {
		n = nodeWithGuardTemplateAndFlagsAB(t)
		first = n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
		second = n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
		n.measureGuard(second, model.VerdictSuccessful)
		n.measureGuard(first, model.VerdictFailed)
		require.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: first}), "no result yet")
		return n, first, second
	}
	t.Run("both fail", func(t *testing.T) {
		n, first, second := start(t)
		assert.Equal(t, model.GuardReverted, n.failGuard(second).Status)
		assert.Equal(t, model.GuardReverted, n.reloadAndEndGuard(first).Status)
		assert.Equal(t, nodeWithGuardTemplateAndFlagsAB(t).devEnv().DeclaredHash(), n.devEnv().DeclaredHash())
	})
	t.Run("the later write is healthy", func(t *testing.T) {
		n, first, second := start(t)
		n.measureGuard(second, model.VerdictSuccessful)
		later := n.devEnv().DeclaredHash()
		assert.True(t, n.reloadAndEndGuard(first).Undone)
		assert.Equal(t, later, n.devEnv().DeclaredHash())
	})
}

func TestGuard_ResultFollowsMeasurements(t *testing.T) {
	const ok, bad, none, broken, unclear = model.VerdictSuccessful, model.VerdictFailed,
		model.VerdictNoData, model.VerdictError, model.VerdictInconclusive
	for name, c := range map[string]struct {
		change func(*model.Metric)
		during []model.Verdict
		late   model.Duration // delay of the final measurement after the guard's end
		final  model.Verdict
		want   model.GuardStatus
	}{
		"healthy": {during: []model.Verdict{ok, ok}, final: ok, want: model.GuardPassed},
		"count does not end it": {
			change: func(m *model.Metric) { m.Count = 1 }, during: []model.Verdict{ok, ok}, final: bad, want: model.GuardReverted,
		},
		"no data at the end": {during: []model.Verdict{ok, ok}, final: none, want: model.GuardNoData},
		"mostly no data":     {during: []model.Verdict{none, broken}, final: ok, want: model.GuardNoData},
		"provider down":      {during: []model.Verdict{broken, broken, broken, broken, broken}, final: broken, want: model.GuardNoData},
		"provider down, fail": {
			change: func(m *model.Metric) { m.NoData, m.ConsecutiveErrorLimit = model.NoDataFail, new(1) },
			during: []model.Verdict{broken}, final: broken, want: model.GuardReverted,
		},
		"cluster down": {
			change: func(m *model.Metric) { m.Interval = 5000 }, during: []model.Verdict{ok}, final: ok, want: model.GuardNoData,
		},
		"failure an hour later": {during: []model.Verdict{ok, ok}, late: 60 * guardMinute, final: bad, want: model.GuardNoData},
		"tolerated failure": {
			change: func(m *model.Metric) { m.FailureLimit = 1 }, during: []model.Verdict{ok, bad}, final: ok, want: model.GuardPassed,
		},
		"failing within a limit": {
			change: func(m *model.Metric) { m.FailureLimit = 1 }, during: []model.Verdict{ok, ok},
			final: bad, want: model.GuardInconclusive,
		},
		"inconclusive": {during: []model.Verdict{ok, unclear}, final: ok, want: model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			n, metric := nodeWithGuardTemplateAndFlagsAB(t), globalMetric("errors")
			if c.change != nil {
				c.change(&metric)
			}
			n.mustApply(guardTemplateCommand(dev, "standard", metric))
			id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
			written := n.devEnv().DeclaredHash()
			for _, verdict := range c.during {
				n.measureGuard(id, verdict)
				n.now += int64(guardMinute) / int64(len(c.during))
			}
			require.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: id}), "no result yet", "the end must be measured")
			n.now += int64(c.late)
			n.measureGuard(id, c.final)
			assert.Equal(t, c.want, n.reloadAndEndGuard(id).Status)
			assert.Equal(t, c.want != model.GuardReverted, written == n.devEnv().DeclaredHash())
		})
	}
}

func TestGuard_CancelKeepsWrite(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	written := n.devEnv().DeclaredHash()
	n.measureGuard(id, model.VerdictFailed)
	assert.True(t, n.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true}).Changed)
	assert.False(t, n.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true}).Changed)
	assert.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: id}), "already ended as CANCELLED")
	assert.Equal(t, written, n.devEnv().DeclaredHash())
}

func TestGuard_UnusableGuardRejectsWrite(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	cohort, perFlag, slow := globalMetric("cohort"), globalMetric("per-flag"), globalMetric("slow")
	cohort.Scope, cohort.Prometheus.Query, perFlag.Prometheus.Query, slow.FailureLimit = "", "{{args.cohort}}", "{{ args.flag }}", 3
	n.mustApply(guardTemplateCommand(dev, "rollouts-only", cohort, perFlag))
	n.mustApply(guardTemplateCommand(dev, "slow", slow))
	write := editDescriptionCommand(t, "a", "1")
	for _, c := range []struct {
		command fsm.Command
		options model.GuardOptions
		kind    model.Kind
		want    string
	}{
		{write, model.GuardOptions{For: guardMinute, Template: "typo"}, model.KindNotFound, `template "typo" not found`},
		{
			fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{write}},
			model.GuardOptions{For: guardMinute, Template: "typo"},
			model.KindNotFound,
			"not found",
		},
		{write, model.GuardOptions{For: guardMinute, Template: "rollouts-only"}, model.KindInvalid, "no metrics for a guard"},
		{write, model.GuardOptions{For: guardMinute, Template: "slow"}, model.KindInvalid, "guard for at least 1m30s"},
		{write, model.GuardOptions{For: -1}, model.KindInvalid, "expected 1s to 7d"},
		{fsm.Freeze{Scope: dev, Reason: "r"}, model.GuardOptions{For: guardMinute}, model.KindInvalid, "cannot be guarded"},
	} {
		assert.ErrorContains(t, n.requireProposalRejected(c.kind, n.guardedProposal(c.command, c.options)), c.want)
	}
}

func TestGuard_StartsWhenChangeIsApplied(t *testing.T) {
	setup := func(t *testing.T, open fsm.Command) (*node, string) {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: new(false), AllowFrom: &[]string{"dev"}}})
		n.mustApply(guardTemplateCommand(production, "standard", globalMetric("errors")))
		n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: new(true)}})
		n.applyWithOneMinuteGuard(open)
		require.Empty(t, n.envAt(production).Guards())
		return n, n.envAt(production).Changes()[0].ID
	}
	revert := func(t *testing.T, n *node, id string) {
		g := n.failGuard(model.GuardID(n.changeRequest(production, id).Executed))
		assert.Equal(t, []string{"REVERTED", id, "ann"}, []string{string(g.Status), g.Change, g.Actor.ID})
		assert.Empty(t, n.envAt(production).Flags())
	}
	t.Run("scheduled change request", func(t *testing.T) {
		n, id := setup(t, fsm.OpenChange{
			Scope: production, Title: "t",
			Commands: []fsm.Command{fsm.PutFlag{Scope: production, Flag: decodeFlag(t, flagServingOn("a", ""))}},
		})
		n.mustApplyAsUser("bob", changeTransition(production, id, fsm.ChangeActionApprove))
		n.mustApplyAsUser("ann", fsm.TransitionChange{Scope: production, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 1000})
		n.now += 1000
		require.NoError(t, n.runDueChange(production, id).Err)
		revert(t, n, id)
	})
	t.Run("promotion", func(t *testing.T) {
		n, id := setup(t, promotionCommand(dev, production, fsm.PromotionFull))
		n.mustApplyAsUser("ann", changeTransition(production, id, fsm.ChangeActionValidate))
		n.mustApplyAsUser("bob", changeTransition(production, id, fsm.ChangeActionApprove))
		n.mustApplyAsUser("ann", changeTransition(production, id, fsm.ChangeActionApply))
		revert(t, n, id)
		assert.Equal(t, fsm.ChangeRolledBack, n.changeRequest(production, id).Status)
	})
}

func TestGuard_PolicyDefault(t *testing.T) {
	policy := fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}}
	assert.ErrorContains(t, newNode(t).requireRejected(model.KindInvalid, policy), "no default template")
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(policy)
	n.requireRejected(model.KindInvalid, fsm.DeleteTemplate{Scope: dev, Key: "standard"})

	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	require.NoError(t, n.apply(n.guardedProposal(editDescriptionCommand(t, "a", "1"), model.GuardOptions{})).Err)
	require.Empty(t, n.devEnv().Guards(), "kills, disables and writes with the guard off")

	g := n.failGuard(model.GuardID(n.mustApply(editDescriptionCommand(t, "a", "2")).Revision))
	assert.True(t, g.ByPolicy)
	assert.Len(t, n.devEnv().Guards(), 1, "a revert is not guarded")

	for i := range 1000 {
		n.mustApply(editDescriptionCommand(t, "b", fmt.Sprint(i)))
	}
	assert.ErrorContains(t, n.requireRejected(model.KindInvalid, editDescriptionCommand(t, "b", "one too many")), "at most 1000 guards")
	n.mustApply(devBatch(editDescriptionCommand(t, "b", "with a kill"), fsm.Kill{Scope: dev, Key: "b"}))
	assert.Equal(t, model.OwnerKill, n.evaluateForUser1("b").Label)
}

func TestGuard_PassesOnlyWithDataForHalfOfItsDuration(t *testing.T) {
	for name, c := range map[string]struct {
		outage, timeout int // in seconds; a timeout of 0 means that nothing is measured during the outage
		want            model.GuardStatus
	}{
		"short cluster outage":      {outage: 20, want: model.GuardPassed},
		"long cluster outage":       {outage: 40, want: model.GuardNoData},
		"restart after the end":     {outage: 70, want: model.GuardNoData},
		"source hangs briefly":      {outage: 20, timeout: 10, want: model.GuardPassed},
		"source hangs for too long": {outage: 40, timeout: 10, want: model.GuardNoData},
		"source fails for too long": {outage: 40, timeout: 1, want: model.GuardNoData},
	} {
		t.Run(name, func(t *testing.T) {
			n, metric := nodeWithGuardTemplateAndFlagsAB(t), globalMetric("errors")
			metric.Interval = 1000
			n.mustApply(guardTemplateCommand(dev, "standard", metric))
			id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
			const outageStart = 8
			for second := 1; second <= max(60, outageStart+c.outage+1); second++ {
				n.now += 1000
				switch elapsed := second - outageStart; {
				case elapsed <= 0 || elapsed > c.outage:
					n.measureGuard(id, model.VerdictSuccessful)
				case c.timeout > 0 && elapsed%c.timeout == 0:
					n.measureGuard(id, model.VerdictError)
				}
			}
			assert.Equal(t, c.want, n.reloadAndEndGuard(id).Status)
		})
	}
}

func TestGuard_PolicyDefaultSkipsRolloutCompletion(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
	n.transitionRollout(n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)), model.RolloutActionPromoteFull)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	require.Empty(t, n.devEnv().Guards())
}
