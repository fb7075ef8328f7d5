package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// endGuardWithoutData ends a guard of one minute as NO_DATA.
func (n *node) endGuardWithoutData(id string) string {
	n.now += 60_000
	n.measureGuard(id, model.VerdictNoData)
	require.Equal(n.t, model.GuardNoData, n.reloadAndEndGuard(id).Status)
	require.NoError(n.t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	return id
}

func (n *node) guardStatus(id string) model.GuardStatus {
	_, g := n.guard(id)
	return g.Status
}

func TestGuard_DoesNotMeasureWhatUsersCannotGetYet(t *testing.T) {
	kill, edit := fsm.Kill{Scope: dev, Key: "a"}, putSplitOfFlagA(t, "r", "on", 50)
	schedule := func(after int64) func(*node) fsm.Command {
		return func(n *node) fsm.Command {
			return devBatch(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
				Flag: "b", Variant: "off", Base: "on", Levels: []model.Level{{At: model.Instant(n.now + after), Weight: 100_000}},
			}})
		}
	}
	fixed := func(c fsm.Command) func(*node) fsm.Command { return func(*node) fsm.Command { return c } }
	for name, c := range map[string]struct {
		write       func(*node) fsm.Command
		first, last model.GuardStatus
	}{
		"edit of a killed flag":     {fixed(edit), model.GuardNotMeasured, model.GuardNotMeasured},
		"with a served change":      {fixed(devBatch(edit, fsm.SetEnabled{Scope: dev, Key: "b"})), model.GuardRunning, model.GuardNotMeasured},
		"schedule after the guard":  {schedule(70_000), model.GuardNotMeasured, model.GuardNotMeasured},
		"schedule in the last half": {schedule(50_000), model.GuardRunning, model.GuardNotMeasured},
		"schedule that is overdue":  {schedule(10_000), model.GuardRunning, model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(kill)
			id := n.applyWithOneMinuteGuard(c.write(n))
			assert.Equal(t, c.first, n.guardStatus(id))
			assert.Equal(t, c.last, n.passGuard(id).Status)
		})
	}
}

func TestGuard_UnmeasuredPartDoesNotExcuseTheRest(t *testing.T) {
	edit := putSplitOfFlagA(t, "r", "on", 50)
	start := func() (*node, string) {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		return n, n.applyWithOneMinuteGuard(devBatch(edit, putFlagCommand(t, flagServingOn("c", ""))))
	}
	n, id := start()
	n.mustApply(fsm.Kill{Scope: dev, Key: "c"})
	assert.Equal(t, model.GuardInconclusive, n.passGuard(id).Status)

	n, id = start()
	g := n.failGuard(id)
	assert.Equal(t, model.GuardReverted, g.Status)
	assert.Contains(t, g.Definitions, "flag/c")
	assert.NotContains(t, g.Definitions, "flag/a", "no user got it")
}

func TestGuard_NotMeasuredEndsNoMark(t *testing.T) {
	n, bad := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 50)
	failed := n.failGuard(n.applyWithOneMinuteGuard(bad))
	n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
	id := n.applyWithOneMinuteGuard(devBatch(bad, putFlagCommand(t, flagServingOn("b", `,"rules":[{"id":"r","then":{"variant":"off"}}]`))))
	require.Equal(t, model.GuardNotMeasured, n.passGuard(id).Status)
	_, failed = n.guard(failed.ID)
	assert.NotEmpty(t, failed.Definitions)
}

func TestResolveGuard_RevertsAfterDisableAndEnable(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	before := n.devEnv().DeclaredHash()
	id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50)))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	assert.ErrorContains(t, n.apply(n.proposalFromAnn(fsm.ResolveGuard{Scope: dev, ID: id})).Err, "flag a was changed again")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, before, n.devEnv().DeclaredHash())
}

