package service_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const previewedFlagJSON = `{"key":"checkout","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",%s}`

func TestPreview_ReportsAffectedUsers(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, fmt.Sprintf(previewedFlagJSON, `"default":{"variant":"off"}`))
	web, _ := apitest.StartServer(t, n)
	preview := func(rest string) (got apitest.PreviewResponse) {
		t.Helper()
		a := apitest.Post(t, web.URL+hoistv1connect.EvaluationServicePreviewProcedure,
			`{"environment":"dev","flag":`+fmt.Sprintf(previewedFlagJSON, rest)+`}`)
		require.Equal(t, 200, a.Status, a.Body)
		require.NoError(t, json.Unmarshal([]byte(a.Body), &got))
		return got
	}
	everybody := `"default":{"variant":"on"}`
	require.Zero(t, preview(everybody).People, "nobody was asked about")

	// Evaluate once through each API. A returning user counts once, with the latest context.
	for path, body := range map[string]string{
		"/ofrep/v1/evaluate/flags/checkout":                        `{"context":{"targetingKey":"ann","plan":"pro"}}`,
		"/ofrep/v1/evaluate/flags":                                 `{"context":{"targetingKey":"bob"}}`,
		hoistv1connect.EvaluationServiceEvaluateProcedure:          `{"environment":"dev","key":"checkout","context":{"targetingKey":"cid"}}`,
		hoistv1connect.EvaluationServiceEvaluateAllProcedure:       `{"environment":"dev","context":{"targetingKey":"dan","plan":"free"}}`,
		hoistv1connect.EvaluationServiceEvaluateAllProcedure + "?": `{"environment":"dev","context":{"targetingKey":"dan","plan":"pro"}}`,
	} {
		a := apitest.Post(t, web.URL+path, body)
		require.Equal(t, 200, a.Status, a.Body)
	}
	all := preview(everybody)
	require.Equal(t, [2]int{4, 4}, [2]int{all.People, all.Changed})

	pro := preview(
		`"default":{"variant":"off"},"rules":[{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}]`,
	)
	require.Equal(t, 4, pro.People)
	require.GreaterOrEqual(t, pro.Changed, 1)
	require.Equal(t, "pro", pro.Groups[0].RuleID)
	require.Equal(t, pro.Changed, pro.Groups[0].People)
	require.Equal(t, "off", pro.Examples[0].Before.Variant)
	require.Equal(t, "on", pro.Examples[0].After.Variant)
	require.Zero(t, preview(`"default":{"variant":"off"}`).Changed, "the draft is what there is")

	n.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "checkout"})
	require.Zero(t, preview(everybody).Changed, "while it is killed nobody notices")
}

// Raising a percentage keeps the users who already have the variant, as saving the flag would.
func TestPreview_ReassignsAsFewUsersAsSaving(t *testing.T) {
	n := apitest.NewNode(t)
	split := `"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`
	n.PutFlagJSON(t, fmt.Sprintf(previewedFlagJSON, fmt.Sprintf(split, 20_000, 80_000)))
	web, _ := apitest.StartServer(t, n)
	for i := range 90 {
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/checkout", fmt.Sprintf(`{"context":{"targetingKey":"user-%d"}}`, i))
	}
	a := apitest.Post(t, web.URL+hoistv1connect.EvaluationServicePreviewProcedure,
		`{"environment":"dev","flag":`+fmt.Sprintf(previewedFlagJSON, fmt.Sprintf(split, 50_000, 50_000))+`}`)
	var got apitest.PreviewResponse
	require.NoError(t, json.Unmarshal([]byte(a.Body), &got), a.Body)
	require.Equal(t, 90, got.People)
	require.NotEmpty(t, got.Examples)
	for _, p := range got.Examples {
		require.Equal(t, "off", p.Before.Variant, "%s had it and would lose it", p.Key)
	}
}

