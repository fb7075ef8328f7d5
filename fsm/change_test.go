package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// createChangeInStatus creates a promotion or an edit in the given status and returns its ID.
func (n *node) createChangeInStatus(kind fsm.ChangeKind, status fsm.ChangeStatus) string {
	n.t.Helper()
	do := func(actor, id string, moves ...fsm.ChangeAction) string {
		for _, move := range moves {
			c := changeTransition(staging, id, move)
			if move == fsm.ChangeActionSchedule {
				c.At = n.now + 3_600_000
			}
			n.mustApplyAsUser(actor, c)
		}
		require.Equal(n.t, status, n.changeRequest(staging, id).Status)
		return id
	}
	if kind == fsm.ChangePromotion {
		c := promotionCommand(dev, staging, fsm.PromotionFull)
		if status == fsm.ChangeInvalid {
			c = promotionCommand(dev, staging, fsm.PromotionSelective, "nowhere")
		}
		id := n.openChangeAsUser("ann", staging, c)
		way := map[fsm.ChangeStatus][]fsm.ChangeAction{
			fsm.ChangeDraft: nil, fsm.ChangeInvalid: {fsm.ChangeActionValidate}, fsm.ChangeValidated: {fsm.ChangeActionValidate},
			fsm.ChangeApproved:  {fsm.ChangeActionValidate, fsm.ChangeActionApprove},
			fsm.ChangeScheduled: {fsm.ChangeActionValidate, fsm.ChangeActionApprove, fsm.ChangeActionSchedule},
			fsm.ChangeCompleted: {fsm.ChangeActionValidate, fsm.ChangeActionApprove,
				fsm.ChangeActionApply}, fsm.ChangeRejected: {fsm.ChangeActionValidate, fsm.ChangeActionReject},
			fsm.ChangeRolledBack: {fsm.ChangeActionValidate, fsm.ChangeActionApprove, fsm.ChangeActionApply,
				fsm.ChangeActionRollback}, fsm.ChangeCancelled: {fsm.ChangeActionCancel},
			fsm.ChangeFailed: {fsm.ChangeActionValidate, fsm.ChangeActionApprove, fsm.ChangeActionSchedule},
		}[status]
		if status == fsm.ChangeFailed {
			return n.makePromotionOverdue(staging, id, way)
		}
		return do("bob", id, way...)
	}
	id := n.openChangeAsUser("ann", staging, fsm.OpenChange{
		Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "a", Enabled: false}},
	})
	return do("bob", id, map[fsm.ChangeStatus][]fsm.ChangeAction{
		fsm.ChangePending: nil, fsm.ChangeRequested: {fsm.ChangeActionReturn}, fsm.ChangeApproved: {fsm.ChangeActionApprove},
		fsm.ChangeScheduled: {fsm.ChangeActionApprove, fsm.ChangeActionSchedule}, fsm.ChangeApplied: {fsm.ChangeActionApprove,
			fsm.ChangeActionApply},
		fsm.ChangeRejected: {fsm.ChangeActionReject}, fsm.ChangeCancelled: {fsm.ChangeActionCancel},
	}[status]...)
}

// makePromotionOverdue schedules a promotion, blocks it, and advances to its scheduled time.
func (n *node) makePromotionOverdue(scope model.Scope, id string, way []fsm.ChangeAction) string {
	n.t.Helper()
	for _, move := range way {
		c := changeTransition(scope, id, move)
		c.At = n.now + 1000
		n.mustApplyAsUser("bob", c)
	}
	n.putFlags(flagServingOn(fmt.Sprint("moved-meanwhile-", n.requestCount), ""))
	n.now += 2000
	require.NoError(n.t, n.runDueChange(scope, id).Err)
	return id
}

// runDueChange proposes what the leader does when a scheduled change request is due.
func (n *node) runDueChange(scope model.Scope, id string) fsm.Outcome {
	return n.apply(&fsm.Proposal{
		RequestID: "promotion/" + id + "/execute", Actor: model.Actor{Kind: model.ActorSystem, ID: "pilot"}, ControllerTerm: n.term,
		Command: n.encode(fsm.TransitionChange{Scope: scope, ID: id, Action: fsm.ChangeActionDue}),
	})
}

