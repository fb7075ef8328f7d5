package server

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
)

// runJobs runs one counted job after each pause.
func (c *canary) runJobs(sdk *client.Client, count int, pause time.Duration, job func(context.Context)) {
	for range count {
		time.Sleep(pause)
		require.NoError(c.t, sdk.CountRequest(c.t.Context(), func(ctx context.Context) error { job(ctx); return nil }))
	}
}

func (c *canary) runCheckouts(sdk *client.Client, count int, pause time.Duration) {
	c.runJobs(sdk, count, pause, func(ctx context.Context) {
		sdk.WithContext(ctx).Bool("checkout", false, evaluator.NewContext(fmt.Sprint("user-", c.random.IntN(5000))))
	})
}

func TestRolloutStart_ChecksAContinuedSplit(t *testing.T) {
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", true)
		c.mustRun("flag set checkout --split off=70%,on=30%")
		require.Contains(c.t, c.mustRun("rollout start checkout --steps 10,100 --hold 10s"), "30 %, 100 %, each for 10 s")
		c.serve(sdk, time.Minute, behaviour{0.3, 0}, healthyRequests)
		require.Equal(c.t, model.PhaseRolledBack, c.rollout().Phase)
		time.Sleep(10 * time.Second)
		page, _ := c.pager.summaries.Load(c.rollout().Owner())
		require.Contains(c.t, page, "30 % of all users still get “on”. To take it from them too, run `hoist flag kill checkout -e dev`.")

		c.mustRun("rollout retry checkout")
		c.serve(sdk, 3*time.Minute, healthyRequests, healthyRequests)
		c.requireEnded(model.PhaseCompleted)
		require.NotContains(c.t, c.mustRun("rollout explain checkout"), "Mismatch")
	})
}

func TestRolloutStart_NamesApplicationsAndWhatIsUnchecked(t *testing.T) {
	withCanary(t, func(c *canary) {
		worker, _ := c.startProcess("worker", false)
		first := c.mustRun("rollout start checkout --dry-run")
		require.Contains(c.t, first, "worker (just connected")
		require.NotContains(c.t, first, "warning")
		time.Sleep(2 * time.Minute)
		require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "no application has evaluated checkout")
		c.sdk.Bool("checkout", false, evaluator.NewContext("user-1"))
		time.Sleep(2 * time.Minute)
		require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "so the rollout will wait")
		c.runCheckouts(worker, 20, 3*time.Second)
		worker.Close()
		time.Sleep(11 * time.Minute) // longer than a server remembers a process

		output := c.mustRun("rollout start checkout --dry-run")
		require.Regexp(c.t, `100 %, each for 5 min; the first weight needs about 1[12] h for 100 requests\n`+
			`metrics: +requests; .* errors and slowness, .*\napplications: worker \(checked\); \S+ \(unchecked`, output)
		require.NotContains(c.t, output, "warning")
		short := writeTempFile(
			c.t,
			"plan.yaml",
			`{kind: RolloutPlan, name: short, flag: checkout, target: {variant: "on"}, steps: [{setWeight: 10}, {hold: 1h}], analysis: none}`,
		)
		require.Contains(c.t, c.mustRun("rollout start --dry-run -f "+short), "jumps to 100 %")

		c.mustRun("template put timed --default -f " + writeTempFile(c.t, "t.yaml", "{generate: {list: [100], hold: 1m}, analysis: none}"))
		require.Contains(c.t, c.mustRun("rollout start checkout"), "template timed drops the request check")
	})
}

// requireApplications lets sdk report its evaluations, and then checks the beginning of a start's list of applications.
func (c *canary) requireApplications(sdk *client.Client, want string) {
	c.runCheckouts(sdk, 7, 10*time.Second)
	require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "applications: "+want)
}

func TestRolloutStart_NamesATokenWhoseProcessesDoNotCount(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.useNewToken("shop")
		shop, _ := c.startProcess("server", false)
		c.useNewToken("search", "key:search-*")
		c.connect("server", false)
		c.requireApplications(shop, "server (checked)")

		c.useNewToken("billing")
		c.connect("server", false)
		c.requireApplications(shop, "server with token shop (checked); server with token billing (unchecked")

		c.startProcess("server", false)
		c.requireApplications(shop, "server (checked)")
	})
}

// postAs sends a request with the current token and the name of an application.
func (c *canary) postAs(application, path, body string) {
	request, response := httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
	request.Header = http.Header{
		"Authorization": {"Bearer " + c.serverToken}, "Content-Type": {"application/json"}, "Hoist-Application": {application},
	}
	c.api.ServeHTTP(response, request)
	require.Equal(c.t, http.StatusOK, response.Code, response.Body.String())
}

