package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// nodeRequiringOneApproval returns a node at the newest state version whose environment dev requires one approval.
func nodeRequiringOneApproval(t *testing.T) *node {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	return n
}

// openAndApprove opens a request in dev as ann, and lets bob approve it. startAt may be 0.
func (n *node) openAndApprove(startAt int64, commands ...fsm.Command) string {
	n.t.Helper()
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", StartAt: startAt, Commands: commands})
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	return id
}

// The request changes the flag f, which needs base, and the segment s. The flag user needs f.
func TestOutdatedChange_OnlyRelatedEditsResetApprovals(t *testing.T) {
	landing := &model.Schedule{Flag: "base", Action: model.ActionDisable, Permanent: true, Start: model.Instant(startMillis + 60_000)}
	described := `{"description":"new",` + flagWithPrerequisites("user", "f")[1:]
	for name, c := range map[string]struct {
		meanwhile []fsm.Command
		cause     string
	}{
		"unrelated flag":             {[]fsm.Command{fsm.SetEnabled{Scope: dev, Key: "other"}}, ""},
		"description of a dependent": {[]fsm.Command{putFlagCommand(t, described)}, ""},
		"disable of a dependent":     {[]fsm.Command{fsm.SetEnabled{Scope: dev, Key: "user"}}, ""},
		"kill of a dependency":       {[]fsm.Command{fsm.Kill{Scope: dev, Key: "base"}}, ""},
		"schedule of a dependency":   {[]fsm.Command{fsm.PutSchedule{Scope: dev, Schedule: landing}}, ""},
		"dependency":                 {[]fsm.Command{fsm.SetEnabled{Scope: dev, Key: "base"}}, "flag/base"},
		"indirect dependency":        {[]fsm.Command{fsm.EditMembers{Scope: dev, Key: "deep", Add: []string{"x"}}}, "segment/deep"},
		"new dependent":              {[]fsm.Command{putFlagCommand(t, flagWithPrerequisites("other", "user"))}, "flag/other"},
		"removed dependent":          {[]fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "user"}}, "flag/user"},
		"owner of a dependent":       {[]fsm.Command{putFlagCommand(t, ownedBy("search", flagWithPrerequisites("user", "f")))}, "flag/user"},
		"new ring":                   {[]fsm.Command{ringRolloutCommand(t, dev, "other", "s")}, "flag/other"},
		"enable of a dependent": {
			[]fsm.Command{fsm.SetEnabled{Scope: dev, Key: "user"}, fsm.SetEnabled{Scope: dev, Key: "user", Enabled: true}}, "flag/user",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(devBatch(putSegmentCommand(t, segmentJSON("s")), putSegmentCommand(t, segmentJSON("deep"))))
			n.putFlags(flagServingOffToSegments("base", "deep"), flagServingOff("f"), flagWithPrerequisites("user", "f"),
				flagServingOff("other"))
			startAt := n.now + 3_600_000
			id := n.openAndApprove(0, putSegmentCommand(t, `{"key":"s","include":["new"]}`),
				putFlagCommand(t, `{"prerequisites":[{"flag":"base","variants":["on"]}],`+flagServingOffToSegments("f", "s")[1:]))
			n.mustApply(scheduleChangeInMillisCommand(n, dev, id, startAt-n.now))
			approval := changeTransition(dev, id, fsm.ChangeActionApprove)
			approval.Hash = n.changeRequest(dev, id).Hash
			n.reloadFromSnapshot()
			for _, write := range c.meanwhile {
				n.mustApply(write)
			}
			for _, x := range n.devEnv().Scheduled() {
				n.now = startMillis + 60_000
				advance := fsm.AdvanceSchedule{Scope: dev, Flag: x.Flag, ID: x.Schedule.ID}
				require.NoError(t,
					n.apply(&fsm.Proposal{RequestID: "run", Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(advance)}).Err)
				require.Equal(t, n.store.State().Index(), n.devEnv().DeclaredRevision())
			}
			requireSameStateAfterReload(t, n)
			events := n.changeRequest(dev, id).Events
			if change := n.changeRequest(dev, id); c.cause == "" {
				require.Equal(t, fsm.ChangeScheduled, change.Status)
			} else {
				require.Equal(t, fsm.ChangePending, change.Status)
				require.Empty(t, change.Approvals)
				require.Contains(t, events[len(events)-1].Comment, c.cause)
				require.Contains(t, n.requireProposalRejected(model.KindConflict, n.proposalFrom(userActor("bob"), approval)).Detail,
					c.cause)
				n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			}
			n.runDueChangeAt(startAt, id, fsm.ChangeApplied)
		})
	}
}