func TestResolveGuard_MeasuresAgain(t *testing.T) {
	edit := putSplitOfFlagA(t, "r", "on", 50)
	n := nodeWithGuardTemplateAndFlagsAB(t)
	before := n.store.State().DomainHash()
	id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(edit))
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	assert.False(t, n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id}).Changed, "it is running")
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, before, n.store.State().DomainHash())
	assert.ErrorContains(t, n.apply(n.proposalFromAnn(fsm.ResolveGuard{Scope: dev, ID: id})).Err, "has ended as REVERTED")

	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	id = n.applyWithOneMinuteGuard(edit)
	assert.ErrorContains(t, n.apply(n.proposalFromAnn(fsm.ResolveGuard{Scope: dev, ID: id})).Err, "flag a was killed")
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	assert.Equal(t, model.GuardPassed, n.passGuard(id).Status)
	n.mustApply(putSplitOfFlagA(t, "r", "on", 40))
	assert.False(t, n.isSuspect(edit), "the pass has ended the mark")

	id = n.endGuardWithoutData(n.applyWithOneMinuteGuard(putSegmentCommand(t, `{"key":"s"}`)))
	n.mustApply(putSegmentCommand(t, `{"key":"s","include":["u"]}`))
	assert.ErrorContains(t, n.apply(n.proposalFromAnn(fsm.ResolveGuard{Scope: dev, ID: id})).Err,
		"segment s was changed again; to keep it unverified, run hoist guard accept "+id)
}

func TestResolveGuard_AcceptEndsMarks(t *testing.T) {
	bad := putSplitOfFlagA(t, "r", "on", 50)
	for name, c := range map[string]struct {
		guard func(n *node) string
		want  model.GuardStatus
	}{
		"reverted":   {func(n *node) string { return n.failGuard(n.applyWithOneMinuteGuard(bad)).ID }, model.GuardReverted},
		"running":    {func(n *node) string { return n.applyWithOneMinuteGuard(bad) }, model.GuardAccepted},
		"unverified": {func(n *node) string { return n.endGuardWithoutData(n.applyWithOneMinuteGuard(bad)) }, model.GuardAccepted},
	} {
		t.Run(name, func(t *testing.T) {
			n, other := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 90)
			n.failGuard(n.applyWithOneMinuteGuard(bad))
			n.failGuard(n.applyWithOneMinuteGuard(other))
			accept := fsm.ResolveGuard{Scope: dev, ID: c.guard(n), Accept: true}
			require.True(t, n.mustApply(accept).Changed)
			require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
			assert.Equal(t, c.want, n.guardStatus(accept.ID))
			assert.False(t, n.mustApply(accept).Changed)
			assert.True(t, n.isSuspect(other))
			assert.False(t, n.isSuspect(bad))
		})
	}
}

func TestResolveGuard_KeepsMetricsOfDeletedTemplate(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	before := n.devEnv().DeclaredHash()
	id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50)))
	n.mustApply(fsm.DeleteTemplate{Scope: dev, Key: "standard"})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, before, n.devEnv().DeclaredHash())
}

func TestGuardCommands_NameListForUnknownID(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	for _, c := range []fsm.Command{
		fsm.ResolveGuard{Scope: dev, ID: "99"}, fsm.ResolveGuard{Scope: dev, ID: "99", Accept: true}, fsm.EndGuard{Scope: dev, ID: "99", Cancel: true},
	} {
		assert.Contains(t, n.requireRejected(model.KindNotFound, c).Detail, "hoist guard list")
	}
}

func TestGuard_DoesNotKillAgainUnderRollout(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	id := n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "f"})
	n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1h"}]`))
	g := n.failGuard(id)
	assert.Equal(t, model.GuardConflict, g.Status)
	assert.Contains(t, g.Conflict, "a rollout or an experiment controls it")
	assert.InDelta(t, 10, n.percentServedOn("f"), 2)
}

func TestResolveGuard_DoesNotMeasurePassedOrUndoneWrite(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	passed := n.passGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "b", "1"))).ID
	assert.False(t, n.mustApply(fsm.ResolveGuard{Scope: dev, ID: passed}).Changed)

	undone := n.endGuardWithoutData(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1")))
	n.putFlags(flagServingOn("a", ""))
	assert.Contains(t, n.requireRejected(model.KindState, fsm.ResolveGuard{Scope: dev, ID: undone}).Detail, "flag a was changed again")
}

func TestResolveGuard_RecognizesMarkOnceKillHasEnded(t *testing.T) {
	n, bad := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 50)
	failed := n.failGuard(n.applyWithOneMinuteGuard(bad))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	_, g := n.guard(n.applyWithOneMinuteGuard(bad))
	require.Empty(t, g.Suspect)
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: g.ID})
	_, g = n.guard(g.ID)
	assert.Equal(t, "this definition of flag a has failed guard "+failed.ID, g.Suspect)
}

