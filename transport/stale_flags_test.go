package transport_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// The verdict and the warning on deletion doubt the same flags: those that a reader receives and does not report.
func TestStale_ReportsUncertaintyOnlyForFlagsThatReaderReceives(t *testing.T) {
	const bulk, reporting, report = "POST /ofrep/v1/evaluate/flags",
		"POST /ofrep/v1/evaluate/flags?reportsUsage=true", "POST /ofrep/v1/usage"
	const features, metrics = "GET /api/client/features", "POST /api/client/metrics"
	bodies := map[string]string{
		bulk: `{"context":{}}`, reporting: `{"context":{}}`, report: `{"reads":[{"flag":"read","variant":"off"},{"flag":"team"}]}`,
		metrics: `{"bucket":{"toggles":{"read":{"no":1}}}}`,
	}
	scoped := apitest.ServerGrant()
	scoped.Scope = model.Selector{"owner:web"}
	for name, c := range map[string]struct {
		grant    model.Grant
		requests []string
		want     string // the use of each flag
	}{
		"server token":              {apitest.ServerGrant(), []string{bulk}, "possible possible possible possible"},
		"client token":              {apitest.ClientGrant(), []string{bulk}, "possible possible none none"},
		"scoped key":                {scoped, []string{bulk}, "none none possible none"},
		"browser SDK":               {apitest.ClientGrant(), []string{reporting, report}, "used none none none"},
		"browser SDK, blocked":      {apitest.ClientGrant(), []string{reporting}, "possible possible none none"},
		"browser SDK and other SDK": {apitest.ClientGrant(), []string{reporting, report, bulk}, "used possible none none"},
		"Unleash SDK":               {apitest.ServerGrant(), []string{features, metrics}, "used none none none"},
		"Unleash SDK, no metrics":   {scoped, []string{features}, "none none possible none"},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewNode(t)
			web, _ := apitest.StartServer(t, n, apitest.WithAuth)
			keys := []string{"read", "visible", "team", "other"}
			for i, fields := range []string{`,"clientVisible":true`, `,"clientVisible":true`, `,"owner":"web"`, ""} {
				n.PutFlagJSON(t, flagServingOff(keys[i], fields))
			}
			reader, admin :=
				n.CreateToken(t, "reader", c.grant), apitest.BearerHeader(n.CreateToken(t, "admin", model.Grant{Role: model.RoleAdmin}))
			for _, request := range c.requests {
				method, path, _ := strings.Cut(request, " ")
				r, err := http.NewRequestWithContext(t.Context(), method, web.URL+path, strings.NewReader(bodies[request]))
				require.NoError(t, err)
				r.Header = http.Header{"Authorization": {"Bearer " + reader}, "Content-Type": {"application/json"}}
				response, err := web.Client().Do(r)
				require.NoError(t, err)
				require.NoError(t, response.Body.Close())
				require.Less(t, response.StatusCode, 300, request)
			}
			verdicts := apitest.Post(t, web.URL+hoistv1connect.FlagServiceStaleProcedure,
				`{"environment":"dev","all":true,"includeRecent":true}`, admin...)
			uses := map[any]any{}
			for _, v := range apitest.JSONField(t, verdicts.Body, "flags").([]any) {
				uses[v.(map[string]any)["key"]] = v.(map[string]any)["use"]
			}
			for i, want := range strings.Fields(c.want) {
				require.Equal(t, want, uses[keys[i]], keys[i])
				deleted := apitest.Post(t, web.URL+hoistv1connect.FlagServiceDeleteProcedure,
					`{"environment":"dev","key":"`+keys[i]+`","write":{"dryRun":true}}`, admin...)
				require.Equal(t, want == "possible", strings.Contains(deleted.Body, `"possibly in use: `), deleted.Body)
				require.Equal(t, want == "used", strings.Contains(deleted.Body, `"in use: `), deleted.Body)
			}
		})
	}
}

func TestStale_ReviewsFlagUntilPeriodAfterUnkill(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		const day = 24 * time.Hour
		f.node.PutFlagJSON(t, flagServingOff("switch", ""))
		f.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "switch"})
		time.Sleep(40 * day)
		f.node.Write(t, fsm.Unkill{Scope: apitest.DevScope, Key: "switch"})
		time.Sleep(10 * day)
		f.startServerWithConfig("a", nil)
		for days, want := range map[int32]string{20: "review", 5: "constant"} {
			got, err := f.flagServiceOfServerA().Stale(t.Context(), &hoistv1.StaleRequest{Days: days})
			require.NoError(t, err)
			verdicts := map[string]string{}
			for _, v := range got.GetFlags() {
				verdicts[v.GetKey()] = v.GetVerdict()
			}
			require.Equal(t, want, verdicts["switch"], days)
		}
	})
}