func TestRolloutStart_NamesATokenThatEvaluatesRemotely(t *testing.T) {
	for path, body := range map[string]string{
		"/ofrep/v1/evaluate/flags/checkout":            `{"context":{"targetingKey":"ann"}}`,
		"/ofrep/v1/evaluate/flags":                     `{"context":{"targetingKey":"ann"}}`,
		"/hoist.v1.EvaluationService/Evaluate":         `{"key":"checkout"}`,
		"/hoist.v1.EvaluationService/EvaluateAll":      `{}`,
		"/flagd.evaluation.v1.Service/ResolveBoolean":  `{"flagKey":"checkout"}`,
		"/flagd.sync.v1.FlagSyncService/FetchAllFlags": `{}`,
	} {
		t.Run(path, func(t *testing.T) {
			withCanary(t, func(c *canary) {
				c.useNewToken("shop")
				shop, _ := c.startProcess("server", false)
				c.useNewToken("cron")
				c.postAs("server", path, body)
				c.requireApplications(shop, "server with token shop (checked); server with token cron (unchecked")
			})
		})
	}
}

func TestRolloutStart_WarnsThatApplicationsMayBeMissing(t *testing.T) {
	for jobs, reason := range map[int]string{500: "some applications are listed as (other)", 1000: "more than 1000 combinations"} {
		withCanary(t, func(c *canary) {
			shop, _ := c.startProcess("server", false)
			c.runCheckouts(shop, 7, 10*time.Second)
			require.NotContains(c.t, c.mustRun("rollout start checkout --dry-run"), "incomplete")
			for i := range jobs {
				c.postAs(fmt.Sprint("job-", i), "/ofrep/v1/evaluate/flags/checkout", `{"context":{"targetingKey":"ann"}}`)
			}
			warning := "the list of applications may be incomplete: " + reason
			require.Contains(c.t, c.mustRun("rollout start checkout"), "warning: "+warning)
			c.mustRun("rollout abort checkout")
			require.Contains(c.t, c.mustRun("rollout retry checkout"), warning)
		})
	}
}

// useEdgeWithAuth replaces the edge for further processes with one that checks their tokens.
func (c *canary) useEdgeWithAuth() {
	_, upstream := c.serveInMemory(c.api)
	addresses := []string{"http://localhost"}
	token := c.createToken("authedge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: addresses, HTTPClient: upstream, Environment: "dev", Token: token, ReportUse: true, Edge: true,
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { replica.Close() })
	keyring, err := auth.OpenKeyring(auth.KeyringConfig{
		Addresses: addresses, HTTPClient: upstream, Environments: []string{"dev"}, Token: token,
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { keyring.Close() })
	c.edge, err = transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, Keyring: keyring, StreamAge: loopStreamAge,
	})
	require.NoError(c.t, err)
}

func TestRolloutStart_DistinguishesTokensWithTheSameName(t *testing.T) {
	for _, behindEdge := range []bool{false, true} {
		withCanary(t, func(c *canary) {
			c.useEdgeWithAuth()
			countingID := c.useNewToken("app")
			shop, _ := c.startProcess("server", behindEdge)
			c.useNewToken("app", "key:search-*")
			c.connect("server", behindEdge)
			c.requireApplications(shop, "server (checked)\n")

			otherID := c.useNewToken("app")
			c.connect("server", behindEdge)
			c.requireApplications(shop, fmt.Sprintf(
				"server with token app [%s] (checked); server with token app [%s] (unchecked: no requests", countingID, otherID))

			c.startProcess("server", behindEdge)
			c.requireApplications(shop, "server (checked)\n")
		})
	}
}

func TestRolloutStart_NamesUncheckedProcessesWithoutAToken(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.useNewToken("shop")
		shop, _ := c.startProcess("server", false)
		c.connect("server", true)
		c.requireApplications(shop, "server with token shop (checked); server (unchecked")
	})
}

func TestRolloutStart_FollowsDeploymentsThatRemoveAndRestoreCounting(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.useNewToken("shop")
		counting, _ := c.startProcess("server", false)
		c.requireApplications(counting, "server (checked)\n")
		counting.Close()
		require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "server (checked)\n", "a job may run only now and then")

		counting, _ = c.startProcess("server", false)
		c.connect("server", false)
		c.requireApplications(counting, "server (checked)\n")
		counting.Close()
		require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "applications: server with token shop (unchecked")

		time.Sleep(time.Second)
		counting, _ = c.startProcess("server", false)
		c.requireApplications(counting, "server (checked)\n")
		counting.Close()
		require.Contains(c.t, c.mustRun("rollout start checkout --dry-run"), "server (checked)\n", "a worker may fork for each job")
	})
}