// A draft can test any attribute, so a list of affected users would reveal their attributes.
func TestPreview_OnlyAdminsSeeTargetingKeys(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, fmt.Sprintf(previewedFlagJSON, `"default":{"variant":"off"}`))
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	app := n.CreateToken(t, "backend", apitest.ServerGrant())
	require.Equal(t, 200, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/checkout",
		`{"context":{"targetingKey":"pat","diagnosis":"d2"}}`, apitest.BearerHeader(app)...).Status)
	for role, named := range map[model.Role]int{model.RoleEditor: 0, model.RoleOperator: 0, model.RoleAdmin: 1} {
		a := apitest.Post(t, web.URL+hoistv1connect.EvaluationServicePreviewProcedure,
			`{"environment":"dev","flag":`+fmt.Sprintf(previewedFlagJSON, `"default":{"variant":"on"}`)+`}`,
			apitest.BearerHeader(n.CreateToken(t, string(role), model.Grant{Role: role}))...)
		var got apitest.PreviewResponse
		require.NoError(t, json.Unmarshal([]byte(a.Body), &got), a.Body)
		require.Equal(t, 1, got.Changed, role)
		require.Len(t, got.Examples, named, role)
	}
}

func TestPreview_RejectsInvalidDraft(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(c *transport.Config) { c.NoPreview = true })
	editor, viewer := n.CreateToken(t, "ann", model.Grant{Role: model.RoleEditor}),
		n.CreateToken(t, "vera", model.Grant{Role: model.RoleViewer})
	ask := func(token, rest string) apitest.Response {
		return apitest.Post(t, web.URL+hoistv1connect.EvaluationServicePreviewProcedure,
			`{"environment":"dev","flag":`+fmt.Sprintf(previewedFlagJSON, rest)+`}`, apitest.BearerHeader(token)...)
	}
	require.Contains(t, ask(editor, `"default":{"variant":"blue"}`).Body, "blue")
	require.Equal(t, 400, ask(editor, `"default":{"variant":"blue"}`).Status)
	require.Equal(t, 400, ask(editor, `"default":{"variant":"on"},"ruls":[]`).Status, "a misspelt draft is another one")
	require.Equal(t, 403, ask(viewer, `"default":{"variant":"on"}`).Status, "it names people")
	require.Contains(t, ask(editor, `"default":{"variant":"on"}`).Body, `"off":true`)
}

func TestPreview_ListsAttributeValues(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	app := n.CreateToken(t, "backend", apitest.ServerGrant())
	for i := range 21 {
		plan := []string{"pro", "free"}[i%2]
		context := fmt.Sprintf(`{"targetingKey":"user-%d","plan":%q,"account":{"a/b":%d},"roles":["staff",true,null,{}]}`, i, plan, i/9)
		require.Equal(t, 200,
			apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":`+context+`}`, apitest.BearerHeader(app)...).Status)
	}
	repeated := `{"context":{"targetingKey":"pat","plan":["x","x","x","x","x","x","x","x","x","x"]}}`
	require.Equal(t, 200, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", repeated, apitest.BearerHeader(app)...).Status)
	tokens := map[model.Role]string{}
	for _, role := range []model.Role{model.RoleViewer, model.RoleEditor, model.RoleAdmin} {
		tokens[role] = n.CreateToken(t, string(role), model.Grant{Role: role})
	}
	for _, c := range []struct {
		role   model.Role
		fields string
		status int
		want   []string
	}{
		{model.RoleAdmin, `"attribute":"plan"`, 200, []string{"pro", "free", "x"}},
		{model.RoleAdmin, `"attribute":"/account/a~1b"`, 200, []string{"0", "1", "2"}},
		{model.RoleAdmin, `"attribute":"/plan/name"`, 200, nil},
		{model.RoleEditor, `"attribute":"plan"`, 200, []string{"pro", "free"}},
		{model.RoleEditor, `"attribute":"roles"`, 200, []string{"staff", "true"}},
		{model.RoleEditor, `"attribute":"/account/a~1b"`, 200, nil}, // nine users share each value
		{model.RoleEditor, `"attribute":"targetingKey"`, 200, nil},
		{model.RoleViewer, `"attribute":"plan"`, 403, nil},
		{model.RoleAdmin, `"attribute":"plan","changeId":"c"`, 400, nil},
	} {
		a := apitest.Post(t, web.URL+hoistv1connect.EvaluationServicePreviewProcedure,
			`{"environment":"dev",`+c.fields+`}`, apitest.BearerHeader(tokens[c.role])...)
		require.Equal(t, c.status, a.Status, a.Body)
		var got struct{ Values []string }
		require.NoError(t, json.Unmarshal([]byte(a.Body), &got))
		require.Equal(t, c.want, got.Values, "%s: %s", c.role, c.fields)
	}
}