func TestWarnings_LargePruneSeesLatestEvaluations(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		batch := fsm.Batch{Scope: apitest.DevScope}
		for i := range 1001 {
			flag, err := evaluator.DecodeFlag([]byte(flagServingOff(fmt.Sprint("f", i), "")))
			require.NoError(t, err)
			batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: apitest.DevScope, Flag: flag})
		}
		f.node.Write(t, batch)
		for i := range 12 {
			f.evaluateAsApplication("shop", "a", fmt.Sprint("f", 988+i), `{}`)
		}
		done, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Apply(t.Context(),
			&hoistv1.ApplyRequest{Force: true, Prune: true, PruneInUse: true})
		require.NoError(t, err)
		warnings := withoutPartialDataWarning(done.GetReceipt().GetWarnings())
		require.Len(t, warnings, 11)
		require.Contains(t, warnings[0], "in use: flag f988")
		require.Equal(t, "in use: 2 more warnings not shown", warnings[10])
	})
}

func TestUsageReport_RejectsBadInput(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	for _, body := range []string{"", "{}", `{"reads":[1]}`, `{"reads":[{}` + strings.Repeat(",{}", 1000) + `]}`} {
		response := apitest.Post(t, web.URL+"/ofrep/v1/usage", body)
		require.Equal(t, http.StatusBadRequest, response.Status)
		require.Contains(t, response.Body, "invalid report")
	}
}

func TestPrune_KeepsFlagUntilItIsUnused(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		apply := func(flags ...[]byte) []*hoistv1.ManifestChange {
			done, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Apply(t.Context(),
				&hoistv1.ApplyRequest{Prune: true, Manifest: &hoistv1.Manifest{Flags: flags}})
			require.NoError(t, err)
			return done.GetChanges()
		}
		apply([]byte(flagServingOff("used", "")), []byte(flagServingOff("unused", "")))
		f.evaluateAsApplication("shop", "b", "used", `{}`)
		deleted := apply()
		require.Len(t, deleted, 1)
		require.Equal(t, "unused", deleted[0].GetKey())

		time.Sleep(49 * time.Hour) // in the fake time of the fleet
		deleted = apply()
		require.Len(t, deleted, 1)
		require.Equal(t, "used", deleted[0].GetKey())
	})
}

func TestPrune_KeepsFlagThatMayBeInUse(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	n.PutFlagJSON(t, flagServingOff("visible", `,"clientVisible":true`))
	n.PutFlagJSON(t, flagServingOff("hidden", ""))
	apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{"context":{}}`,
		apitest.BearerHeader(n.CreateToken(t, "reader", apitest.ClientGrant()))...)
	done := apitest.Post(t, web.URL+hoistv1connect.ManifestServiceApplyProcedure, `{"environment":"dev","prune":true,"force":true}`,
		apitest.BearerHeader(n.CreateToken(t, "admin", model.Grant{Role: model.RoleAdmin}))...)
	require.Regexp(t, "read all flags at once.*hoist flag delete visible -e dev --yes", done.Body)
	require.Equal(
		t,
		[]any{map[string]any{"action": "delete", "object": "flag", "key": "hidden"}},
		apitest.JSONField(t, done.Body, "changes"),
	)
}

func TestPrune_KeepsFlagWhileItsUsageIsUnknown(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		apply := func(flags ...[]byte) *hoistv1.ApplyResponse {
			done, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Apply(t.Context(),
				&hoistv1.ApplyRequest{Prune: true, Manifest: &hoistv1.Manifest{Flags: flags}})
			require.NoError(t, err)
			return done
		}
		apply([]byte(flagServingOff("old", "")))
		f.setDown("b", true)
		done := apply()
		require.Empty(t, done.GetChanges())
		require.Regexp(t, "usage is unknown for old: server b.*hoist flag delete old -e dev --yes", done.GetWarnings())

		f.setDown("b", false)
		time.Sleep(time.Minute)
		require.Len(t, apply().GetChanges(), 1)
	})
}
