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

// startExperiment splits the flag button.
func (s *scenario) startExperiment(options string) {
	s.Helper()
	s.hoist("metric put sales --event purchase")
	s.hoist("experiment create colour --flag button --split red,blue --metric sales " + options)
	s.hoist("experiment start colour")
}

// eventResults returns how many events the server has processed, by result.
func (s *scenario) eventResults() map[string]int {
	results := map[string]int{}
	for _, response := range seen[*hoistv1.RecordEventsResponse](s.proxy) {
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
	for _, request := range seen[*hoistv1.RecordEventsRequest](s.proxy) {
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
	for _, m := range seen[proto.Message](s.proxy) {
		require.NotContains(s, prototext.Format(m), privateValue)
	}
}

// variantCounts returns the evaluations of a flag that the server has counted.
func (s *scenario) variantCounts(flag string) map[string]uint64 {
	s.Helper()
	var usage hoistv1.GetUsageResponse
	require.NoError(s, protojson.Unmarshal([]byte(s.hoist("flag usage -o json "+flag)), &usage))
	return usage.GetFlag().GetVariants()
}

// waitForUsage waits until the server has counted as many evaluations of a flag as expected, and compares their variants.
func (s *scenario) waitForUsage(flag string, want map[string]uint64) {
	s.Helper()
	var got map[string]uint64
	waitFor(s, "a usage report", func() bool {
		return slices.ContainsFunc(seen[*hoistv1.ReportUseRequest](s.proxy), func(r *hoistv1.ReportUseRequest) bool { return r.GetUsage() != nil })
	})
	waitFor(s, "the usage of "+flag, func() bool {
		got = s.variantCounts(flag)
		return sum(got) >= sum(want)
	})
	require.Equal(s, want, got)
}

// waitForStatusReport waits until the server knows the client, so that a wait for confirmations includes it.
func (s *scenario) waitForStatusReport() {
	s.Helper()
	waitFor(s, "the first status", func() bool { return len(seen[*hoistv1.ReportUseResponse](s.proxy)) > 0 })
}

func sum(counts map[string]uint64) (total uint64) {
	for _, n := range counts {
		total += n
	}
	return total
}

func TestEvents_ExposuresAndOutcomesAreCounted(t *testing.T) {
	run(t, func(s *scenario) {
		s.startExperiment("--split-by account --breakdown country,plan")
		s.apply(`{"flags": [{"key": "dependent", "type": "string", "enabled": true, "variants": [{"key": "v", "value": "v"}],
			"prerequisites": [{"flag": "button", "variants": ["red", "blue"]}], "default": {"variant": "v"}}]}`)
		c := s.connect(object{"exposureAttributes": []string{"country", "email"}})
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
		require.Equal(s, []string{"button", variant, "experiment/colour"}, []string{exposures[0].GetFlag(), exposures[0].GetVariant(), exposures[0].GetLabel()})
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
	runAll(t, func(s *scenario) {
		s.startExperiment("")
		c := s.connect(nil)
		s.proxy.inject(faults{only: "Record", respond: unavailable})
		c.evaluate("button", "string", user("ann"))
		c.track("purchase", user("ann"), 1)
		require.False(s, c.do("flush", nil).Accepted)

		s.proxy.inject(faults{loseResponse: "Record"})
		s.waitForCountedEvents(2)
		s.proxy.heal()
		c.flush()
		results := s.eventResults()
		require.GreaterOrEqual(s, results["counted"]+results["repeated"], 4, "both events arrive again: %v", results)
		s.waitForCountedEvents(2)
	})
}

func TestUsage_IsReportedPeriodically(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(object{"application": "shop"})
		for _, key := range []string{"ann", "ann", "zoe"} {
			c.evaluate("checkout", "boolean", user(key))
		}
		c.evaluate("chekout", "boolean", object{"targetingKey": "ann", "age": 30, "roles": []string{privateValue}})
		s.waitForUsage("checkout", map[string]uint64{"on": 2, "off": 1})
		require.Empty(s, s.variantCounts("payments"), "prerequisites are not counted")
		require.Regexp(s, `chekout .* 1 +shop`, s.hoist("flag usage --unknown"))
		attributes := s.hoist("flag usage --attributes")
		for _, pattern := range []string{`age +number`, `email +string`, `roles +list`, `targetingKey +string`} {
			require.Regexp(s, pattern, attributes)
		}
		s.requireNoAttributeValueSent()
	})
}

func TestUsage_RetryCountsOnce(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		s.proxy.inject(faults{loseResponse: "ReportUse"})
		c.boolean("checkout")
		c.do("flush", nil)
		s.waitForUsage("checkout", map[string]uint64{"on": 1})
		c.evaluate("checkout", "boolean", user("zoe"))
		s.proxy.heal()
		c.flush()
		s.waitForUsage("checkout", map[string]uint64{"on": 1, "off": 1})

		var batches []*hoistv1.UsageBatch
		for _, report := range seen[*hoistv1.ReportUseRequest](s.proxy) {
			if report.GetUsage() != nil {
				batches = append(batches, report.GetUsage())
			}
		}
		require.True(s, proto.Equal(batches[0].GetId(), batches[1].GetId()))
		require.Equal(s, []bool{false, true}, []bool{batches[0].GetRetry(), batches[1].GetRetry()})
	})
}

