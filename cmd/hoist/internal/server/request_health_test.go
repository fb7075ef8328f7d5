package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/transport/client"
)

// canary runs the CLI, a server, an edge and applications with the Go SDK in virtual time. Its flag is checkout.
type canary struct {
	*simulatedCluster
	cli         *cliBridge
	adminToken  string
	serverToken string
	random      *rand.Rand
	requests    sync.WaitGroup
}

func withCanary(t *testing.T, test func(c *canary)) {
	cli := startCLIBridge(t)
	synctest.Test(t, func(t *testing.T) {
		c := &canary{cli: cli, random: rand.New(rand.NewPCG(1, 2))}
		c.simulatedCluster = startSimulatedCluster(t, fsm.StateVersion, &application{})
		c.adminToken = c.createToken("admin", model.Grant{Kind: model.TokenAdmin, Role: model.RoleAdmin})
		c.serverToken = c.createToken("backend", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}})
		c.pager.isEnabled.Store(true)
		c.mustRun("flag create checkout --default off --enabled")
		defer c.requests.Wait()
		test(c)
	})
}

func (c *canary) run(line string) hoisttest.Result {
	synctest.Wait()
	return c.cli.runCommand(c.api.ServeHTTP, append(strings.Fields(line), "--token", c.adminToken)...)
}

func (c *canary) mustRun(line string) string {
	result := c.run(line)
	require.Zero(c.t, result.Code, result.Stderr)
	return result.Stdout + result.Stderr
}

func (c *canary) rollout() *model.Rollout {
	return slices.MaxFunc(c.environment().Rollouts(), func(a, b *model.Rollout) int { return cmp.Compare(a.Created, b.Created) })
}

func (c *canary) status() string { return sentence.Rollout(c.rollout(), sentence.Hindrances{}) }

func (c *canary) countEvents(action model.RolloutAction) (count int) {
	for _, e := range c.rollout().History() {
		if e.Action == action {
			count++
		}
	}
	return count
}

