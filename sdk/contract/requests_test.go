package contract

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// canaryFlags has splits as rollouts create them. The candidate is on, and every context with a key gets it.
const canaryFlags = `{"flags": [
	{"key": "canary", "type": "boolean", "enabled": true, "off": "off", "clientVisible": true,
	 "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
	 "rules": [{"id": "staff", "if": [{"attribute": "targetingKey", "operator": "in", "values": ["staff"]}], "then": {"variant": "off"}}],
	 "default": {"split": {"missing": "off", "weights": [{"variant": "on", "weight": 100000}, {"variant": "off", "weight": 0}]}}},
	{"key": "canary-by-account", "type": "boolean", "enabled": true, "off": "off",
	 "variants": [{"key": "off", "value": false}, {"key": "on", "value": true}],
	 "default": {"split": {"by": "account", "missing": "on",
	  "weights": [{"variant": "on", "weight": 100000}, {"variant": "off", "weight": 0}]}}},
	{"key": "dependent", "type": "boolean", "enabled": true, "off": "off", "default": {"variant": "on"},
	 "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}], "prerequisites": [{"flag": "canary", "variants": ["on"]}]}
]}`

// addCountedLabels gives each canary flag a label of its own, so that the client counts without a rollout that would react to the counts.
func addCountedLabels(f *frame) []*frame {
	for _, r := range f.GetSnapshot().GetRecords() {
		if strings.HasPrefix(r.GetKey(), "canary") {
			labelled := fmt.Appendf(nil, `"default":{"label":%q,`, countedLabelOf(r.GetKey()))
			r.Body = bytes.Replace(r.GetBody(), []byte(`"default":{`), labelled, 1)
		}
	}
	return []*frame{f}
}

func countedLabelOf(flag string) string { return "rollout/" + flag + "/1.0+requests" }

func (s *scenario) startCanaryClient(reportUse bool) *client {
	s.Helper()
	s.applyDefinitions(canaryFlags)
	s.proxy.injectFaults(faults{editFrame: addCountedLabels})
	return s.startReadyClient(object{"application": "shop", "reportUse": reportUse})
}

func booleanEvaluation(flag string, context object) object {
	return object{"flag": flag, "type": "boolean", "default": false, "context": context}
}

func (c *client) beginJob(id string, evaluations ...object) {
	c.s.Helper()
	c.mustRequest("beginRequest", object{"id": id, "evaluations": evaluations})
}

// endJob also checks that the wrapper passes on the job's result or exception.
func (c *client) endJob(id, outcome string) {
	c.s.Helper()
	want := serviceMessage{Value: "done"}
	if outcome == "throw" {
		want = serviceMessage{Error: "job failed"}
	}
	require.Equal(c.s, want, c.tryRequest("endRequest", object{"id": id, "outcome": outcome}))
}

func (c *client) runJob(outcome string, evaluations ...object) {
	c.s.Helper()
	c.beginJob("job", evaluations...)
	c.endJob("job", outcome)
}

type requestGroup struct {
	flag, variant string
	group         int // -1 for without_key
}

type requestTotals struct{ requests, hanging, failed uint32 }

func candidateGroup(flag, key string) requestGroup {
	return requestGroup{flag, "on", int(evaluator.Bucket("requests", key) >> 28)}
}