func TestResolveGuard_AcceptEndsRunningGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id, Accept: true})
	_, g := n.guard(id)
	assert.Equal(t, n.now, g.Ended)
	assert.Equal(t, n.index(), g.EndRevision)
}

func TestResolveGuard_AcceptNeedsApproverIfWritesDo(t *testing.T) {
	protected := model.Policy{Protected: new(true), RequiredApprovals: new(1)}
	byRelease := protected.With(model.Policy{Approvers: &[]string{"release"}})
	editor, approver := model.Grant{Role: model.RoleEditor}, model.Grant{Role: model.RoleApprover}
	for name, c := range map[string]struct {
		policy  model.Policy
		grant   model.Grant
		allowed bool
	}{
		"not protected":       {model.Policy{RequiredApprovals: new(1)}, editor, true},
		"no approvals":        {model.Policy{Protected: new(true), RequiredApprovals: new(0)}, editor, true},
		"editor":              {protected, editor, false},
		"approver":            {protected, approver, true},
		"outside the group":   {byRelease, approver, false},
		"member of the group": {byRelease, model.Grant{Role: model.RoleApprover, Groups: []string{"release"}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			accept := fsm.ResolveGuard{Scope: dev, ID: n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1")), Accept: true}
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: c.policy})
			if bob := n.createToken("bob", c.grant); c.allowed {
				n.mustApplyAs(bob, accept)
				assert.Equal(t, model.GuardAccepted, n.guardStatus(accept.ID))
			} else {
				assert.Contains(t, n.requireDenied(bob, accept), "only its approvers may accept")
			}
		})
	}
}

func TestResolveGuard_AcceptNeedsApproverRoleForObjects(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	ofA := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	ofB := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "b", "1"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	signIn := signInWithRoleAndDevEditor("bob", model.RoleViewer)
	signIn.ScopedRoles = []model.ScopedRole{{Role: model.RoleApprover, Scope: model.Selector{"key:b"}}}
	require.NoError(t, n.signIn(signIn))
	bob, _ := n.store.State().Token(tokenID("bob"))
	assert.Contains(t, n.requireDenied(bob.Actor("", ""), fsm.ResolveGuard{Scope: dev, ID: ofA, Accept: true}), "only its approvers")
	n.mustApplyAs(bob.Actor("", ""), fsm.ResolveGuard{Scope: dev, ID: ofB, Accept: true})
}

func TestResolveGuard_AuthorsCannotAcceptProtectedWrite(t *testing.T) {
	n, approver := nodeWithGuardTemplateAndFlagsAB(t), model.Grant{Role: model.RoleApprover}
	author, editor, other := n.createToken("author", approver), n.createToken("editor", approver), n.createToken("other", approver)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
	direct := n.mustApplyAs(author, editDescriptionCommand(t, "a", "1")).Revision
	id := n.openChangeAs(author, dev, changeRequestCommand(editDescriptionCommand(t, "b", "1")))
	n.mustApplyAs(editor, fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{editDescriptionCommand(t, "b", "2")}})
	requested := n.mustApplyAs(author, changeTransition(dev, id, fsm.ChangeActionApply)).Revision
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	for revision, actor := range map[uint64]model.Actor{direct: author, requested: editor} {
		accept := fsm.ResolveGuard{Scope: dev, ID: model.GuardID(revision), Accept: true}
		assert.Contains(t, n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(actor, accept)).Detail,
			"you cannot accept your own write")
		n.mustApplyAs(other, accept)
		assert.Equal(t, model.GuardAccepted, n.guardStatus(accept.ID))
	}
}

func TestResolveGuard_SuspectsOnlyMarkedDefinitionThatUsersGet(t *testing.T) {
	bad := putSplitOfFlagA(t, "r", "on", 50)
	for name, c := range map[string]struct{ before, write fsm.Command }{
		"another flag serves a mark": {bad, editDescriptionCommand(t, "b", "1")},
		"the flag is still killed":   {fsm.Kill{Scope: dev, Key: "a"}, devBatch(bad, fsm.SetEnabled{Scope: dev, Key: "b"})},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.failGuard(n.applyWithOneMinuteGuard(bad))
			n.mustApply(c.before)
			id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(c.write))
			n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
			_, g := n.guard(id)
			assert.Equal(t, model.GuardRunning, g.Status)
			assert.Empty(t, g.Suspect)
		})
	}
}
