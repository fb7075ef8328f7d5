package transport_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// scopeDecision is how a scope limits a procedure.
type scopeDecision struct {
	unlimited string // a scope does not limit the procedure: it reads, or concerns only the caller
	limited   string // the state machine checks the items or tokens that it writes
	filtered  string // server or client tokens may call it, so the handler must apply their scope
	denied    string // it needs a token without a scope
}

// scopeDecisions lists the methods of each service.
var scopeDecisions = map[string]scopeDecision{
	"Audit":       {unlimited: "List Export Verify"},
	"Backup":      {denied: "Backup Restore"},
	"Change":      {unlimited: "Get List", limited: "Move"},
	"Cluster":     {denied: "Status Members Join Remove Transfer Snapshot Finalize Keyring"},
	"Delivery":    {unlimited: "ListClients Wait"},
	"Environment": {unlimited: "List", denied: "Create Delete SetPolicy Order"},
	"Evaluation":  {unlimited: "Preview", filtered: "Evaluate EvaluateAll Watch Explain"},
	"Event":       {filtered: "Record"},
	"Experiment":  {unlimited: "Get List Watch ListMetrics Plan", limited: "Put Move Delete PutMetric DeleteMetric"},
	"Flag": {
		unlimited: "List Get History Stale Merge", limited: "Put SetEnabled SetArchived EditTags SetOwner Kill Unkill Delete Restore",
	},
	"Guard":        {unlimited: "Get List", limited: "Cancel Measure Accept"},
	"Inbox":        {unlimited: "Get"},
	"History":      {unlimited: "EvaluateAt Changes DiffRevert", limited: "Revert"},
	"Manifest":     {unlimited: "Diff Export Merge", limited: "Apply"},
	"Member":       {unlimited: "List", denied: "Offboard"},
	"Notification": {denied: "Create Update Get List Delete Test Reencrypt Health"},
	"Promotion":    {unlimited: "Get List Compare Drift", limited: "Create Move"},
	"Rollout": {
		unlimited: "Get History GetBudget List Watch ListMetricSources", limited: "Start Move Freeze Unfreeze", denied: "SetBudget KillAll",
	},
	"Route":    {unlimited: "Get List", limited: "Put Delete", denied: "Report"},
	"Schedule": {unlimited: "List Get", limited: "Create Pause Resume Delete"},
	"Segment":  {unlimited: "List Get History Merge", limited: "Put EditMembers Delete Restore"},
	"Session":  {unlimited: "Open List Close"},
	"Sync":     {filtered: "Follow ReportUse"},
	"Template": {unlimited: "Get List", limited: "Put Delete"},
	"Tenant":   {unlimited: "List", denied: "Create Delete"},
	"Token":    {unlimited: "Get List Self", limited: "Create Revoke", denied: "Follow Fire Bootstrap"},
	"Usage":    {unlimited: "Get List"},
}

// The matrix tests of permissions_test.go check that the server responds to a scoped admin as Token.Allows decides.
func TestPermissions_EveryProcedureHasAScopeDecision(t *testing.T) {
	n := apitest.NewNode(t)
	_, server := apitest.StartServer(t, n, apitest.WithAuth)
	scope := model.Selector{"owner:payments"}
	allows := func(g model.Grant, verb string) bool {
		g.Tenant, g.Scope = "default", scope
		return (&fsm.Token{Grant: g}).Allows(verb, model.Target{Tenant: "default", Environment: "dev"}) == nil
	}
	for procedure, method := range mountedProcedures(server) {
		d, verb := scopeDecisions[strings.TrimSuffix(string(method.Parent().Name()), "Service")], server.Verbs()[procedure]
		in := func(list string) bool { return slices.Contains(strings.Fields(list), string(method.Name())) }
		require.True(t, in(d.unlimited) || in(d.limited) || in(d.filtered) || in(d.denied),
			"decide in scopeDecisions how a scope limits %s", procedure)
		sdk := verb != fsm.VerbReadSelf && (allows(apitest.ServerGrant(), verb) || allows(apitest.ClientGrant(), verb))
		require.Equal(t, sdk, in(d.filtered), "%s: exactly the procedures of SDK keys are filtered", procedure)
		if !sdk {
			require.Equal(t, in(d.denied), !allows(model.Grant{Kind: model.TokenAdmin, Role: model.RoleAdmin}, verb), procedure)
		}
		require.False(t, in(d.unlimited) && !fsm.Reads(verb) && !strings.HasPrefix(verb, "session."), "%s writes", procedure)
	}
}

func TestScope_RESTWritesAndWarnings(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, flagServingOff("pay", `,"owner":"payments"`))
	n.PutFlagJSON(t, flagServingOff("rank", `,"owner":"search","prerequisites":[{"flag":"pay","variants":["on"]}]`))
	root := apitest.BearerHeader(n.CreateToken(t, "root", model.Grant{Role: model.RoleAdmin}))
	editor := apitest.BearerHeader(n.CreateToken(t, "editor", model.Grant{Role: model.RoleEditor, Scope: model.Selector{"owner:payments"}}))
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	put := func(path, body string, caller []string) apitest.Response {
		return apitest.Do(t, http.MethodPut, web.URL+"/api/v1/config/"+path, body, append(caller, "X-Tenant-ID", "default")...)
	}
	apitest.RequireHTTPError(t, put("feature-flags/rank?environment=dev", flagServingOff("rank", `,"owner":"payments"`), editor),
		http.StatusForbidden, "PERM_DENIED")
	got := put("feature-flags/pay?environment=dev", flagServingOff("pay", `,"owner":"payments","metadata":{"a":1}`), editor)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
	require.Contains(t, got.Header.Values("Hoist-Warning"), `"other teams: flag pay is used by search (rank)"`)

	got = put("environments/dev/policy", `{"approvers":["pay"],"approverScopes":{"pay":["owner:payments"]},"teamApproval":true}`, root)
	require.Equal(t, map[string]any{"pay": []any{"owner:payments"}}, apitest.JSONField(t, got.Body, "policy", "approverScopes"))
	require.Contains(t, put("feature-flags/pay?environment=dev", flagServingOff("pay", `,"owner":"payments"`), editor).Body,
		"ENV_PROTECTED")
}
