package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

type object = map[string]any

// site sends the requests of the browser SDK to a server or an edge.
type site struct {
	*canary
	handler       http.Handler
	token         string
	reportsErrors bool
}

func (c *canary) openSite(handler http.Handler, reportsErrors bool) *site {
	token := c.createToken("site", model.Grant{Kind: model.TokenClient, Name: "site", Environments: []string{"dev"}})
	synctest.Wait()
	return &site{c, handler, token, reportsErrors}
}

func (s *site) post(path string, body object) string {
	data, err := json.Marshal(body)
	require.NoError(s.t, err)
	request, response := httptest.NewRequestWithContext(s.t.Context(), http.MethodPost, path, bytes.NewReader(data)), httptest.NewRecorder()
	request.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/json"}}
	s.handler.ServeHTTP(response, request)
	require.Equal(s.t, http.StatusOK, response.Code, response.Body.String())
	return response.Body.String()
}

// visit reads the flag for some users. If isBroken, those with the candidate have an error.
func (s *site) visit(users int, isBroken bool) {
	var reads, exposures, outcomes []object
	for i := range users {
		user := fmt.Sprint("user-", i)
		result, units := s.environment().Snapshot().Evaluate("checkout", evaluator.NewContext(user)), object{"targetingKey": user}
		reads = append(reads, object{"flag": "checkout", "variant": result.Variant})
		exposures = append(exposures, object{"flag": "checkout", "variant": result.Variant, "label": result.Label, "units": units,
			"attributes": object{"hoist.errors": s.reportsErrors}})
		if isBroken && result.Variant == "on" {
			outcomes = append(outcomes, object{"event": "hoist.error", "units": units})
		}
	}
	s.post("/ofrep/v1/usage", object{"reads": reads, "errors": s.reportsErrors})
	require.NotContains(s.t, s.post("/api/v1/events", object{"exposures": exposures, "outcomes": outcomes}), "unknown_event")
}

func TestPageErrors_RollBackThroughAnEdgeAndCompleteAfterTheFix(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.mustRun("flag set checkout --client-visible")
		c.useEdgeWithAuth()
		s := c.openSite(c.edge, true)
		s.visit(10, false)
		time.Sleep(2 * time.Minute)
		require.Regexp(t, `the page check needs about \d+ h at today's traffic\nmetrics: +page-errors; .*\n`+
			`applications: site \(page errors checked\)\n[^w]`, c.mustRun("rollout start checkout"))

		for i := range 300 { // neither a backend nor a page without the option may use up the users' windows
			s.post("/ofrep/v1/evaluate/flags/checkout", object{"context": object{"targetingKey": fmt.Sprint("user-", i)}})
		}
		(&site{c, c.api, s.token, false}).visit(300, false)
		time.Sleep(6 * time.Minute)
		require.Regexp(t, `^No users are counted yet\..* A pass needs about \d+ more users`, c.status())

		s.visit(300, true)
		time.Sleep(4 * time.Minute)
		require.Equal(t, model.PhaseRolledBack, c.rollout().Phase, c.status())
		const rates = `100 % of users with on had a page error \(\d+ of \d+\), against 0 % with off \(0 of \d+\)`
		require.Regexp(t, rates, c.mustRun("rollout status checkout"))
		notification, _ := c.pager.summaries.Load(c.rollout().Owner())
		require.Regexp(t, rates, notification)

		c.mustRun("rollout retry checkout")
		for range 24 {
			time.Sleep(time.Minute)
			s.visit(490, false)
		}
		c.requireEnded(model.PhaseCompleted)
		require.NotContains(t, c.mustRun("rollout explain checkout"), "Mismatch")
	})
}

func TestRolloutStart_ChoosesMetricsByTheFlagsApplications(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.mustRun("flag set checkout --client-visible")
		s := c.openSite(c.api, false)
		s.visit(10, false)
		refusal := c.run("rollout start checkout")
		require.NotZero(t, refusal.Code)
		require.Contains(t, refusal.Stderr, "reportErrors: true")
		require.NotContains(t, refusal.Stderr, "middleware")

		sdk, _ := c.startProcess("shop", false)
		c.runCheckouts(sdk, 7, 10*time.Second)
		require.Regexp(t, `(?s)metrics: +requests; .*warning: the errors in the pages of site are not checked; .*reportErrors`,
			c.mustRun("rollout start checkout --dry-run"))
		c.mustRun("rollout start checkout")

		s.reportsErrors = true
		s.visit(1, false)
		require.Contains(t, c.mustRun("rollout start checkout"), "is already running with this plan")
		c.mustRun("rollout abort checkout")
		require.Regexp(
			t,
			`metrics: +requests, page-errors; .*--allow page-errors omits it\n`,
			c.mustRun("rollout start checkout --dry-run"),
		)
		require.NotContains(t, c.mustRun("rollout start checkout --dry-run"), "warning: metric")
		for _, options := range []string{"--allow page-errors", "--steps 100"} {
			require.Regexp(t, `metrics: +requests; `, c.mustRun("rollout start checkout --dry-run "+options))
		}

		c.mustRun("metric put sales --event purchase")
		template := func(more string) string {
			return "template put pages -f " + writeTempFile(t, "t.yaml", `{generate: {list: [50, 100], hold: 1m}, analysis: {background: {
			  metrics: [{name: page-errors, interval: 10s, outcomes: {metric: "hoist:page-errors"}}`+more+`]}}}`)
		}
		require.Contains(
			t,
			c.run(template(", {name: sales, interval: 10s, outcomes: {metric: sales}}")).Stderr,
			"cannot compare other events",
		)
		c.mustRun(template(""))
		require.Contains(t, c.mustRun("rollout start checkout --template pages --yes"), "site (page errors checked)")
	})
}

func TestSupersede_SaysThatMeasuringStartsAgain(t *testing.T) {
	withCanary(t, func(c *canary) {
		const note = "measuring starts again"
		c.startProcess("shop", true)
		require.NotContains(t, c.mustRun("rollout start checkout --supersede"), note)
		require.Contains(t, c.mustRun("rollout start checkout --supersede --hold 7m --dry-run"), note)
		require.Contains(t, c.mustRun("rollout start checkout --supersede --hold 7m"), note)
	})
}
