package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// startErrorRollout starts a rollout with a metric of the event failure, and returns the result of exposeUsers.
func (c *canary) startErrorRollout(metricOptions, noData string) (ofAll, ofCandidate []object) {
	c.mustRun("metric put errors --event failure --good down --window 5s --grace 1s --margin 10 " + metricOptions)
	c.mustRun("rollout start " + writeTempFile(c.t, "plan.yaml", `{name: checkout, flag: checkout, target: {variant: "on"},
	  steps: [{setWeight: 50}, {hold: 1m}],
	  analysis: {background: {metrics: [{name: errors, interval: 1s, outcomes: {metric: errors}`+noData+`}]}}}`))
	return c.exposeUsers()
}

// exposeUsers evaluates the flag for 400 users. It returns a failure of each user, and those of half of the candidate's users.
func (c *canary) exposeUsers() (ofAll, ofCandidate []object) {
	time.Sleep(time.Second)
	backend := &site{canary: c, handler: c.api, token: c.serverToken}
	for i := range 400 {
		units := object{"targetingKey": fmt.Sprint("user-", i)}
		ofAll = append(ofAll, object{"event": "failure", "units": units})
		if result := backend.post("/ofrep/v1/evaluate/flags/checkout", object{"context": units}); i%2 == 0 &&
			strings.Contains(result, `"value":true`) {
			ofCandidate = append(ofCandidate, ofAll[i])
		}
	}
	return ofAll, ofCandidate
}

// Where forged events count, they give every user a failure. That hides the difference, so the rollout waits.
func TestOutcomeMetric_VisitorsHideNoFailureOfABackendFlag(t *testing.T) {
	for name, test := range map[string]struct {
		from                    string
		isBehindEdge, isVisible bool
		want                    model.Phase
	}{
		"default":               {want: model.PhaseRolledBack},
		"default, behind edge":  {isBehindEdge: true, want: model.PhaseRolledBack},
		"default, visible flag": {isVisible: true, want: model.PhaseHolding},
		"servers, visible flag": {from: "--from servers", isVisible: true, want: model.PhaseRolledBack},
		"servers, behind edge":  {from: "--from servers", isBehindEdge: true, want: model.PhaseRolledBack},
		"any":                   {from: "--from any", isBehindEdge: true, want: model.PhaseHolding},
	} {
		t.Run(name, func(t *testing.T) {
			withCanary(t, func(c *canary) {
				handler := http.Handler(c.api)
				if test.isBehindEdge {
					c.useEdgeWithAuth()
					handler = c.edge
				}
				if test.isVisible {
					c.mustRun("flag set checkout --client-visible")
				}
				visitor, backend := c.openSite(handler, false), &site{canary: c, handler: handler, token: c.serverToken}
				forged, genuine := c.startErrorRollout(test.from, "")
				backend.post("/api/v1/events", object{"outcomes": genuine})
				visitor.post("/api/v1/events", object{"outcomes": forged})
				time.Sleep(2 * time.Minute)
				require.Equal(t, test.want, c.rollout().Phase, c.status())
			})
		})
	}
}

func TestOutcomeMetric_WaitsIfOnlyPagesSendItsEvent(t *testing.T) {
	for name, test := range map[string]struct {
		from, noData                 string
		isThroughOpenEdge, isWaiting bool
	}{
		"default":                    {isWaiting: true},
		"no data passes":             {noData: ", noData: pass", isWaiting: true},
		"no data fails":              {noData: ", noData: fail", isWaiting: true},
		"servers":                    {from: "--from servers", noData: ", noData: pass"},
		"default, edge without auth": {isThroughOpenEdge: true, isWaiting: true},
		"servers, edge without auth": {from: "--from servers", noData: ", noData: pass", isThroughOpenEdge: true, isWaiting: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCanary(t, func(c *canary) {
				visitor := c.openSite(c.api, false)
				if test.isThroughOpenEdge {
					visitor.handler = c.edge
				}
				_, failures := c.startErrorRollout(test.from, test.noData)
				visitor.post("/api/v1/events", object{"outcomes": failures})
				time.Sleep(3 * time.Minute)
				if !test.isWaiting {
					c.requireEnded(model.PhaseCompleted)
					return
				}
				require.True(t, c.rollout().Phase.Live(), c.status())
				require.Regexp(t, fmt.Sprintf(`ignored %d events "failure" .*hoist metric put errors --from any`, len(failures)),
					c.mustRun("rollout status checkout"))
			})
		})
	}
}

func TestOutcomeMetric_CountsPagesAfterTheAdvisedCommands(t *testing.T) {
	withCanary(t, func(c *canary) {
		visitor := c.openSite(c.api, false)
		_, failures := c.startErrorRollout("", "")
		visitor.post("/api/v1/events", object{"outcomes": failures})
		time.Sleep(3 * time.Minute)
		require.Regexp(t, "hoist metric put errors --from any.*--supersede", c.mustRun("rollout status checkout"))

		c.mustRun("metric put errors --from any")
		c.mustRun("rollout start checkout --supersede")
		_, failures = c.exposeUsers()
		visitor.post("/api/v1/events", object{"outcomes": failures})
		time.Sleep(3 * time.Minute)
		require.Contains(t, c.mustRun("rollout list"), "rolled")
	})
}
