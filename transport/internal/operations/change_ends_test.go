package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// scheduleApproved returns a request of the admin in dev that an approver has approved for a start in some hours.
func (f *fixture) scheduleApproved(hours int, commands ...fsm.Command) string {
	id := f.openChangeOf(dev, commands...)
	f.moveChange(f.caller("lead", model.RoleApprover), id, fsm.ChangeActionApprove)
	f.scheduleChangeAt(id, hoursAhead(hours))
	return id
}

func TestProtectedEnd_OnlyAnApproverMayCancelRescheduleOrEditIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command   fsm.Command
		protected bool
	}{
		"disable":               {fsm.SetEnabled{Key: "on"}, true},
		"disable before launch": {fsm.SetEnabled{Key: "disabled"}, true},
		"kill":                  {fsm.Kill{Key: "on"}, true},
		"off and a new name":    {fsm.PutFlag{Flag: withName(flagServing(t, "on", "off"))}, true},
		"removal from segment":  {fsm.EditMembers{Key: "trial", Remove: []string{"globex"}}, true},
		"deletion":              {fsm.DeleteFlag{Key: "on"}, true},
		"launch":                {fsm.PutFlag{Flag: flagServing(t, "off", "on")}, false},
		"enable":                {fsm.SetEnabled{Key: "disabled", Enabled: true}, false},
		"new flag":              {fsm.PutFlag{Flag: flagServing(t, "new", "on")}, false},
		"addition to segment":   {fsm.EditMembers{Key: "trial", Add: []string{"acme"}}, false},
		"new name":              {fsm.PutFlag{Flag: withName(flagServing(t, "on", "on"))}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("trial", "globex")})
			f.putFlags(dev, flagServing(t, "on", "on"), flagServing(t, "off", "off"), flagServing(t, "disabled", "on"),
				flagForSegment(t, "pilot", "trial"))
			f.apply(fsm.SetEnabled{Scope: dev, Key: "disabled"})
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			id, editor := f.scheduleApproved(2, c.command), f.caller("eve", model.RoleEditor)
			dryRun := &hoistv1.WriteOptions{DryRun: true}
			move := func(action fsm.ChangeAction, at int64) error {
				_, err := f.Changes.Transition(t.Context(), f.request(editor, dryRun), operations.FindChange,
					fsm.TransitionChange{ID: id, Action: action, At: at})
				return err
			}
			_, editErr := f.Items.SetEnabled(t.Context(), f.request(editor, &hoistv1.WriteOptions{ChangeId: id, DryRun: true}),
				flagRef(dev, "pilot"), new(false))
			for _, err := range []error{
				move(fsm.ChangeActionCancel, 0), move(fsm.ChangeActionSchedule, hoursAhead(1).UnixMilli()),
				move(fsm.ChangeActionSchedule, hoursAhead(900).UnixMilli()), editErr,
			} {
				if c.protected {
					requireRejected(t, err, model.KindDenied, "only an approver may")
				} else {
					require.NoError(t, err)
				}
			}
			require.NoError(t, move(fsm.ChangeActionSchedule, hoursAhead(2).UnixMilli()), "a repetition changes nothing")
			f.scheduleChangeAt(id, hoursAhead(3)) // by an admin
			f.moveChange(f.caller("other-lead", model.RoleApprover), id, fsm.ChangeActionCancel)
		})
	}
}

func TestProtectedEnd_NotInUnprotectedEnvironmentOrForApproverOfAnotherGroup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "sale", "on"))
	f.moveChange(f.caller("eve", model.RoleEditor), f.scheduleApproved(1, fsm.SetEnabled{Key: "sale"}), fsm.ChangeActionCancel)

	id := f.scheduleApproved(1, fsm.SetEnabled{Key: "sale"})
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), Approvers: &[]string{"release"}}})
	_, err := f.Changes.Transition(t.Context(), f.request(f.caller("bob", model.RoleApprover)), operations.FindChange,
		fsm.TransitionChange{ID: id, Action: fsm.ChangeActionCancel})
	requireRejected(t, err, model.KindDenied, "only an approver may")
}

func TestProtectedEnd_EditorCannotBlockItWithARollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "sale"), booleanFlag(t, "disabled-later"), booleanFlag(t, "other"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), Rollouts: new(model.RolloutsDirect)}})
	f.scheduleApproved(2, fsm.SetEnabled{Key: "disabled-later"})
	const analysis = `{background: {metrics: [{name: errors, scope: global, interval: 10s, failureCondition: "result > 0.05",
		web: {url: "http://metrics.example/errors", jsonPath: "$.rate"}}]}}`
	editor := f.caller("eve", model.RoleEditor)
	start := func(caller auth.Caller, flag string, options *writeOptions) error {
		plan := strings.NewReplacer(`"on"`, `"off"`, "none", analysis).Replace(canaryDocument(flag))
		_, err := f.Rollouts.Start(t.Context(), f.request(caller, options), &hoistv1.StartRolloutRequest{Plan: plan})
		return err
	}
	var end string
	f.node.readIndex = func() error { // this server has not applied the approval yet
		f.node.readIndex = nil
		end = f.scheduleApproved(2, fsm.PutFlag{Flag: flagServing(t, "sale", "off")})
		return nil
	}
	err := start(editor, "sale", nil)
	requireRejected(t, err, model.KindDenied, "would block change request "+end)
	require.Empty(t, f.viewChange(end, nil).Blockers())
	require.NoError(t, start(editor, "disabled-later", nil))
	require.NoError(t, start(editor, "other", nil))
	require.NoError(t, start(editor, "sale", &writeOptions{ChangeTitle: "for an approver"}))
	require.NoError(t, start(f.caller("bob", model.RoleApprover), "sale", nil))
}

func TestProtectedEnd_AuthorMayCancelItOnlyAsApprover(t *testing.T) {
	t.Parallel()
	for _, role := range []model.Role{model.RoleApprover, model.RoleEditor} {
		t.Run(string(role), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, booleanFlag(t, "sale"))
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			author := f.caller("author", role)
			id := f.accepted(f.Items.PutFlag(t.Context(), f.request(author, startingIn("end", 1)), dev, flagServing(t, "sale", "off"))).
				GetChangeId()
			f.moveChange(f.admin, id, fsm.ChangeActionApprove)
			_, err := f.Changes.Transition(t.Context(), f.request(author), operations.FindChange,
				fsm.TransitionChange{ID: id, Action: fsm.ChangeActionCancel})
			if role == model.RoleApprover {
				require.NoError(t, err)
			} else {
				requireRejected(t, err, model.KindDenied, "only an approver may")
			}
		})
	}
}

func TestProtectedEnd_DoesNotPreventEmergencyChange(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "sale"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	f.scheduleApproved(2, fsm.PutFlag{Flag: flagServing(t, "sale", "off")})
	onCall := f.callerWithGrant(model.Grant{Kind: model.TokenBreakGlass, Owner: "on-call"})
	f.accepted(f.Items.SetEnabled(t.Context(), f.request(onCall, &writeOptions{Comment: "incident"}), flagRef(dev, "sale"), new(false)))
	require.False(t, f.storedFlag(dev, "sale").Enabled)
}