// sentRequestCounts returns the sum of all reports, and checks their format.
func (s *scenario) sentRequestCounts() map[requestGroup]requestTotals {
	s.Helper()
	sums := map[requestGroup]requestTotals{}
	add := func(key requestGroup, requests, hanging, failed uint32) {
		sums[key] = requestTotals{sums[key].requests + requests, sums[key].hanging + hanging, sums[key].failed + failed}
	}
	for _, report := range recordedMessages[*hoistv1.ReportUseRequest](s.proxy) {
		for _, entry := range report.GetRequests() {
			alone := &hoistv1.ReportUseRequest{Environment: report.GetEnvironment(), Requests: report.GetRequests()}
			require.True(s, proto.Equal(alone, report), "request counts have a call of their own")
			require.Equal(s, []string{"shop", countedLabelOf(entry.GetFlag())}, []string{entry.GetApplication(), entry.GetLabel()})
			require.True(s, entry.GetClassified())
			if n := entry.GetWithoutKey(); n > 0 {
				add(requestGroup{entry.GetFlag(), entry.GetVariant(), -1}, n, 0, 0)
			}
			for _, g := range entry.GetGroups() {
				add(requestGroup{entry.GetFlag(), entry.GetVariant(), int(g.GetGroup())}, countRequests(g), g.GetHanging(), g.GetFailed())
			}
		}
	}
	return sums
}

func countRequests(g *hoistv1.RequestGroup) uint32 {
	requests := g.GetHanging()
	for _, n := range g.GetDurations() {
		requests += n
	}
	return requests
}

// sentCountsOf returns the sums of a flag's counts that are not zero, by names such as "on keyless failed".
func (s *scenario) sentCountsOf(flag string) map[string]uint32 {
	sums := map[string]uint32{}
	addGroups := func(name string, groups []*hoistv1.RequestGroup) {
		for _, g := range groups {
			sums[name] += countRequests(g)
			sums[name+" failed"] += g.GetFailed()
			sums[name+" abandoned"] += g.GetAbandoned()
			sums[name+" 4xx"] += g.GetClientErrors()
			sums[name+" redirects"] += g.GetRedirects()
		}
	}
	for _, entry := range s.sentEntriesOf(flag) {
		addGroups(entry.GetVariant(), entry.GetGroups())
		addGroups(entry.GetVariant()+" keyless", entry.GetKeyless())
		sums[entry.GetVariant()+" without key"] += entry.GetWithoutKey()
		sums["other"] += entry.GetOtherRequests()
		sums["other failed"] += entry.GetOtherFailed()
	}
	maps.DeleteFunc(sums, func(_ string, n uint32) bool { return n == 0 })
	return sums
}

func (s *scenario) sentEntriesOf(flag string) (entries []*hoistv1.RequestCounts) {
	for _, report := range recordedMessages[*hoistv1.ReportUseRequest](s.proxy) {
		entries = append(entries, report.GetRequests()...)
	}
	return slices.DeleteFunc(entries, func(entry *hoistv1.RequestCounts) bool { return entry.GetFlag() != flag })
}

func TestRequests_CountKeylessAndOtherRequests(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		for _, outcome := range []string{"ok", "ok", "throw"} {
			c.runJob(outcome, booleanEvaluation("canary", object{}), booleanEvaluation("canary-by-account", object{}))
		}
		c.runJob("fail", booleanEvaluation("canary", userContext("ann")))
		c.runJob("ok", booleanEvaluation("payments", userContext("ann")))
		c.flush()
		require.Equal(s, map[string]uint32{
			"on": 1, "on failed": 1, "off without key": 3, "off keyless": 3, "off keyless failed": 1, "other": 4, "other failed": 1,
		}, s.sentCountsOf("canary"))
		require.Equal(s, map[string]uint32{
			"on": 3, "on failed": 1, "on keyless": 3, "on keyless failed": 1, "other": 2, "other failed": 1,
		}, s.sentCountsOf("canary-by-account"))
		for _, entry := range s.sentEntriesOf("canary-by-account") {
			for _, keyless := range entry.GetKeyless() {
				repeats := func(g *hoistv1.RequestGroup) bool { return proto.Equal(g, keyless) }
				require.True(s, slices.ContainsFunc(entry.GetGroups(), repeats), "the server subtracts keyless from the same group")
			}
		}
	})
}

