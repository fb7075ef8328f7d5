package contract

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// startColourExperimentOnButton splits the flag button.
func (s *scenario) startColourExperimentOnButton(options string) {
	s.Helper()
	s.runCLI("metric put sales --event purchase")
	s.runCLI("experiment create colour --flag button --split red,blue --metric sales " + options)
	s.runCLI("experiment start colour")
}

// eventResults returns how many events the server has processed, by result.
func (s *scenario) eventResults() map[string]int {
	results := map[string]int{}
	for _, response := range recordedMessages[*hoistv1.RecordEventsResponse](s.proxy) {
		for _, r := range response.GetResults() {
			results[r.GetResult()] += int(r.GetEvents())
		}
	}
	return results
}

// waitForCountedEvents waits until the client has sent n distinct events, and the server has counted them. The server may also report a
// retry as counted, if its clock correction gives the event an earlier time.
func (s *scenario) waitForCountedEvents(n int) {
	s.Helper()
	sent := 0
	waitFor(s, fmt.Sprintf("%d counted events", n), func() bool {
		exposures, outcomes := s.sentEvents()
		sent = len(exposures) + len(outcomes)
		return sent >= n && s.eventResults()["counted"] >= n
	})
	require.Equal(s, n, sent, "a retry has the same ID and time")
}

// sentEvents returns the events that the client has sent, without retries.
func (s *scenario) sentEvents() (exposures []*hoistv1.ExposureEvent, outcomes []*hoistv1.OutcomeEvent) {
	for _, request := range recordedMessages[*hoistv1.RecordEventsRequest](s.proxy) {
		exposures, outcomes = appendNew(exposures, request.GetExposures()), appendNew(outcomes, request.GetOutcomes())
	}
	return exposures, outcomes
}

// appendNew appends the messages of a batch that no earlier batch had.
func appendNew[M proto.Message](earlier, batch []M) []M {
	all := earlier
	for _, m := range batch {
		if !slices.ContainsFunc(earlier, func(known M) bool { return proto.Equal(known, m) }) {
			all = append(all, m)
		}
	}
	return all
}

func (s *scenario) requireNoAttributeValueSent() {
	s.Helper()
	for _, m := range recordedMessages[proto.Message](s.proxy) {
		require.NotContains(s, prototext.Format(m), privateValue)
	}
}

// variantCounts returns the evaluations of a flag that the server has counted.
func (s *scenario) variantCounts(flag string) map[string]uint64 {
	s.Helper()
	var usage hoistv1.GetUsageResponse
	require.NoError(s, protojson.Unmarshal([]byte(s.runCLI("flag usage -o json "+flag)), &usage))
	return usage.GetFlag().GetVariants()
}

// waitForUsage waits until the server has counted as many evaluations of a flag as expected, and compares their variants.
func (s *scenario) waitForUsage(flag string, want map[string]uint64) {
	s.Helper()
	var got map[string]uint64
	waitFor(s, "a usage report", func() bool {
		return slices.ContainsFunc(recordedMessages[*hoistv1.ReportUseRequest](s.proxy), func(r *hoistv1.ReportUseRequest) bool {
			return r.GetUsage() != nil
		})
	})
	waitFor(s, "the usage of "+flag, func() bool {
		got = s.variantCounts(flag)
		return sumCounts(got) >= sumCounts(want)
	})
	require.Equal(s, want, got)
}

// waitForStatusReport waits until the server knows the client, so that a wait for confirmations includes it.
func (s *scenario) waitForStatusReport() {
	s.Helper()
	waitFor(s, "the first status", func() bool { return len(recordedMessages[*hoistv1.ReportUseResponse](s.proxy)) > 0 })
}

func sumCounts(counts map[string]uint64) (total uint64) {
	for _, n := range counts {
		total += n
	}
	return total
}

func TestEvents_OutcomesCarryConfiguredUnits(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"units": []string{"account", "/team/id", "absent"}})
		c.track("purchase", object{"targetingKey": "ann", "account": 7, "team": object{"id": "red"}, "email": privateValue}, 1)
		c.flush()
		_, outcomes := s.sentEvents()
		require.Len(s, outcomes, 1)
		require.Equal(s, map[string]string{"targetingKey": "ann", "account": "7", "/team/id": "red"}, outcomes[0].GetUnits())
	})
}