// Tries every action in every status. A disallowed action returns RES_STATE with the status and the available actions, and changes nothing.
func TestTransitionChange_TransitionMatrix(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", ""))})
	listed := map[fsm.ChangeKind]map[fsm.ChangeStatus]string{
		fsm.ChangePromotion: {
			fsm.ChangeDraft: "validate cancel", fsm.ChangeInvalid: "validate cancel", fsm.ChangeValidated: "validate approve reject cancel",
			fsm.ChangeApproved: "validate approve apply schedule cancel", fsm.ChangeScheduled: "approve schedule cancel",
			fsm.ChangeCompleted: "rollback", fsm.ChangeRolledBack: "rollback", fsm.ChangeCancelled: "cancel",
			fsm.ChangeRejected: "", fsm.ChangeFailed: "",
		},
		fsm.ChangeEdit: {
			fsm.ChangePending: "edit approve request-changes reject cancel", fsm.ChangeRequested: "edit cancel",
			fsm.ChangeApproved:  "edit approve apply schedule cancel",
			fsm.ChangeScheduled: "edit approve request-changes reject schedule cancel",
			fsm.ChangeApplied:   "", fsm.ChangeRejected: "", fsm.ChangeCancelled: "cancel",
		},
	}
	for kind, states := range listed {
		for status, names := range states {
			for _, move := range append(fsm.ChangeActions(), fsm.ChangeActionEdit) {
				if move == fsm.ChangeActionDue {
					continue
				}
				t.Run(fmt.Sprintf("%s %s in %s", kind, move, status), func(t *testing.T) {
					n.t = t
					id := n.createChangeInStatus(kind, status)
					defer func() { // a request that stays scheduled would conflict with those of the later cases
						if n.changeRequest(staging, id).Status == fsm.ChangeScheduled {
							n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionCancel))
						}
					}()
					c := changeTransition(staging, id, move)
					c.At = n.now + 7_200_000
					var command fsm.Command = c
					if move == fsm.ChangeActionEdit {
						command = fsm.EditChange{
							Scope: staging, ID: id, Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "a", Enabled: true}},
						}
					}
					allowed := slices.Contains(strings.Fields(names), string(move))
					if !allowed {
						before := n.changeRequest(staging, id)
						e := n.requireProposalRejected(model.KindState, n.proposalFrom(userActor("cid"), command))
						require.Equal(t, string(status), e.State)
						offered := names
						if kind == fsm.ChangePromotion {
							offered = strings.Replace(names, "apply", "execute", 1) // the user-facing name
						}
						if status == fsm.ChangeRolledBack || status == fsm.ChangeCancelled {
							offered = "" // repeating the action is a no-op, and is not offered
						}
						require.ElementsMatch(t, strings.Fields(offered), e.Allowed)
						require.Contains(t, e.Target,
							map[fsm.ChangeKind]string{fsm.ChangePromotion: "promotion", fsm.ChangeEdit: "change"}[kind])
						require.Equal(t, before, n.changeRequest(staging, id))
						return
					}
					require.NoError(t, n.apply(n.proposalFrom(userActor("cid"), command)).Err)
				})
			}
		}
	}
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
}

// A due promotion is executed once. A premature proposal stores nothing under its request ID.
func TestTransitionChange_ScheduledPromotionRunsOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeScheduled)
	early := n.runDueChange(staging, id)
	require.ErrorContains(t, early.Err, "later time")
	at, ok := n.envAt(staging).NextChange()
	require.True(t, ok)
	require.Equal(t, id, at.ID)
	n.now += 4_000_000
	first := n.runDueChange(staging, id)
	require.NoError(t, first.Err, "the earlier rejection is not replayed")
	require.Equal(t, fsm.ChangeCompleted, n.changeRequest(staging, id).Status)
	again := n.runDueChange(staging, id)
	require.Error(t, again.Err, "there is nothing due any more")
	require.Equal(t, 1, n.envAt(staging).Snapshot().Len())
	_, ok = n.envAt(staging).NextChange()
	require.False(t, ok)

	failed := n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeFailed)
	require.Equal(t, fsm.ChangeFailed, n.changeRequest(staging, failed).Status)
	require.Contains(t, n.changeRequest(staging, failed).Cause, "PROM_STALE")
}

