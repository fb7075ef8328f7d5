package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func triggerGrant(action model.TriggerAction, flags ...string) model.Grant {
	return model.Grant{
		Tenant: dev.Tenant, Kind: model.TokenTrigger, Owner: "alerts",
		Environments: []string{dev.Environment}, Action: action, Flags: flags,
	}
}

// createTrigger creates a trigger in dev and returns its actor.
func (n *node) createTrigger(name string, action model.TriggerAction, flags ...string) model.Actor {
	n.t.Helper()
	return n.createToken(name, triggerGrant(action, flags...))
}

func alertStartingAt(fingerprint string, startsAt int64) model.Alert {
	return model.Alert{AlertID: model.AlertID{Fingerprint: fingerprint, StartsAt: startsAt}, Name: "Errors"}
}

// fireTrigger sends alerts to a trigger and reports whether the state changed.
func (n *node) fireTrigger(trigger model.Actor, alerts ...model.Alert) bool {
	n.t.Helper()
	out := n.apply(n.proposalFrom(trigger, fsm.FireTrigger{Scope: dev, Alerts: alerts}))
	require.NoError(n.t, out.Err)
	return out.Receipt.Changed
}

// unkillFlag reports whether the flag was killed, and ends the kill.
func (n *node) unkillFlag(key string) bool {
	n.t.Helper()
	return n.mustApply(fsm.Unkill{Scope: dev, Key: key}).Changed
}

func TestFireTrigger_ActsOncePerAlert(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""), flagServingOn("other", ""))
	trigger := n.createTrigger("t", model.TriggerKill, "a", "b")
	tokens := n.store.State().TokensRevision()
	seq, _ := n.store.State().AuditHead()
	require.True(t, n.fireTrigger(trigger, alertStartingAt("x", 1)))
	events := n.store.State().Audit(seq, 10)
	require.Len(t, events, 3)
	for _, e := range events {
		require.Equal(t, `alert "Errors"`, e.Reason, e.Verb)
		require.Equal(t, model.ActorTrigger, e.Actor.Kind)
	}
	require.True(t, n.fireTrigger(trigger, alertStartingAt("y", 1)), "an alert that finds the flags killed is remembered")
	require.Equal(t, []bool{true, true, false}, []bool{n.unkillFlag("a"), n.unkillFlag("b"), n.unkillFlag("other")})

	saved := n.saveSnapshot()
	n.store = fsm.NewStore()
	require.NoError(t, n.store.Load(bytes.NewReader(saved)))
	require.False(t, n.fireTrigger(trigger, alertStartingAt("x", 1), alertStartingAt("y", 1)))
	require.False(t, n.unkillFlag("a"))
	cases := map[string][]model.Alert{
		"a new start": {
			alertStartingAt("x", 2),
		},
		"a new member": {alertStartingAt("x", 1), alertStartingAt("z", 1)},
		"no ID":        {{}},
		"no ID again":  {{}},
	}
	for name, alerts := range cases {
		n.fireTrigger(trigger, alerts...)
		require.True(t, n.unkillFlag("a"), name)
	}
	require.Equal(t, tokens, n.store.State().TokensRevision(), "edges are not sent their tokens again")
	n.fireTrigger(n.createTrigger("u", model.TriggerKill, "a"), alertStartingAt("x", 1))
	require.True(t, n.unkillFlag("a"), "each trigger has its own history")
}

