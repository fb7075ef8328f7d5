package transport_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Tenants can use the same environment and flag keys. One tenant's evaluations must not affect another's canary analysis.
func TestMetrics_SeparateTenants(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n)
	n.Write(t, fsm.CreateTenant{Tenant: "acme"})
	all := model.All
	for _, tenant := range []string{"default", "acme"} {
		scope := model.Scope{Tenant: tenant, Environment: "dev"}
		f, err := evaluator.DecodeFlag(
			[]byte(
				`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
			))
		require.NoError(t, err)
		n.Write(t, fsm.PutFlag{Scope: scope, Flag: f})
		n.Write(t, fsm.StartRollout{Scope: scope, Plan: &model.Plan{Name: "p", Flag: "f", Target: model.PlanTarget{Variant: "on"},
			Steps: []model.Step{{SetWeight: &all}, {Hold: &model.Hold{}}}, Analysis: model.Analysis{None: true}}})
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/f", `{"context":{"targetingKey":"u"}}`, "X-Tenant-ID", tenant)
	}
	metrics := apitest.Do(t, "GET", web.URL+"/metrics", "").Body
	for _, tenant := range []string{"default", "acme"} {
		require.Contains(t, metrics, `hoist_evaluations_total{door="ofrep",environment="dev",reason="SPLIT",tenant="`+tenant+`"} 1`)
		require.Regexp(t,
			`hoist_cohort_evaluations_total{environment="dev",flag="f",rollout="p-[0-9]+",tenant="`+tenant+`",variant="on"} 1`, metrics)
	}
}