// Approvals are bound to a diff. When an approval and an edit race, the second one sees a changed request.
func TestTransitionChange_ApprovalRacesWithEdit(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: ptr(2)}})
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", ""))})
	id := n.openChangeAsUser("ann", staging, fsm.OpenChange{
		Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "a"}},
	})
	seen := n.changeRequest(staging, id).Hash
	approve := changeTransition(staging, id, fsm.ChangeActionApprove)
	approve.Hash = seen
	edit := fsm.EditChange{Scope: staging, ID: id, Commands: []fsm.Command{fsm.SetArchived{Scope: staging, Key: "a", Archived: true}}}
	n.mustApplyAsUser("bob", approve)
	n.mustApplyAsUser("ann", edit)
	e := n.requireProposalRejected(model.KindConflict, n.proposalFrom(userActor("cid"), approve))
	require.Contains(t, e.Detail, "the diff differs")
	require.Empty(t, n.changeRequest(staging, id).Approvals, "bob agreed to another diff")
	require.Equal(t, fsm.ChangePending, n.changeRequest(staging, id).Status)
	approve.Hash = n.changeRequest(staging, id).Hash
	n.mustApplyAsUser("bob", approve)
	require.Equal(t, fsm.ChangePending, n.changeRequest(staging, id).Status, "one of two")
	require.False(t, n.mustApplyAsUser("bob", approve).Changed, "no approver counts twice")
	n.mustApplyAsUser("cid", approve)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)
	stale := edit
	n.mustApplyAsUser("ann", stale)
	n.requireProposalRejected(model.KindState, n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
}

func ptr[T any](v T) *T { return &v }

// The author cannot approve, not even with a second token, and approvers must be in the policy's groups.
func TestTransitionChange_ApproverEligibility(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Approvers: &[]string{"release"}}})
	ann := n.createToken("annA", model.Grant{Role: model.RoleEditor, Owner: "ann"})
	annToo := n.createToken("annB", model.Grant{Role: model.RoleAdmin, Owner: "ann", Groups: []string{"release"}})
	bob := n.createToken("bob", model.Grant{Role: model.RoleApprover, Owner: "bob"})
	cid := n.createToken("cid", model.Grant{Role: model.RoleApprover, Owner: "cid", Groups: []string{"release"}})
	open := n.apply(n.proposalFrom(ann, promotionCommand(dev, staging, fsm.PromotionFull)))
	require.NoError(t, open.Err)
	change, ok := n.envAt(staging).Opened(open.Receipt.Revision)
	require.True(t, ok)
	id := change.ID
	require.NoError(t, n.apply(n.proposalFrom(ann, changeTransition(staging, id, fsm.ChangeActionValidate))).Err)
	approve := changeTransition(staging, id, fsm.ChangeActionApprove)
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(ann, approve)) // an editor cannot approve
	n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(annToo, approve))
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(bob, approve))
	require.NoError(t, n.apply(n.proposalFrom(cid, approve)).Err)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)

	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: cid.Token})
	e := n.requireProposalRejected(model.KindState, n.proposalFrom(ann, changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, "only 0 of those given are still valid")
}

// Editing a request makes the editor an author. Otherwise one user could write and approve it under another user's name.
// A later edit can keep parts of an earlier one, so it does not lift that, except under state version 4.
func TestEditChange_EditorCannotApprove(t *testing.T) {
	for _, version := range []int{4, fsm.StateVersion} {
		n := nodeAtOldestVersion(t)
		n.raiseStateVersion(version)
		n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", ""))})
		id := n.openChangeAsUser("ann", staging, fsm.OpenChange{
			Scope: staging, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "a"}},
		})
		n.mustApplyAsUser("bob", fsm.EditChange{
			Scope: staging, ID: id, Commands: []fsm.Command{fsm.SetArchived{Scope: staging, Key: "a", Archived: true}},
		})
		approve := changeTransition(staging, id, fsm.ChangeActionApprove)
		n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(userActor("bob"), approve))
		n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(userActor("ann"), approve))
		n.mustApplyAsUser("ann", fsm.EditChange{Scope: staging, ID: id, Commands: []fsm.Command{fsm.SetEnabled{Scope: staging, Key: "a"}}})
		approver := "bob"
		if version > 4 {
			n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(userActor("bob"), approve))
			approver = "third"
		}
		n.mustApplyAsUser(approver, approve)
		require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)
	}
}