func TestFireTrigger_EvictionNeverRefires(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	trigger := n.createTrigger("t", model.TriggerKill, "a")
	storm := func(from int64) (alerts []model.Alert) {
		for i := range int64(model.MaxAlerts + 1) {
			a := alertStartingAt(fmt.Sprintf("%016x", i), from+i)
			a.Name = strings.Repeat("n", model.MaxAlertName)
			alerts = append(alerts, a)
		}
		return alerts
	}
	require.NoError(t, n.store.State().Admit(n.proposalFrom(trigger, fsm.FireTrigger{Scope: dev, Alerts: storm(startMillis)})),
		"the largest command fits in an entry")
	n.fireTrigger(trigger, alertStartingAt("old", startMillis-5000))
	n.fireTrigger(trigger, storm(startMillis-2000)...)
	n.fireTrigger(trigger, storm(2*startMillis)...) // from a sender with a wrong clock
	token, _ := n.store.State().Token(trigger.Token)
	require.Len(t, token.Received.Alerts, model.MaxAlerts)
	require.True(t, n.unkillFlag("a"))
	require.False(t, n.fireTrigger(trigger, alertStartingAt("old", startMillis-5000)))
	require.False(t, n.fireTrigger(trigger, storm(startMillis-2000)...))
	require.True(t, n.fireTrigger(trigger, alertStartingAt("new", n.now)))
	require.True(t, n.unkillFlag("a"))
	require.False(t, n.fireTrigger(trigger, alertStartingAt("new", n.now-2)))
}

func TestFireTrigger_PausesAndAbortsOnlyItsRollouts(t *testing.T) {
	phaseByAction := map[model.TriggerAction]model.Phase{
		model.TriggerPause: model.PhasePaused, model.TriggerAbort: model.PhaseAborted,
	}
	for action, phase := range phaseByAction {
		n := newNode(t)
		n.putFlags(flagServingOff("f"), flagServingOff("g"))
		trigger := n.createTrigger("t", action, "f")
		require.False(t, n.fireTrigger(trigger, model.Alert{}), "there is no rollout")
		const ladder = `[{"setWeight":10},{"hold":"1h"}]`
		other := planForFlagF(t, ladder)
		other.Name, other.Flag = "other", "g"
		id, otherID := n.startRollout(planForFlagF(t, ladder)), n.startRollout(other)
		before := n.rollout(otherID)
		n.fireTrigger(trigger, alertStartingAt("x", 1))
		require.Equal(t, phase, n.rollout(id).Phase)
		require.Same(t, before, n.rollout(otherID))
		require.False(t, n.unkillFlag("f"))
		n.fireTrigger(trigger, alertStartingAt("y", 1))
		n.transitionRollout(id, map[model.TriggerAction]model.RolloutAction{
			model.TriggerPause: model.RolloutActionResume, model.TriggerAbort: model.RolloutActionRetry,
		}[action])
		n.fireTrigger(trigger, alertStartingAt("x", 1), alertStartingAt("y", 1))
		require.NotEqual(t, phase, n.rollout(id).Phase)
	}
}

func TestFireTrigger_SkipsDeletedFlags(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	trigger := n.createTrigger("t", model.TriggerKill, "a", "b")
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	n.fireTrigger(trigger, alertStartingAt("x", 1))
	require.True(t, n.unkillFlag("b"))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "b"})
	n.requireProposalRejected(model.KindNotFound,
		n.proposalFrom(trigger, fsm.FireTrigger{Scope: dev, Alerts: []model.Alert{alertStartingAt("y", 1)}}))
}

func TestTriggerToken_HasOnePermission(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	trigger := n.createTrigger("t", model.TriggerKill, "a")
	var allowed []string
	for _, verb := range fsm.Verbs() {
		p, _ := fsm.PermissionOf(verb)
		if p.Reach != model.ReachOpen && fsm.Can(n.store.State(), trigger, verb, dev.Target(model.ObjectToken, trigger.Token)) == nil {
			allowed = append(allowed, verb)
		}
	}
	require.Equal(t, []string{"trigger.fire"}, allowed)
	fire := fsm.FireTrigger{Scope: dev, Alerts: []model.Alert{{}}}
	n.requireRejected(model.KindDenied, fire) // without a token
	n.requireProposalRejected(model.KindDenied,
		n.proposalFrom(trigger, fsm.FireTrigger{Scope: model.Scope{Tenant: dev.Tenant, Environment: "staging"}, Alerts: fire.Alerts}))
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: trigger.Token})
	n.requireProposalRejected(model.KindUnknownToken, n.proposalFrom(trigger, fire))
}

