package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestRoute_Lifecycle(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	set := []string{"route", "set", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to"}
	mustFail(t, failure.ExitUsage, `invalid --to "off"`, append(set, "off")...)
	mustFail(t, failure.ExitFailed, `the flag has no variant "canary"`, append(set, "canary=v2")...)
	requireOutput(t, "route shop saved", append(set, "off=v1, on=v2")...)
	requireOutput(t, "0 of 0 in effect", "route", "list")
	requireOutput(t, "v2", "route", "get", "shop")
	requireOutput(t, "v2 100%", "route", "status", "shop")
	mustRun(t, "route", "set-split", "shop", "off=90%,v2=10%")
	requireOutput(t, "v1 90%, v2 10%", "route", "status", "shop")
	mustRun(t, "route", "set-split", "shop", "v1=0%,v2=100%")
	require.NotContains(t, mustRun(t, "flag", "get", "checkout", "-o", "json"), "weights", "a rollout can start from one variant only")
	mustFail(t, failure.ExitUsage, `"v3" is neither a variant nor a target; the route has off=v1, on=v2`,
		"route", "set-split", "shop", "v3=100%")
	mustFail(t, failure.ExitFailed, "100", "route", "set-split", "shop", "v2=10%")
	mustFail(t, failure.ExitUsage, "expected HEADER=VALUE:VARIANT", append(set, "off=v1,on=v2", "--match", "X-Canary=always")...)
	mustFail(t, failure.ExitFailed, `no target for variant "on"`, append(set, "off=v1", "--match", "X-Canary=always:on")...)
	mustFail(t, failure.ExitFailed, "a value has", append(set, "off=v1,on=v2", "--match", "X-Canary=a b:on")...)
	mustRun(t, append(set, "off=v1,on=v2", "--match", "cookie:beta=1:on")...)
	requireOutput(t, "cookie:beta=1", "route", "get", "shop")
	mustRun(t, "flag", "kill", "checkout")
	requireOutput(t, "v1 100%", "route", "status", "shop")
	mustFail(t, failure.ExitNotFound, `no output "web-1"`, "route", "delete", "shop", "--output-gone", "web-1")
	requireOutput(t, "route shop deleted", "route", "delete", "shop")
	mustFail(t, failure.ExitNotFound, "no such route", "route", "status", "shop")
}

// requireOutput runs a command that must succeed and print text.
func requireOutput(t *testing.T, text string, args ...string) {
	t.Helper()
	got := runHoist(t, args...)
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stdout+got.Stderr, text)
}