// connect opens a client with c.serverToken. crash ends it without a closing report.
func (c *canary) connect(name string, behindEdge bool) (sdk *client.Client, crash func()) {
	server := c.api
	if behindEdge {
		server = c.edge
	}
	link, web := c.serveInMemory(server)
	sdk, err := client.Open(c.t.Context(), client.Config{
		Addr: "http://localhost", HTTPClient: web, Environment: "dev", Application: name, Token: c.serverToken,
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { sdk.Close() })
	return sdk, func() { link.setCut(true); sdk.Close() }
}

// useNewToken creates the token with which further processes connect, and returns its ID.
func (c *canary) useNewToken(name string, scope ...string) (id string) {
	id = fmt.Sprintf("token%07d", len(c.log.store.State().Tokens(fsm.DefaultTenant)))
	c.serverToken = c.createToken(id, model.Grant{Kind: model.TokenServer, Name: name, Environments: []string{"dev"}, Scope: scope})
	synctest.Wait() // for the edge to receive the token
	return id
}

// startProcess connects a client that counts requests.
func (c *canary) startProcess(name string, behindEdge bool) (sdk *client.Client, crash func()) {
	sdk, crash = c.connect(name, behindEdge)
	require.NoError(c.t, sdk.CountRequest(c.t.Context(), func(context.Context) error { return nil }))
	time.Sleep(6 * time.Second) // an edge relays the status within 5 s
	return sdk, crash
}

// behaviour is how the requests of a variant end.
type behaviour struct {
	failures float64
	latency  time.Duration
}

var healthyRequests = behaviour{0.002, 50 * time.Millisecond}

// serve handles 25 requests a second of 5,000 users, until the time has passed or the rollout has ended.
func (c *canary) serve(sdk *client.Client, limit time.Duration, on, off behaviour) {
	for end := time.Now().Add(limit); time.Now().Before(end) && c.rollout().Phase.Live(); time.Sleep(40 * time.Millisecond) {
		user, luck := evaluator.NewContext(fmt.Sprint("user-", c.random.IntN(5000))), c.random.Float64()
		c.requests.Go(func() {
			sdk.CountRequest(c.t.Context(), func(ctx context.Context) error {
				b := off
				if sdk.WithContext(ctx).Bool("checkout", false, user) {
					b = on
				}
				if time.Sleep(b.latency); luck < b.failures {
					return errors.New("checkout failed")
				}
				return nil
			})
		})
	}
}

// requireEnded checks the phase of the rollout, and what all users get.
func (c *canary) requireEnded(phase model.Phase) {
	require.Equal(c.t, phase, c.rollout().Phase, c.status())
	time.Sleep(time.Second)
	for n := range 100 {
		require.Equal(c.t, phase == model.PhaseCompleted, c.sdk.Bool("checkout", false, evaluator.NewContext(fmt.Sprint("user-", n))))
	}
}

func TestRequestHealth_RollsBackAndCompletesAfterAFix(t *testing.T) {
	for symptom, bad := range map[string]behaviour{
		"failed":                     {0.2, 50 * time.Millisecond},
		"took over 50 ms":            {0, 150 * time.Millisecond},
		"had no response after 30 s": {0, 2 * time.Minute},
	} {
		t.Run(symptom, func(t *testing.T) {
			withCanary(t, func(c *canary) {
				sdk, _ := c.startProcess("shop", true)
				c.mustRun("rollout start checkout --hold 10s")
				c.serve(sdk, time.Minute, bad, healthyRequests)
				c.requireEnded(model.PhaseRolledBack)
				require.Contains(c.t, c.status(), "of requests with on "+symptom)
				require.Contains(c.t, sentence.Outcome(c.rollout(), ""), "at 10 %")

				c.mustRun("rollout retry checkout")
				c.serve(sdk, 10*time.Minute, healthyRequests, healthyRequests)
				c.requireEnded(model.PhaseCompleted)
				require.NotContains(c.t, c.mustRun("rollout explain checkout"), "Mismatch")
				require.Contains(c.t, c.mustRun("rollout start checkout"), "nothing to roll out")
			})
		})
	}
}

func TestRequestHealth_WaitsThroughASharedOutageAndChecksFullWeight(t *testing.T) {
	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		c.mustRun("rollout start checkout --steps 50%,100 --hold 1m")
		time.Sleep(30 * time.Second)
		require.Contains(c.t, c.status(), "0 of 100 requests")

		outage := behaviour{0.3, 50 * time.Millisecond}
		c.serve(sdk, 2*time.Minute, outage, outage)
		require.Contains(c.t, c.status(), "Both variants fail")
		require.Equal(c.t, 1, c.countEvents(model.RolloutActionAlarm))

		c.serve(sdk, 80*time.Second, healthyRequests, healthyRequests)
		require.Equal(c.t, model.All, c.rollout().Weight)
		c.serve(sdk, time.Minute, behaviour{0, time.Second}, healthyRequests)
		c.requireEnded(model.PhaseRolledBack)
		require.Contains(c.t, c.status(), "at the previous weight")
	})
}

func TestRequestHealth_WaitsWhileTheApplicationKeepsCrashing(t *testing.T) {
	for _, behindEdge := range []bool{false, true} {
		t.Run(fmt.Sprint("behind an edge: ", behindEdge), func(t *testing.T) {
			withCanary(t, func(c *canary) {
				survivor, _ := c.startProcess("shop", behindEdge)
				c.startAtHalf("2m")
				for range 8 {
					sdk, crash := c.startProcess("shop", behindEdge)
					c.serve(sdk, 15*time.Second, healthyRequests, healthyRequests)
					crash()
					time.Sleep(time.Second)
				}
				c.serve(survivor, 6*time.Minute, healthyRequests, healthyRequests)
				require.Contains(c.t, c.status(), "repeated crashes of shop")
				require.Equal(c.t, 1, c.countEvents(model.RolloutActionAlarm))
				page, _ := c.pager.summaries.Load(c.rollout().Owner())
				require.Contains(c.t, page, "hoist rollout abort "+c.rollout().ID)

				c.serve(survivor, 5*time.Minute, healthyRequests, healthyRequests)
				c.requireEnded(model.PhaseCompleted)
			})
		})
	}
}