func TestCreateToken_ValidatesTrigger(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), `{"key":"limit","kind":"config","type":"string","value":"x"}`)
	create := func(g model.Grant) fsm.Command {
		return fsm.CreateToken{ID: tokenID("t"), Digest: tokenDigest("t"), Grant: g}
	}
	everywhere, server := triggerGrant(model.TriggerKill, "a"), triggerGrant(model.TriggerKill, "a")
	everywhere.Environments, server.Kind = nil, model.TokenServer
	grantByError := map[string]model.Grant{
		"expected kill, pause or abort": triggerGrant("unkill", "a"), "1 to 100 flags": triggerGrant(model.TriggerKill),
		"named twice": triggerGrant(model.TriggerKill, "a", "a"), "invalid key": triggerGrant(model.TriggerKill,
			"*"), "is a config": triggerGrant(model.TriggerKill, "limit"),
		"exactly one environment": everywhere, "only a trigger token": server,
	}
	for want, g := range grantByError {
		require.ErrorContains(t, n.requireRejected(model.KindInvalid, create(g)), want)
	}
	n.requireRejected(model.KindNotFound, create(triggerGrant(model.TriggerPause, "a", "typo")))
	n.mustApply(create(triggerGrant(model.TriggerAbort, "limit")))
}

func TestFireTrigger_LimitsNumberOfAlerts(t *testing.T) {
	for count, valid := range map[int]bool{0: false, 1: true, 501: true, 502: false} {
		err := fsm.Check(fsm.FireTrigger{Scope: dev, Alerts: make([]model.Alert, count)})
		require.Equal(t, valid, err == nil, "%d alerts: %v", count, err)
	}
}

func TestFireTrigger_NeedsTriggerTokenEvenForSystem(t *testing.T) {
	n := newNode(t)
	actor := model.Actor{Kind: model.ActorSystem, Token: n.createToken("admin", model.Grant{Role: model.RoleAdmin}).Token}
	require.Contains(t, n.requireDenied(actor, fsm.FireTrigger{Scope: dev, Alerts: []model.Alert{{}}}), "needs a trigger token")
}

func TestFireTrigger_ReportsFlagsThatLeftItsScope(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOn("a", "")))
	n.mustApplyAs(n.createScopedToken("admin", model.RoleAdmin, "owner:payments"),
		fsm.CreateToken{ID: tokenID("t"), Digest: tokenDigest("t"), Grant: triggerGrant(model.TriggerKill, "a")})
	token, _ := n.store.State().Token(tokenID("t"))
	trigger := token.Actor("", "")
	n.putFlags(ownedBy("search", flagServingOn("a", "")))
	e := n.requireProposalRejected(model.KindNotFound, n.proposalFrom(trigger, fsm.FireTrigger{Scope: dev, Alerts: []model.Alert{{}}}))
	require.Contains(t, e.Detail, "have left its scope (owner:payments)")
}

func TestFireTrigger_AuditsAlertsThatChangeSomething(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	trigger := n.createTrigger("t", model.TriggerKill, "a")
	reasons := func(alert model.Alert) (list []string) {
		seq, _ := n.store.State().AuditHead()
		n.fireTrigger(trigger, alert)
		for _, e := range n.store.State().Audit(seq, 10) {
			if e.Verb == "trigger.fire" {
				list = append(list, e.Reason)
			}
		}
		return list
	}
	require.Equal(t, []string{"alert without a name"}, reasons(model.Alert{}), "it kills the flag")
	require.Empty(t, reasons(model.Alert{}), "the flag is killed, and the alert has no ID to remember")
	require.Equal(t, []string{`alert "Errors"`}, reasons(alertStartingAt("x", 1)), "it is remembered")
}