// One user must not be able to promote their own edit through a colleague's promotion.
func TestPromotion_RevalidationNeedsSecondUser(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.putFlags(flagServingOn("a", `,"owner":"bob"`))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.putFlags(flagServingOn("b", "")) // again, with the same diff
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "b"})
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	later := changeTransition(staging, id, fsm.ChangeActionSchedule)
	later.At = n.now + 1000
	n.requireProposalRejected(model.KindSelfApproval, n.proposalFrom(userActor("bob"), later))
	n.requireProposalRejected(model.KindSelfApproval,
		n.proposalFrom(userActor("bob"), changeTransition(staging, id, fsm.ChangeActionApply)))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
	require.Equal(t, fsm.ChangeCompleted, n.changeRequest(staging, id).Status)
}

// A later write is not overwritten. The error names both revisions and both values.
func TestTransitionChange_ApplyConflictsWithLaterWrite(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", `,"owner":"one"`))})
	id := n.openChangeAsUser("ann", staging, fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{
		fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", `,"owner":"two"`))}}})
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	base := n.changeRequest(staging, id).Base
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("b", ""))}) // an unrelated write is no conflict
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", `,"owner":"three"`))})
	e := n.requireProposalRejected(model.KindConflict,
		n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, fmt.Sprintf("based on revision %d", base))
	require.Contains(t, e.Problems.Error(), `it was "one"`)
	require.Contains(t, e.Problems.Error(), `it is now "three"`)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)
}

// Large versions are evicted early. The error must not describe them as absent.
func TestTransitionChange_ConflictWithEvictedBaseVersion(t *testing.T) {
	long := func(key string) fsm.PutSegment {
		s := &evaluator.Segment{Key: key}
		for i := range 40_000 {
			s.Include = append(s.Include, fmt.Sprintf("%s-%030d", key, i))
		}
		return fsm.PutSegment{Scope: staging, Segment: s}
	}
	for name, c := range map[string]struct {
		before bool
		since  func(n *node)
		want   string
	}{
		"it was there": {true, func(*node) {}, "(no longer kept)"},
		"it was made":  {false, func(*node) {}, "(absent)"},
		"it was deleted since": {true, func(n *node) { n.mustApply(fsm.DeleteSegment{Scope: staging, Key: "s"}) },
			"(absent, or no longer kept)"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			if c.before {
				n.mustApply(long("s"))
			}
			id := n.openChangeAsUser("ann", staging, fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{
				fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "s", Name: "mine"}}}})
			n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
			edits := 1
			if c.before {
				edits = 4
			}
			for i := range edits {
				s := long("s")
				s.Segment.Name = fmt.Sprint(i)
				n.mustApply(s)
			}
			c.since(n)
			e := n.requireProposalRejected(model.KindConflict,
				n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
			require.Contains(t, e.Problems.Error(), `was `+c.want+` at`)
		})
	}
}

