package server

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// visit is an HTTP request. Three in ten are from guests, whose context has no key.
type visit struct {
	isGuest bool
	isOn    func() bool // evaluates the flag
}

// serveHTTP passes ten requests a second through the middleware, until the time has passed or the rollout has ended.
func (c *canary) serveHTTP(sdk *client.Client, limit time.Duration, status func(visit) int) {
	for end := time.Now().Add(limit); time.Now().Before(end) && c.rollout().Phase.Live(); time.Sleep(100 * time.Millisecond) {
		user, isGuest := evaluator.NewContext(fmt.Sprint("user-", c.random.IntN(5000))), c.random.IntN(10) < 3
		if isGuest {
			user = evaluator.NewContext("")
		}
		sdk.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(status(visit{isGuest, func() bool { return sdk.WithContext(r.Context()).Bool("checkout", false, user) }}))
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	}
}

func statusIf(status int, applies func(visit) bool) func(visit) int {
	return func(v visit) int {
		if applies(v) {
			return status
		}
		return http.StatusOK
	}
}

// followAdvice runs the start that the status advises.
func (c *canary) followAdvice(want string) {
	advice := regexp.MustCompile("`hoist (rollout start .*)`").FindStringSubmatch(c.status())
	require.NotNil(c.t, advice, c.status())
	require.Equal(c.t, want, advice[1])
	c.mustRun(advice[1])
}

func TestRequestHealth_RollsBackAStatusUntilItIsAllowed(t *testing.T) {
	for allow, status := range map[string]int{"4xx": http.StatusForbidden, "redirects": http.StatusFound} {
		withCanary(t, func(c *canary) {
			sdk, _ := c.startProcess("shop", true)
			handle := statusIf(status, func(v visit) bool { return v.isOn() })
			c.mustRun("rollout start checkout --steps 50,100 --hold 45s")
			c.serveHTTP(sdk, time.Minute, handle)
			c.requireEnded(model.PhaseRolledBack)
			require.Regexp(c.t, "(?i)"+allow+" +100 % +0 % +← fails", c.mustRun("rollout explain checkout"))

			c.followAdvice("rollout start checkout --variant on --steps 50,100 --hold 45s --allow " + allow + " -e dev")
			c.serveHTTP(sdk, 3*time.Minute, handle)
			c.requireEnded(model.PhaseCompleted)
		})
	}
}

func TestRequestHealth_ChecksOnlyTheFailuresOfGuestsAtFullWeight(t *testing.T) {
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		c.mustRun("rollout start checkout --steps 50,100 --hold 45s")
		c.serveHTTP(sdk, 3*time.Minute, statusIf(http.StatusInternalServerError, func(v visit) bool { return v.isOn() && v.isGuest }))
		c.requireEnded(model.PhaseRolledBack)

		c.mustRun("rollout retry checkout")
		c.serveHTTP(sdk, 3*time.Minute, statusIf(http.StatusFound, func(v visit) bool { v.isOn(); return v.isGuest }))
		c.requireEnded(model.PhaseCompleted)
	})
}

func TestRequestHealth_WaitsForFailuresOutsideTheComparison(t *testing.T) {
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		hasNewForm := false
		handle := statusIf(http.StatusInternalServerError, func(v visit) bool {
			isSubmission := hasNewForm
			hasNewForm = !isSubmission && v.isOn()
			return isSubmission
		})
		c.mustRun("rollout start checkout --steps 50,100 --hold 45s")
		c.serveHTTP(sdk, 2*time.Minute, handle)
		require.Contains(c.t, c.status(), "requests of shop failed outside the comparison")
		require.Equal(c.t, 1, c.countEvents(model.RolloutActionWarn))

		c.followAdvice("rollout start checkout --variant on --steps 50,100 --hold 45s --allow other -e dev --supersede")
		c.serveHTTP(sdk, 2*time.Minute, handle)
		c.requireEnded(model.PhaseCompleted)
	})
}

func TestRequestHealth_IgnoresAnIdleFunctionAndAnUnrelatedApplication(t *testing.T) {
	withCanary(t, func(c *canary) {
		shop, _ := c.startProcess("shop", false)
		unrelated, _ := c.startProcess("reports", false)
		function, freeze := c.startProcess("receipts", true)
		function.CountRequest(c.t.Context(), func(ctx context.Context) error {
			function.WithContext(ctx).Bool("checkout", false, evaluator.NewContext("user-1"))
			return nil
		})
		require.NoError(c.t, function.Flush(c.t.Context()))
		freeze()
		c.startAtHalf("2m")
		c.serveHTTP(unrelated, 30*time.Second, func(visit) int { return http.StatusInternalServerError })
		c.serve(shop, 2*time.Minute, healthyRequests, healthyRequests)
		c.requireEnded(model.PhaseCompleted)
		require.Contains(c.t, c.mustRun("rollout status checkout"), "for lack of requests with on: receipts")
	})
}

func TestRequestHealth_ExcusesSlownessOnlyDuringTheInitialDelay(t *testing.T) {
	plan := filepath.Join(t.TempDir(), "plan.yaml")
	require.NoError(
		t,
		os.WriteFile(plan, []byte(`{name: checkout, flag: checkout, target: {variant: "on"}, steps: [setWeight: 50, hold: 10s],
  analysis: {background: {metrics: [{name: requests, initialDelay: 45s, requests: {failureMargin: 2%, maxFailureRate: 1}}]}}}`), 0o600),
	)
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		cold := behaviour{0, 400 * time.Millisecond}
		require.Contains(c.t, c.mustRun("rollout start "+plan), "maxFailureRate is 100 %")
		require.Equal(c.t, 0.02, *c.rollout().Plan().Metrics()[0].Requests.FailureMargin)
		c.serve(sdk, 2*time.Minute, cold, healthyRequests)
		c.requireEnded(model.PhaseRolledBack)
		require.Contains(c.t, c.status(), "`allow: [slow]`")

		c.mustRun("rollout retry checkout")
		c.serve(sdk, 30*time.Second, cold, healthyRequests)
		c.serve(sdk, time.Minute, healthyRequests, healthyRequests)
		c.requireEnded(model.PhaseCompleted)
	})
}