func TestRouteStatus_SuggestsEdgeWithoutProxies(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	mustRun(t, "route", "create", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to", "off=v1,on=v2")
	status := mustRun(t, "route", "status", "shop")
	require.Contains(t, status, "--proxies-file")
	require.NotContains(t, status, "PROXY")
	require.NotContains(t, mustRun(t, "route", "status", "shop", "-o", "json"), "--proxies-file")
}

func TestRouteStatus_ShowsStickinessInStandardTerms(t *testing.T) {
	t.Parallel()
	url := startDevServer(t, "--insecure-no-auth")
	mustRun(t, "flag", "create", "checkout", "--enabled")
	mustRun(t, "route", "create", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to", "off=v1,on=v2")
	for stored, shown := range map[string]string{"people": "users", "sessions": "sessions", "share": "none", "": "unknown"} {
		report := `{"environment":"dev","reports":[{"route":"shop","output":{"name":"web-1","kind":"haproxy","keeps":"` + stored + `"}}]}`
		response, err := http.Post(url+"/hoist.v1.RouteService/Report", "application/json", strings.NewReader(report))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusOK, response.StatusCode)
		require.Regexp(t, `KIND +STICKINESS .*\nweb-1 +haproxy +`+shown+` `, mustRun(t, "route", "status", "shop"))
		if stored != "" {
			require.Regexp(t, `"keeps": *"`+stored+`"`, mustRun(t, "route", "status", "shop", "-o", "json"))
		}
	}
}

// The manual recommends this step before a rollout. A hint to serve the new version to all users would undo it.
func TestRouteSetSplit_StableOnlyPrintsNoHint(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	mustRun(t, "route", "create", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to", "off=v1,on=v2")
	require.NotContains(t, runHoist(t, "route", "set-split", "shop", "v1=100%").Stderr, "--default on")
	mustRun(t, "flag", "kill", "checkout")
	requireOutput(t, "while the flag is killed", "route", "set-split", "shop", "v2=100%")
}

func TestRouteSet_KeepsMatches(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	set := []string{"route", "set", "shop", "--flag", "checkout", "--user", "cookie:uid", "--to"}
	mustRun(t, append(set, "off=v1,on=v2", "--match", "X-Canary=always:on")...)
	mustRun(t, append(set, "off=v1,on=v3")...)
	require.Regexp(t, `v3 +X-Canary=always`, mustRun(t, "route", "get", "shop"))
	mustFail(t, failure.ExitUsage, "only one of", append(set, "off=v1,on=v3", "--no-matches", "--match", "X-Canary=no:off")...)
	mustRun(t, append(set, "off=v1,on=v3", "--no-matches")...)
	require.NotContains(t, mustRun(t, "route", "get", "shop"), "X-Canary")
}

func TestRoute_ReportsOffVariantWithoutTarget(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const warning = "route web has no target for v1, the off variant of flag shop, so a kill or a disable sends all traffic to pool-2"
	mustRun(t, "flag", "create", "shop", "--type", "number", "--variant", "v1=1", "--variant", "v2=2", "--variant", "v3=3",
		"--off", "v1", "--default", "v2", "--enabled")
	set := []string{"route", "set", "web", "--flag", "shop", "--user", "X-User", "--to"}
	requireOutput(t, warning, append(set, "v3=pool-3,v2=pool-2")...)
	requireOutput(t, warning, "doctor")
	require.NotContains(t, mustRun(t, "route", "get", "web"), "v1")
	mustFail(t, failure.ExitFailed, "--to v3=pool-3,v2=pool-2,v1=TARGET", "flag", "set", "shop", "--default", "v1")
	mustRun(t, "route", "set-split", "web", "v3=10%,v2=90%")
	requireOutput(t, warning, "flag", "kill", "shop")
	requireOutput(t, "pool-2 100%", "route", "status", "web")

	mustRun(t, append(set, "v3=pool-3,v2=pool-2,v1=pool-1")...)
	require.NotContains(t, mustRun(t, "doctor"), "route web")
}

// createSlotRoute creates a route whose live variant, green, is not its first target.
func createSlotRoute(t *testing.T) {
	t.Helper()
	mustRun(t, "flag", "create", "slot", "--type", "string", "--variant", "blue=b", "--variant", "green=g", "--variant", "red=r",
		"--default", "green", "--off", "green", "--enabled")
	mustRun(t, "route", "create", "shop", "--flag", "slot", "--user", "cookie:uid", "--to", "blue=blue,green=green,red=red")
}

func TestRoute_KeepsRequestsWithoutUserUntilTheirVariantHasNoShare(t *testing.T) {
	t.Parallel()
	url := startDevServer(t, "--insecure-no-auth")
	createSlotRoute(t)
	for name, setSplit := range map[string]func(weights string){
		"set-split": func(weights string) {
			requireOutput(t, "requests without cookie:uid go to", "route", "set-split", "shop", weights)
		},
		"flag set": func(weights string) { mustRun(t, "flag", "set", "slot", "--split", weights) },
		"REST": func(weights string) {
			body := `{"weights":{"` + strings.NewReplacer("=", `":`, "%", "", ",", `,"`).Replace(weights) + `}}`
			request, err := http.NewRequest(http.MethodPut, url+"/api/v1/splits/slot?environment=dev", strings.NewReader(body))
			require.NoError(t, err)
			request.Header.Set("Content-Type", "application/json")
			response, err := http.DefaultClient.Do(request)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, http.StatusOK, response.StatusCode)
		},
	} {
		for _, step := range [][2]string{
			{"green=99%,blue=1%", "green"}, {"green=1%,blue=99%", "green"}, {"green=0%,blue=10%,red=90%", "red"},
			{"red=0%,green=100%", "green"},
		} {
			setSplit(step[0])
			require.Contains(t, mustRun(t, "route", "status", "shop"), "requests without cookie:uid go to "+step[1], "%s %s", name, step[0])
		}
		require.NotContains(t, mustRun(t, "flag", "get", "slot", "-o", "json"), "weights", name)
	}

	mustRun(t, "route", "set-split", "shop", "blue=100%")
	mustRun(t, "flag", "kill", "slot")
	mustRun(t, "route", "set-split", "shop", "green=99%,blue=1%")
	mustRun(t, "flag", "unkill", "slot")
	requireOutput(t, "requests without cookie:uid go to green", "route", "status", "shop")
}

func TestRoute_WarnsIfDefinitionMovesRequestsWithoutUser(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createSlotRoute(t)
	apply := func(split string, options ...string) string {
		file := hoisttest.WriteTempFile(t, "flags.yaml", `flags: [{key: slot, type: string, enabled: true, "off": green,
  variants: {blue: b, green: g, red: r}, default: {split: {`+split+`}}}]`)
		got := runHoist(t, append([]string{"apply", file}, options...)...)
		require.Zero(t, got.Code, got.Stderr)
		return got.Stdout + got.Stderr
	}
	const onePercent = "weights: [{variant: green, weight: 99000}, {variant: blue, weight: 1000}]"
	const moves = "route shop moves all requests without cookie:uid from green to blue"
	require.Contains(t, apply("missing: blue, "+onePercent, "--change", "One percent"), moves)
	require.NotContains(t, apply(onePercent), "without cookie:uid")
	requireOutput(t, "requests without cookie:uid go to green", "route", "status", "shop")
	require.Contains(t, apply("missing: green, weights: [{variant: blue, weight: 100000}]"), "to green, although that target has 0%")

	// A stored split without `missing` keeps its rule. Only a complete copy can remove that field.
	require.Contains(
		t,
		apply("ranges: [{variant: blue, from: 0, to: 42949673}, {variant: green, from: 42949673, to: 4294967296}], "+onePercent),
		moves,
	)
	requireOutput(t, "requests without cookie:uid go to blue", "route", "set-split", "shop", "green=90%,blue=10%")
}