// A protected environment accepts edits only through change requests. Kills and aborts always work directly.
func TestProtection_EditsNeedChangeRequest(t *testing.T) {
	n := newNode(t)
	flag := fsm.PutFlag{Scope: production, Flag: decodeFlag(t, flagServingOn("a", ""))}
	commands := []fsm.Command{
		flag, fsm.Batch{Scope: production, Commands: []fsm.Command{flag}}, fsm.SetEnabled{Scope: production, Key: "a", Enabled: true},
		fsm.PutSegment{Scope: production, Segment: putSegmentCommand(t, segmentJSON("s")).(fsm.PutSegment).Segment},
		fsm.Stage{Scope: production, Change: "c", Commands: []fsm.Command{flag}},
	}
	for _, c := range commands {
		e := n.requireRejected(model.KindProtected, c)
		require.Contains(t, e.Detail, "--change TITLE")
	}
	id := n.openChangeAsUser("ann", production, fsm.OpenChange{Scope: production, Title: "new", Commands: []fsm.Command{flag}})
	n.mustApplyAsUser("bob", changeTransition(production, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("ann", changeTransition(production, id, fsm.ChangeActionApply))
	row := n.store.State().Audit(0, 1000)
	require.Equal(t, "bob", row[len(row)-1].Approvals)
	require.Equal(t, id, row[len(row)-2].Correlation)
	n.mustApply(fsm.Kill{Scope: production, Key: "a", Reason: "errors"})
	n.requireRejected(model.KindProtected, fsm.Unkill{Scope: production, Key: "a"})
	n.mustApply(fsm.Freeze{Scope: production, Reason: "incident"})
}

// An emergency change needs a reason, may only reduce exposure, and is reviewed by another user afterwards.
func TestEmergency_ReducesExposureAndOpensReview(t *testing.T) {
	n := newNode(t)
	split := `{"key":"theme","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
		"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`
	n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: ptr(false)}})
	n.mustApply(fsm.PutFlag{Scope: production, Flag: decodeFlag(t, fmt.Sprintf(split, 30_000, 70_000))})
	n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: ptr(true)}})
	operator := n.createToken("op", model.Grant{Role: model.RoleOperator, Owner: "olga"})
	editor := n.createToken("ed", model.Grant{Role: model.RoleEditor, Owner: "ed"})
	brk := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
	do := func(a model.Actor, comment string, c fsm.Command) *fsm.Proposal {
		p := n.proposalFrom(a, c)
		p.Comment = comment
		return p
	}
	put := func(on, off int) fsm.Command {
		return fsm.PutFlag{Scope: production, Flag: decodeFlag(t, fmt.Sprintf(split, on, off))}
	}
	n.requireProposalRejected(model.KindProtected, do(operator, "", put(0, 100_000)))
	n.requireProposalRejected(model.KindProtected, do(editor, "errors", put(0, 100_000)))
	n.requireProposalRejected(model.KindProtected, do(operator, "more!", put(50_000, 50_000)))
	n.requireProposalRejected(model.KindDenied, do(brk, "more!", put(50_000, 50_000)))
	require.NoError(t, n.apply(do(operator, "errors", put(0, 100_000))).Err)
	review := n.envAt(production).Changes()[0]
	require.Equal(t, fsm.ChangeReview, review.Kind)
	require.Equal(t, "errors", review.Notes)
	require.Contains(t, review.Title, "theme")
	n.requireProposalRejected(model.KindSelfApproval,
		n.proposalFrom(operator, changeTransition(production, review.ID, fsm.ChangeActionApprove)))
	n.mustApplyAsUser("bob", changeTransition(production, review.ID, fsm.ChangeActionApprove))
	require.NoError(t, n.apply(do(brk, "still errors", fsm.SetEnabled{Scope: production, Key: "theme"})).Err)
	require.NoError(t, n.apply(do(brk, "", fsm.Kill{Scope: production, Key: "theme", Reason: "still"})).Err)
	require.Len(t, n.envAt(production).Changes(), 3)
}

func TestKill_OfSeveralFlagsWithBreakGlassToken(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	brk := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
	kill := func(key, reason string) fsm.Command { return fsm.Kill{Scope: dev, Key: key, Reason: reason} }
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(brk, devBatch(kill("a", "outage"), editDescriptionCommand(t, "b", "text"))))
	n.requireProposalRejected(model.KindInvalid, n.proposalFrom(brk, devBatch(kill("a", ""), kill("b", ""))))
	require.NoError(t, n.apply(n.proposalFrom(brk, devBatch(kill("a", "outage"), kill("b", "outage")))).Err)
	require.Equal(t, []string{"off", "off"}, []string{n.evaluateForUser1("a").Variant, n.evaluateForUser1("b").Variant})
	require.Equal(t, "outage", n.devEnv().Changes()[0].Notes, "the kill is reviewed afterwards")
}