func TestRequests_ReportOtherRequestsOfUnevaluatedFlag(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		c.runJob("throw", booleanEvaluation("payments", userContext("ann")))
		c.flush()
		require.Empty(s, s.sentRequestCounts())
		require.Equal(s, map[string]uint32{"other": 1, "other failed": 1}, s.sentCountsOf("canary-by-account"))
		require.Equal(s, "on", s.sentEntriesOf("canary-by-account")[0].GetVariant())
		require.NotRegexp(s, "rejected|unhealthy request", strings.Join(c.exitAndGrepLog(""), "\n"))
	})
}

func TestRequests_LogFirstFailuresAndEvaluationOutsideRequest(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		c.evaluateBooleanForAnn("canary-by-account") // the application does not count requests yet
		for range 5 {
			c.runJob("throw", booleanEvaluation("canary", userContext("ann")))
			c.evaluateBooleanForAnn("canary")
		}
		log := strings.Join(c.exitAndGrepLog("flag canary"), "\n")
		for text, want := range map[string]int{
			"unhealthy request for flag canary: kind=failed variant=on duration=": 3,
			"unhealthy request for flag canary-by-account: kind=other ":           3,
			"flag canary was evaluated outside a request":                         1,
			"flag canary-by-account was evaluated outside a request":              0,
		} {
			require.Equal(s, want, strings.Count(log, text), "%q in:\n%s", text, log)
		}
	})
}

func TestRequests_FlushMarksIdleUntilNextRequest(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		idle := func() bool {
			var newest *hoistv1.ClientStatus
			for _, report := range recordedMessages[*hoistv1.ReportUseRequest](s.proxy) {
				if report.GetStatus().GetSequence() > newest.GetSequence() {
					newest = report.GetStatus()
				}
			}
			return newest.GetIdle()
		}
		for range 2 {
			c.beginJob("job", booleanEvaluation("canary", userContext("ann")))
			waitFor(s, "a status that is not idle", func() bool { return !idle() })
			c.flush()
			require.False(s, idle(), "a request is running")
			c.endJob("job", "ok")
			c.flush() // without pending usage
			require.True(s, idle())
		}
	})
}

func TestRequests_CountOncePerRollout(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		ann, keyless := booleanEvaluation("canary", userContext("ann")), booleanEvaluation("canary", object{})
		c.beginJob("concurrent", booleanEvaluation("canary", userContext("üser-3")))
		c.runJob("ok", ann, ann, booleanEvaluation("canary", userContext("bob")))
		c.runJob("ok", keyless, ann)
		c.runJob("fail", booleanEvaluation("dependent", userContext("ann")))
		c.runJob("throw", ann, booleanEvaluation("canary-by-account", object{"targetingKey": "ann", "account": 7}))
		c.runJob("throw", keyless, keyless)

		// None of these evaluations count.
		c.evaluateBooleanForAnn("canary-by-account")
		c.runJob("throw",
			booleanEvaluation("canary", userContext("staff")),
			booleanEvaluation("payments", userContext("ann")),
			object{"flag": "canary", "type": "string", "default": "", "context": userContext("ann")},
			object{"flag": "dependent", "type": "string", "default": "", "context": userContext("ann")},
			object{"context": userContext("ann")})

		c.endJob("concurrent", "ok")
		c.flush()
		require.Equal(s, map[requestGroup]requestTotals{
			candidateGroup("canary", "ann"):          {requests: 4, failed: 2},
			candidateGroup("canary", "üser-3"):       {requests: 1},
			candidateGroup("canary-by-account", "7"): {requests: 1, failed: 1},
			{"canary", "off", -1}:                    {requests: 1},
		}, s.sentRequestCounts())
		s.requireNoAttributeValueSent()
	})
}

func TestRequests_SpreadKeylessCandidateAndReportAtExit(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		for range 20 {
			c.runJob("ok", booleanEvaluation("canary-by-account", userContext("ann")))
		}
		c.exit()
		waitFor(s, "20 requests in groups", func() bool {
			var requests uint32
			for key, totals := range s.sentRequestCounts() {
				require.GreaterOrEqual(s, key.group, 0)
				requests += totals.requests
			}
			return requests == 20
		})
		require.Greater(s, len(s.sentRequestCounts()), 1)
	})
}