func TestRequestHealth_WaitsWhileOneOfTwoApplicationsIsSilent(t *testing.T) {
	withCanary(t, func(c *canary) {
		shop, _ := c.startProcess("shop", false)
		mailer, silenceMailer := c.startProcess("mailer", true)
		c.startAtHalf("2m")
		c.serve(mailer, 10*time.Second, healthyRequests, healthyRequests)
		silenceMailer()
		c.serve(shop, 3*time.Minute, healthyRequests, healthyRequests)
		require.Contains(c.t, c.status(), "mailer has stopped reporting")
		require.Equal(c.t, 1, c.countEvents(model.RolloutActionWarn))

		c.startProcess("mailer", true)
		c.serve(shop, time.Minute, healthyRequests, healthyRequests)
		c.requireEnded(model.PhaseCompleted)
	})
}

func TestRequestHealth_IgnoresRecycledWorkersAndOtherApplications(t *testing.T) {
	withCanary(t, func(c *canary) {
		_, loseOldProcess := c.startProcess("shop", false)
		c.startAtHalf("2m")
		loseOldProcess()
		for range 6 {
			worker, _ := c.startProcess("shop", false)
			_, crashOther := c.startProcess("reports", false)
			c.serve(worker, 15*time.Second, healthyRequests, healthyRequests)
			worker.Close()
			crashOther()
		}
		c.requireEnded(model.PhaseCompleted)
	})
}

func TestRequestHealth_IgnoresCrashesOnlyIfTheScopeExcludesTheFlag(t *testing.T) {
	for scope, want := range map[string]model.Phase{"key:search-*": model.PhaseCompleted, "key:check*": model.PhaseHolding} {
		t.Run(scope, func(t *testing.T) {
			withCanary(t, func(c *canary) {
				c.useNewToken("app")
				shop, _ := c.startProcess("server", false)
				c.useNewToken("app", scope)
				c.startAtHalf("90s")
				for range 6 {
					_, crash := c.startProcess("server", false)
					crash()
					c.serve(shop, 15*time.Second, healthyRequests, healthyRequests)
				}
				require.Equal(c.t, want, c.rollout().Phase, c.status())
			})
		})
	}
}

func TestRolloutStart_BuiltInPlanNeedsCountsOrNoAnalysis(t *testing.T) {
	withCanary(t, func(c *canary) {
		for options, want := range map[string]string{
			"checkout":                            "flags.Middleware(handler)",
			"checkout --dry-run":                  "--no-analysis",
			"checkout --steps 50,10":              "rising percentages",
			"checkout --steps half":               "invalid percentage",
			"checkout --hold 0s":                  "above 0",
			"checkout --variant=":                 "--variant is empty",
			"checkout --allow 5xx":                "expected page-errors, 4xx, redirects",
			"checkout --allow slow --no-analysis": "compares no requests",
			"chekout":                             "not found",
			"plan.yaml":                           "no such file",
		} {
			result := c.run("rollout start " + options)
			require.NotZero(c.t, result.Code, options)
			require.Contains(c.t, result.Stderr, want, options)
		}
		require.Empty(c.t, c.environment().Rollouts())

		c.mustRun("rollout start checkout --no-analysis")
		time.Sleep(19 * time.Minute)
		require.Equal(c.t, model.PhaseHolding, c.rollout().Phase)
		time.Sleep(2 * time.Minute)
		c.requireEnded(model.PhaseCompleted)
		require.Contains(c.t, c.mustRun("rollout start checkout"), "nothing to roll out")
	})
}

// startAtHalf starts a rollout with the request check of the built-in plan, which completes after one hold at 50 %.
func (c *canary) startAtHalf(hold string) {
	c.mustRun("rollout start -f " + writeTempFile(c.t, "plan.yaml", `{kind: RolloutPlan, name: checkout, flag: checkout,
  target: {variant: "on"}, steps: [{setWeight: 50}, {hold: `+hold+`}], progressDeadline: 1h, onDeadline: pause,
  analysis: {background: {metrics: [{name: requests, requests: {}}]}}}`))
}