// runDueChangeAt advances to a time, runs a due request of dev, and asserts its status.
func (n *node) runDueChangeAt(at int64, id string, want fsm.ChangeStatus) {
	n.t.Helper()
	n.now = at
	require.NoError(n.t, n.runDueChange(dev, id).Err)
	require.Equal(n.t, want, n.changeRequest(dev, id).Status, n.changeRequest(dev, id).Cause)
}

func TestOutdatedChange_StaysScheduledIfItNeedsNoApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("base", ""))
	startAt := n.now + 60_000
	id := n.openAndApprove(startAt, putFlagCommand(t, flagWithPrerequisites("f", "base")))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "base"})
	n.runDueChangeAt(startAt, id, fsm.ChangeApplied)
}

func TestOutdatedChange_PreviewLeavesTheRequestApproved(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("pilot")))
	n.putFlags(flagServingOff("f"))
	pilot := n.openAndApprove(0, putFlagCommand(t, flagServingOffToSegments("f", "pilot")))
	wider := n.openAndApprove(0, fsm.EditMembers{Key: "pilot", Add: []string{"x"}})
	_, err := n.store.State().AfterChange(n.devEnv(), wider)
	require.NoError(t, err)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, pilot).Status)
}

func TestEditMembersRequest_CommutesWithOtherKeys(t *testing.T) {
	for name, c := range map[string]struct {
		keys      int
		meanwhile string // a segment; empty for edits of other keys
		conflicts bool
	}{
		"short list":      {keys: 1},
		"stored as delta": {keys: 2000},
		"whole segment":   {keys: 1, meanwhile: `{"key":"beta","include":["other"]}`},
		"same key":        {keys: 1, meanwhile: `{"key":"beta","include":["user-1"]}`, conflicts: true},
		"exclusion":       {keys: 1, meanwhile: `{"key":"beta","include":["k0"],"exclude":["user-1"]}`, conflicts: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			segment := &evaluator.Segment{Key: "beta"}
			for i := range c.keys {
				segment.Include = append(segment.Include, fmt.Sprint("k", i))
			}
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
			n.putFlags(flagServingOffToSegments("f", "beta"))
			id := n.openAndApprove(0, fsm.EditMembers{Key: "beta", Add: []string{"user-1"}})
			if c.meanwhile != "" {
				n.mustApply(putSegmentCommand(t, c.meanwhile))
			}
			for i := range 25 { // more than the history keeps
				n.mustApply(fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{fmt.Sprint("new", i)}})
			}
			requireSameStateAfterReload(t, n)
			if c.conflicts {
				n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply))
				return
			}
			require.Equal(t, "on", n.evaluateForUser1("f").Variant)
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
			require.Equal(t, "off", n.evaluateForUser1("f").Variant)
		})
	}
}

// The request adds a key to the segment s, which depends on the flag base. The segment outer uses s.
func TestEditMembersRequest_LosesApprovalsAfterOtherEdits(t *testing.T) {
	for name, write := range map[string]fsm.Command{
		"prerequisite is edited": fsm.SetEnabled{Scope: dev, Key: "base"},
		"dependent is created":   putSegmentCommand(t, segmentJSON("new", "s")),
		"dependent is deleted":   fsm.DeleteSegment{Scope: dev, Key: "outer"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.putFlags(flagServingOn("base", ""))
			n.mustApply(devBatch(segmentDependingOn(t, "base"), putSegmentCommand(t, segmentJSON("outer", "s"))))
			id := n.openAndApprove(0, fsm.EditMembers{Key: "s", Add: []string{"x"}})
			n.mustApply(write)
			require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
		})
	}
}

func TestEditMembersRequest_ConflictsWithWholeSegmentAbove1MiB(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	id := n.openAndApprove(0, fsm.EditMembers{Key: "s", Add: []string{"x"}})
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: segmentOfKilobytes("s", 1050)})
	require.Contains(t, n.blockerTexts(dev, id, userActor("ann")), `segment "s" was changed`)
}

func TestOutdatedChange_AnnouncesResetOnlyIfSomethingIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		required, approvals int // when the request is opened
		reset               bool
	}{
		"one of two approvals":          {2, 1, true},
		"approved under a laxer policy": {0, 0, true},
		"pending without any approval":  {2, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: &c.required}})
			id := n.openChangeAsUser("ann", dev, changeRequestCommand(putFlagCommand(t, flagWithPrerequisites("f", "a"))))
			for range c.approvals {
				n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			}
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
			change := n.changeRequest(dev, id)
			require.Equal(t, fsm.ChangePending, change.Status)
			require.Equal(t, c.reset, change.Events[len(change.Events)-1].Action == "reset-approvals")
		})
	}
}