func TestEvents_ExposuresAndOutcomesAreCounted(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("--split-by account --breakdown country,plan")
		s.applyDefinitions(`{"flags": [{"key": "dependent", "type": "string", "enabled": true, "variants": [{"key": "v", "value": "v"}],
			"prerequisites": [{"flag": "button", "variants": ["red", "blue"]}], "default": {"variant": "v"}}]}`)
		c := s.startReadyClient(object{"exposureAttributes": []string{"country", "email"}})
		customer := func(account any) object {
			return object{"targetingKey": "ann", "account": account, "email": privateValue, "country": "SE", "plan": "pro"}
		}
		variant := c.evaluate("button", "string", customer("direct")).Variant
		c.evaluate("button", "string", customer("direct"))
		c.evaluate("dependent", "string", customer(7))
		c.evaluate("button", "number", customer("type mismatch"))
		c.evaluate("banner", "string", customer("no experiment"))
		c.track("purchase", customer("direct"), 19.5)
		s.waitForCountedEvents(3) // without a flush

		c.flush()
		exposures, outcomes := s.sentEvents()
		require.Len(s, exposures, 2)
		require.Equal(s, []string{"button", variant, "experiment/colour"}, []string{
			exposures[0].GetFlag(), exposures[0].GetVariant(), exposures[0].GetLabel(),
		})
		require.Equal(s, map[string]string{"account": "direct"}, exposures[0].GetUnits())
		require.Equal(s, map[string]string{"country": "SE"}, exposures[0].GetAttributes(), "only what is both allowed and declared")
		require.Equal(s, map[string]string{"account": "7"}, exposures[1].GetUnits(), "the prerequisite")
		require.Len(s, outcomes, 1)
		require.Equal(s, map[string]string{"targetingKey": "ann", "account": "direct"}, outcomes[0].GetUnits())
		require.Equal(s, 19.5, outcomes[0].GetValue())
		require.NotEmpty(s, outcomes[0].GetId())
		s.requireNoAttributeValueSent()
	})
}

func TestEvents_AreResentUnchanged(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("")
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{onlyProcedure: "Record", respond: respondUnavailable})
		c.evaluate("button", "string", userContext("ann"))
		c.track("purchase", userContext("ann"), 1)
		require.False(s, c.mustRequest("flush", nil).Accepted)

		s.proxy.injectFaults(faults{loseResponse: "Record"})
		s.waitForCountedEvents(2)
		s.proxy.clearFaults()
		c.flush()
		results := s.eventResults()
		require.GreaterOrEqual(s, results["counted"]+results["repeated"], 4, "both events arrive again: %v", results)
		s.waitForCountedEvents(2)
	})
}

func TestUsage_IsReportedPeriodically(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"application": "shop"})
		for _, key := range []string{"ann", "ann", "zoe"} {
			c.evaluate("checkout", "boolean", userContext(key))
		}
		c.evaluate("chekout", "boolean", object{"targetingKey": "ann", "age": 30, "roles": []string{privateValue}})
		s.waitForUsage("checkout", map[string]uint64{"on": 2, "off": 1})
		require.Empty(s, s.variantCounts("payments"), "prerequisites are not counted")
		require.Regexp(s, `chekout .* 1 +shop`, s.runCLI("flag usage --unknown"))
		attributes := s.runCLI("flag usage --attributes")
		for _, pattern := range []string{`age +number`, `email +string`, `roles +list`, `targetingKey +string`} {
			require.Regexp(s, pattern, attributes)
		}
		s.requireNoAttributeValueSent()
	})
}

func TestUsage_RetryCountsOnce(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{loseResponse: "ReportUse"})
		c.evaluateBooleanForAnn("checkout")
		c.mustRequest("flush", nil)
		s.waitForUsage("checkout", map[string]uint64{"on": 1})
		c.evaluate("checkout", "boolean", userContext("zoe"))
		s.proxy.clearFaults()
		c.flush()
		s.waitForUsage("checkout", map[string]uint64{"on": 1, "off": 1})

		var batches []*hoistv1.UsageBatch
		for _, report := range recordedMessages[*hoistv1.ReportUseRequest](s.proxy) {
			if report.GetUsage() != nil {
				batches = append(batches, report.GetUsage())
			}
		}
		require.True(s, proto.Equal(batches[0].GetId(), batches[1].GetId()))
		require.Equal(s, []bool{false, true}, []bool{batches[0].GetRetry(), batches[1].GetRetry()})
	})
}