func TestPolicy_MaxStepAndTemporaryOwner(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: ptr(20_000), TemporaryOwner: ptr(true)}})
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagServingOn("a", `,"temporary":true,"expires":"2030-01-01"`)))
	require.Contains(t, e.Problems.Error(), "owner")
	n.putFlags(flagServingOn("a", `,"temporary":true,"expires":"2030-01-01","owner":"web"`), flagServingOff("b"))
	e = n.requireRejected(model.KindInvalid, putFlagCommand(t, flagServingOn("b", "")))
	require.Contains(t, e.Problems.Error(), "would rise by 100%")
	drawn := func(share string) fsm.Command {
		f := flagServingOff("b")
		return putFlagCommand(t, f[:len(f)-1]+`,"rules":[{"id":"some","if":[{"attribute":"targetingKey","operator":"share","values":["`+
			share+`"],"salt":"s"}],"then":{"variant":"on"}}]}`)
	}
	e = n.requireRejected(model.KindInvalid, drawn("30%"))
	require.Contains(t, e.Problems.Error(), "would rise by 30%")
	n.mustApply(drawn("15%"))
	e = n.requireRejected(model.KindInvalid, drawn("100%"))
	require.Contains(t, e.Problems.Error(), "would rise by 85%")
	n.mustApply(drawn("5-30%"))
	grouped := func(id, share, beside string) fsm.Command {
		f := flagServingOff("b")
		return putFlagCommand(t, f[:len(f)-1]+`,"rules":[{"id":"`+id+`","if":[{"operator":"any","clauses":[`+beside+
			`{"attribute":"targetingKey","operator":"share","values":["`+share+`"],"salt":"s"}]}],"then":{"variant":"on"}}]}`)
	}
	const anybody = `{"attribute":"targetingKey","operator":"exists"},`
	n.mustApply(grouped("some", "30%", ""))
	require.Contains(t, n.requireRejected(model.KindInvalid, grouped("some", "100%", "")).Problems.Error(), "would rise by 70%")
	require.Contains(t, n.requireRejected(model.KindInvalid, grouped("new", "1%", anybody)).Problems.Error(), "would rise by 100%")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	n.requireRejected(model.KindInvalid, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
}

// addSampleChanges uses every command of policies, changes and promotions.
func addSampleChanges(n *node) {
	t := n.t
	qa := model.Scope{Tenant: "acme", Environment: "qa"}
	ground := model.Scope{Tenant: "acme", Environment: "dev"}
	n.mustApply(fsm.SetPolicy{
		Scope: qa, Policy: model.Policy{AllowFrom: &[]string{"dev"}, RequiredApprovals: ptr(1), MaxStep: ptr(100_000)},
	})
	n.mustApply(fsm.OrderEnvironments{Tenant: "acme", Environments: []string{"dev", "qa", "staging", "production"}})
	n.mustApply(fsm.PutFlag{Scope: ground, Flag: decodeFlag(t, flagServingOn("a", ""))})
	n.mustApply(fsm.PutFlag{Scope: qa, Flag: decodeFlag(t, flagServingOn("old", ""))})
	id := n.openApproveAndApplyPromotion(promotionCommand(ground, qa, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(qa, id, fsm.ChangeActionRollback))
	n.openApproveAndApplyPromotion(promotionCommand(ground, qa, fsm.PromotionPattern, "a*"))
	edit := n.openChangeAsUser("ann", qa, fsm.OpenChange{
		Scope: qa, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: qa, Key: "a"}},
	})
	n.mustApplyAsUser("bob", changeTransition(qa, edit, fsm.ChangeActionReturn))
	n.mustApplyAsUser("ann", fsm.EditChange{Scope: qa, ID: edit, Commands: []fsm.Command{fsm.DeleteFlag{Scope: qa, Key: "a"}}})
	n.mustApplyAsUser("bob", changeTransition(qa, edit, fsm.ChangeActionApprove))
	later := changeTransition(qa, edit, fsm.ChangeActionSchedule)
	later.At = n.now + 86_400_000
	n.mustApplyAsUser("ann", later)
}
