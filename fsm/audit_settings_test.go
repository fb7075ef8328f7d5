package fsm_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func (n *node) newestAuditEvent() *model.Audit {
	head, _ := n.store.State().AuditHead()
	return &n.store.State().Audit(head-1, 1)[0]
}

func TestAuditSettings_ReasonListsTheChangedFields(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	production := model.Scope{Tenant: dev.Tenant, Environment: "production"}
	budget := model.Budget{Objective: 0.99, Address: "http://prometheus:9090/secret-path", Bad: "b[{{window}}]", Total: "t[{{window}}]"}
	stricter := budget
	stricter.Objective = 0.999
	for _, c := range []struct {
		command fsm.Command
		want    string
	}{
		{fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: new(true)}}, `protected: none → true`},
		{fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: new(false)}},
			`protected: true → false; rollouts: "approval" → "direct"`},
		{fsm.SetPolicy{Scope: production, Policy: model.Policy{MaxStep: new(25_000), Approvers: &[]string{"sre"}}},
			`approvers: none → ["sre"]; maxStep: "100%" → "25%"`},
		{fsm.SetPolicy{Scope: production, Reset: true},
			`protected: false → true; rollouts: "direct" → "approval"; maxStep: "25%" → "100%"; approvers: ["sre"] → none`},
		{fsm.OrderEnvironments{Tenant: dev.Tenant, Environments: []string{"staging", "dev", "production"}},
			`order: ["dev","staging","production"] → ["staging","dev","production"]`},
		{fsm.PutBudget{Scope: dev, Budget: &budget},
			`objective: none → 0.99; address: changed; bad: none → "b[{{window}}]"; total: none → "t[{{window}}]"`},
		{fsm.PutBudget{Scope: dev, Budget: &stricter}, `objective: 0.99 → 0.999`},
		{createSlackTargetCommand(dev.Tenant, "chat"), `format: none → "slack"; url: changed`},
		{fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", Secret: &fsm.Encrypted{KeyID: "old", Data: "x"}}, `secret: changed`},
		{fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "a", Reason: "legal review"}, `flag: none → "a" (legal review)`},
		{fsm.Unfreeze{Scope: dev, Of: model.OfFlag, Flag: "a"}, `flag: "a" → none`},
	} {
		n.mustApply(c.command)
		require.Equal(t, c.want, n.newestAuditEvent().Reason)
		require.Equal(t, c.want, n.store.State().ReasonWithChanges(n.newestAuditEvent()))
	}
}

// A field that the policy gains must be audited too.
func TestAuditSettings_CoverEveryFieldOfThePolicy(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	policy := model.Policy{
		RequiredApprovals: new(2), Approvers: &[]string{"sre"}, AllowFrom: &[]string{"staging"}, Protected: new(true), MaxStep: new(1000),
		TemporaryOwner: new(true), Rollouts: new(model.RolloutsApproval), GuardTemplate: new("t"),
		ApproverScopes: &map[string]model.Selector{"sre": {"owner:sre"}}, TeamApproval: new(true), EditorsMayKill: new(true),
	}
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: policy})
	for field := range reflect.TypeOf(policy).Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name != "guard" { // it needs a template, and shares its lines with guardTemplate
			require.Contains(t, n.newestAuditEvent().Reason, name+": ")
		}
	}
}

func TestAuditSettings_OlderVersionHashesOnlyTheComment(t *testing.T) {
	n := nodeOfVersion(t, stateversion.AuditedSettings-1)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{EditorsMayKill: new(true)}})
	require.Empty(t, n.newestAuditEvent().Reason)
	require.Equal(t, "editorsMayKill: false → true", n.store.State().ReasonWithChanges(n.newestAuditEvent()), "for its notification")
}

func TestAuditSettings_ReplacedFreezeHasItsEarlierEnd(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "release", For: model.Duration(3_600_000)})
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	require.Regexp(t, `^until: "\d{4}-[^"]+" → none \(incident\)$`, n.newestAuditEvent().Reason)
}

func TestAuditSettings_HideTheValuesThatARouteMatches(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{
		Key: "shop", Flag: "a", User: "X-User", Targets: []model.RouteTarget{{Variant: "on", Target: "v2"}, {Variant: "off", Target: "v1"}},
		Matches: []model.RouteMatch{{On: "X-Canary", Value: "s3cret", Variant: "on"}},
	}})
	require.Contains(t, n.newestAuditEvent().Reason, "matches: changed")
	require.NotContains(t, n.newestAuditEvent().Reason, "s3cret")
}