func TestRolloutStart_FollowsTheNewestProcessAfterItHasEnded(t *testing.T) {
	withCanary(t, func(c *canary) {
		requireState := func(want string) {
			time.Sleep(time.Second)
			require.Regexp(c.t, `applications: job [^;]*\(`+want, c.mustRun("rollout start checkout --dry-run"))
		}
		c.useNewToken("reports")
		counting, crash := c.startProcess("job", false)
		c.requireApplications(counting, "job (checked)\n")
		crash()
		time.Sleep(5 * time.Second) // for the server to notice that the stream has ended
		other, _ := c.connect("job", false)
		requireState("unchecked")
		other.Close()
		requireState("unchecked")
		time.Sleep(time.Hour)
		requireState("unchecked")

		counting, _ = c.startProcess("job", false)
		counting.Close()
		requireState("checked")
	})
}

func TestRolloutRetry_NamesUncheckedApplications(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.useNewToken("shop")
		shop, _ := c.startProcess("server", false)
		c.requireApplications(shop, "server (checked)\n")
		c.mustRun("rollout start checkout")
		c.mustRun("rollout abort checkout")
		require.NotContains(c.t, c.mustRun("rollout retry checkout"), "unchecked")

		c.mustRun("rollout abort checkout")
		c.useNewToken("billing")
		c.connect("server", false)
		require.Contains(c.t, c.mustRun("rollout retry checkout"), "server with token billing (unchecked")

		clients := c.mustRun("clients -o wide")
		require.Regexp(c.t, `(?m)^server .* shop +yes$`, clients)
		require.Regexp(c.t, `(?m)^server .* billing +no$`, clients)
	})
}

func TestRolloutStart_NamesUncheckedTokenDirectlyAfterDeployment(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.useNewToken("search", "key:search-*")
		c.startProcess("indexer", false)
		c.useNewToken("billing")
		c.connect("server", false)
		c.useNewToken("shop")
		c.startProcess("server", false)
		require.Regexp(c.t, `applications: server with token shop \(just connected.*server with token billing \(unchecked`,
			c.mustRun("rollout start checkout --dry-run"))
	})
}

func TestRequestHealth_OutlastsTheDeadlineOnlyWhileRequestsArrive_Long(t *testing.T) {
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		c.mustRun("rollout start checkout --steps 100 --hold 1m")
		time.Sleep(62 * time.Minute)
		require.Equal(c.t, model.ReasonDeadline, c.rollout().Reason)

		c.mustRun("rollout resume checkout")
		c.runCheckouts(sdk, 1, time.Minute)
		c.runCheckouts(sdk, 1, 70*time.Minute)
		require.Equal(c.t, model.PhaseHolding, c.rollout().Phase, c.status())
		c.runCheckouts(sdk, 130, time.Second)
		c.requireEnded(model.PhaseCompleted)
		require.NotContains(c.t, c.mustRun("rollout explain checkout"), "Mismatch")
	})
}

func TestRequestHealth_AdvisesFullWeightForAConfigWithoutKeys(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.mustRun("flag create batch --kind config --type number --value 10")
		sdk, _ := c.startProcess("shop", false)
		var served float64
		read := func(ctx context.Context) { served = sdk.WithContext(ctx).Float("batch", 0, evaluator.NewContext("")) }
		c.mustRun("rollout start batch --value 50 --hold 1m")
		c.runJobs(sdk, 200, 200*time.Millisecond, read)
		require.Contains(c.t, c.status(), "requests had targetingKey")
		require.Equal(c.t, 1, c.countEvents(model.RolloutActionWarn))

		c.followAdvice("rollout start batch --value 50 --hold 1m0s -e dev --steps 100 --supersede")
		c.runJobs(sdk, 400, 200*time.Millisecond, read)
		require.Equal(c.t, model.PhaseCompleted, c.rollout().Phase, c.status())
		require.InDelta(c.t, 50, served, 0)
	})
}

func TestRequestHealth_AdvisesARequestIfAPromotionNeedsApproval(t *testing.T) {
	withCanary(t, func(c *canary) {
		c.startProcess("shop", false)
		c.mustRun("rollout start checkout")
		c.mustRun("env policy --rollouts approval --approvals 1")
		time.Sleep(90 * time.Second)
		history := c.rollout().History()
		advice := regexp.MustCompile("`hoist (rollout promote .*)`").FindStringSubmatch(history[len(history)-1].Why)
		require.NotNil(c.t, advice)
		require.Contains(c.t, c.mustRun(advice[1]), "opened")
	})
}