func TestRequests_ReportHangingJobAndItsLateFailure(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, group := s.startCanaryClient(true), candidateGroup("canary", "ann")
		c.beginJob("hanging", booleanEvaluation("canary", userContext("ann")))
		waitFor(s, "a periodic report", func() bool { return len(s.sentRequestCounts()) > 0 })
		require.Equal(s, requestTotals{requests: 1, hanging: 1}, s.sentRequestCounts()[group])
		c.endJob("hanging", "throw")
		c.flush()
		require.Equal(s, requestTotals{requests: 1, hanging: 1, failed: 1}, s.sentRequestCounts()[group])
	})
}

func TestRequests_AreNotRetried(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(true)
		s.proxy.injectFaults(faults{respond: respondUnavailable, onlyProcedure: "ReportUse"})
		c.runJob("ok", booleanEvaluation("canary", userContext("ann")))
		waitFor(s, "a periodic report", func() bool { return len(s.sentRequestCounts()) > 0 })
		s.proxy.clearFaults()
		c.flush()
		c.exit()
		require.Equal(s, map[requestGroup]requestTotals{candidateGroup("canary", "ann"): {requests: 1}}, s.sentRequestCounts())
	})
}

func TestRequests_AreNotSentWithoutReportUse(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startCanaryClient(false)
		c.runJob("throw", booleanEvaluation("canary", userContext("ann")))
		c.runJob("fail", booleanEvaluation("canary", userContext("ann")))
		c.exit()
		require.Empty(s, recordedMessages[*hoistv1.ReportUseRequest](s.proxy))
	})
}

const requestsPlan = `kind: RolloutPlan
name: button
flag: button
target: {variant: blue}
generate: {list: [50, 100], hold: 10m}
analysis:
  background:
    metrics:
      - {name: requests, requests: {}}
`

func TestRequests_RollBackFailingCandidate(t *testing.T) {
	forEachInProcessSDK(t, (*scenario).rollBackFailingCandidate)
}

func TestRequests_RollBackFailingCandidateBehindEdge(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.proxy = newFaultProxy(s.T, s.startEdge())
		s.rollBackFailingCandidate()
	})
}

func (s *scenario) rollBackFailingCandidate() {
	c := s.startReadyClient(nil)
	announced := func() bool {
		return slices.ContainsFunc(recordedMessages[*hoistv1.ReportUseRequest](s.proxy), func(r *hoistv1.ReportUseRequest) bool {
			return r.GetStatus().GetCountsRequests()
		})
	}
	s.waitForStatusReport()
	require.False(s, announced())
	c.runJob("ok", booleanEvaluation("payments", userContext("ann")))
	waitFor(s, "a status with counts_requests", announced)
	c.flush()

	plan := s.tempFilePath() + ".yaml"
	require.NoError(s, os.WriteFile(plan, []byte(requestsPlan), 0o600))
	s.runCLI("rollout start -f " + plan)
	counted := func() bool {
		return strings.HasSuffix(c.evaluate("button", "string", userContext("ann")).Label, "+requests")
	}
	waitFor(s, "the rollout", counted)
	users := 0
	waitFor(s, "the rollback", func() bool {
		for range 5 {
			users++
			user := userContext(fmt.Sprint("user-", users))
			outcome := map[string]string{"red": "ok", "blue": "throw"}[c.evaluate("button", "string", user).Variant]
			c.runJob(outcome, object{"flag": "button", "type": "string", "default": "", "context": user})
		}
		c.runJob("ok", booleanEvaluation("payments", userContext("ann"))) // an other request
		return !counted()
	})
	for i := range 20 {
		require.Equal(s, "red", c.evaluate("button", "string", userContext(fmt.Sprint("user-", i))).Variant)
	}
	require.Empty(s, c.exitAndGrepLog("rejected"))
}