func TestUsage_Options(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(object{"reportUse": false, "sampleContexts": true})
		c.boolean("checkout")
		c.flush()
		c.exit()
		require.Empty(s, seen[*hoistv1.ReportUseRequest](s.proxy))
		require.Nil(s, s.proxy.streams()[0].GetClient())
		require.False(s, s.proxy.streams()[0].GetReportsUse())

		c = s.connect(object{"sampleContexts": true})
		c.boolean("checkout")
		c.flush()
		s.waitForUsage("checkout", map[string]uint64{"on": 1})
		var samples [][]byte
		for _, report := range seen[*hoistv1.ReportUseRequest](s.proxy) {
			for _, part := range report.GetUsage().GetApplications() {
				samples = append(samples, part.GetSampledContexts()...)
			}
		}
		require.NotEmpty(s, samples)
		require.JSONEq(s, s.encode(user("ann")), string(samples[0]))
	})
}

func TestDelivery_KillIsConfirmed(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(object{"application": "shop", "applicationVersion": "1.2.3", "instance": "pod-1"})
		s.waitForStatusReport()
		s.hoist("flag kill payments --wait-for clients")
		c.requireVariant("payments", "off")
		require.Regexp(s, `shop.* on pod-1 .*`+s.sdk.name, s.hoist("clients"))
		require.Equal(s, "1.2.3", s.proxy.streams()[0].GetClient().GetApplicationVersion())
		if s.sdk.name != "go" { // Go reports the version of the module
			require.Regexp(s, `^`+regexp.QuoteMeta(strings.Split(strings.TrimSpace(readFile(s.T, "VERSION")), "-")[0]), s.proxy.streams()[0].GetClient().GetSdkVersion())
		}
		c.exit()
		waitFor(s, "the client to leave the list", func() bool { return !strings.Contains(s.hoist("clients"), "pod-1") })
	})
}

func TestExit_SendsEventsAndUsage(t *testing.T) {
	runAll(t, func(s *scenario) {
		s.startExperiment("")
		c := s.connect(nil)
		s.proxy.inject(faults{only: "Record", respond: unavailable})
		variant := c.evaluate("button", "string", user("ann")).Variant
		waitFor(s, "a failed attempt", func() bool { exposures, _ := s.sentEvents(); return len(exposures) > 0 })
		s.proxy.heal()
		c.track("purchase", user("ann"), 1)
		c.exit()
		s.waitForCountedEvents(2)
		s.waitForUsage("button", map[string]uint64{variant: 1})
		if s.sdk.remote {
			return // it is not listed as a client
		}
		reports := seen[*hoistv1.ReportUseRequest](s.proxy)
		require.True(s, slices.ContainsFunc(reports, func(r *hoistv1.ReportUseRequest) bool { return r.GetStatus().GetClosing() }))
	})
}

func TestExit_HangingServerLogsLostEvents(t *testing.T) {
	runAll(t, func(s *scenario) {
		c := s.connect(nil)
		s.proxy.inject(faults{respond: hang})
		c.track("purchase", user("ann"), 1)
		require.NotEmpty(s, c.logged("events"))
	})
}

func TestClose_KeepsServingAndIsIdempotent(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		c.do("close", nil)
		c.do("close", nil)
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		require.NotEmpty(s, c.try("waitCurrent", object{"timeoutMs": 10 * patience.Milliseconds()}).Error)
		c.track("purchase", user("ann"), 1)
		require.Len(s, c.logged("closed"), 1, "the lost outcome is logged")
	})
}