func TestUsage_HonorsReportingOptions(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"reportUse": false, "sampleContexts": true})
		c.evaluateBooleanForAnn("checkout")
		c.flush()
		c.exit()
		require.Empty(s, recordedMessages[*hoistv1.ReportUseRequest](s.proxy))
		require.Nil(s, s.proxy.streamRequests()[0].GetClient())
		require.False(s, s.proxy.streamRequests()[0].GetReportsUse())

		c = s.startReadyClient(object{"sampleContexts": true})
		c.evaluateBooleanForAnn("checkout")
		c.flush()
		s.waitForUsage("checkout", map[string]uint64{"on": 1})
		var samples [][]byte
		for _, report := range recordedMessages[*hoistv1.ReportUseRequest](s.proxy) {
			for _, part := range report.GetUsage().GetApplications() {
				samples = append(samples, part.GetSampledContexts()...)
			}
		}
		require.NotEmpty(s, samples)
		require.JSONEq(s, s.encodeJSON(userContext("ann")), string(samples[0]))
	})
}

func TestDelivery_KillIsConfirmed(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"application": "shop", "applicationVersion": "1.2.3", "instance": "pod-1"})
		s.waitForStatusReport()
		s.runCLI("flag kill payments --wait-for clients")
		c.requireVariant("payments", "off")
		require.Regexp(s, `shop.* on pod-1 .*`+s.sdk.name, s.runCLI("clients"))
		require.Equal(s, "1.2.3", s.proxy.streamRequests()[0].GetClient().GetApplicationVersion())
		if s.sdk.name != "go" { // Go reports the version of the module
			require.Regexp(s, `^`+regexp.QuoteMeta(strings.Split(strings.TrimSpace(readRepoFile(s.T, "VERSION")), "-")[0]),
				s.proxy.streamRequests()[0].GetClient().GetSdkVersion())
		}
		c.exit()
		waitFor(s, "the client to leave the list", func() bool { return !strings.Contains(s.runCLI("clients"), "pod-1") })
	})
}

func TestExit_SendsEventsAndUsage(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("")
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{onlyProcedure: "Record", respond: respondUnavailable})
		variant := c.evaluate("button", "string", userContext("ann")).Variant
		waitFor(s, "a failed attempt", func() bool { exposures, _ := s.sentEvents(); return len(exposures) > 0 })
		s.proxy.clearFaults()
		c.track("purchase", userContext("ann"), 1)
		c.exit()
		s.waitForCountedEvents(2)
		s.waitForUsage("button", map[string]uint64{variant: 1})
		if s.sdk.remote {
			return // it is not listed as a client
		}
		reports := recordedMessages[*hoistv1.ReportUseRequest](s.proxy)
		require.True(s, slices.ContainsFunc(reports, func(r *hoistv1.ReportUseRequest) bool { return r.GetStatus().GetClosing() }))
	})
}

func TestExit_HangingServerLogsLostEvents(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{respond: neverRespond})
		c.track("purchase", userContext("ann"), 1)
		require.NotEmpty(s, c.exitAndGrepLog("events"))
	})
}

func TestClose_KeepsServingAndIsIdempotent(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"staleAfterMs": waitTimeout.Milliseconds()})
		c.mustRequest("close", nil)
		c.mustRequest("close", nil)
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		require.NotEmpty(s, c.tryRequest("waitCurrent", object{"timeoutMs": 10 * waitTimeout.Milliseconds()}).Error)
		c.track("purchase", userContext("ann"), 1)
		require.Len(s, c.exitAndGrepLog("closed"), 1, "the lost outcome is logged")
	})
}

func TestClose_GetterWarnsOnceWhenFlagsAreStale(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"staleAfterMs": 5000})
		c.mustRequest("close", nil)
		waitFor(s, "stale flags", func() bool { return c.evaluateBooleanForAnn("checkout").Stale })
		c.requireVariant("checkout", "on")
		c.mustRequest("close", nil)
		c.requireVariant("search", "on")
		require.Len(s, c.exitAndGrepLog("closed but still in use"), 1)
	})
}

func TestProvider_ShutdownFlushesGivenClientAndLeavesItRunning(t *testing.T) {
	takesClient := slices.DeleteFunc(inProcessSDKs(), func(s sdk) bool { return s.name == "go" }) // Go's provider creates its client
	forEachSDK(t, takesClient, onSharedServer(func(s *scenario) {
		c := s.startReadyClient(object{"instance": "pod-1"})
		s.waitForStatusReport()
		c.mustRequest("cycleProvider", nil)
		s.runCLI("flag kill payments --wait-for clients")
		c.requireVariant("payments", "off")
		require.Contains(s, s.runCLI("clients"), "pod-1")

		c.mustRequest("cycleProvider", nil)
		c.crash()
		s.waitForUsage("payments", map[string]uint64{"off": 1})
	}))
}
