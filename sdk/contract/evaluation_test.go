package contract

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var flagTypes = map[string]string{
	"payments": "boolean", "checkout": "boolean", "search": "boolean", "button": "string", "banner": "string", "timeout": "string",
	"limit": "number", "layout": "object",
}

// requireServerResults compares a client's results for all flags with those of the server.
func (c *client) requireServerResults(context object) {
	s := c.s
	s.Helper()
	var bulk struct {
		Flags []struct {
			Key, Variant, Reason, ErrorCode string
			Value                           any
			Metadata                        object
		}
	}
	require.NoError(s, json.Unmarshal(s.serverFlags(s.token, context), &bulk))
	require.Len(s, bulk.Flags, len(flagTypes))
	for _, want := range bulk.Flags {
		got := c.evaluate(want.Key, flagTypes[want.Key], context)
		if want.Value == nil {
			want.Value = defaultsByType[flagTypes[want.Key]]
		}
		rule, _ := want.Metadata["hoist.rule"].(string)
		require.Equal(s, []any{want.Value, cmp.Or(want.Variant, "default"), cmp.Or(want.Reason, "ERROR"), want.ErrorCode, rule},
			[]any{got.Value, cmp.Or(got.Variant, "default"), got.Reason, got.ErrorCode, got.RuleID},
			"flag %s for %s", want.Key, s.encodeJSON(context))
	}
}

// The shared cases cover evaluation itself. This test covers the path from the server's records to the getters.
func TestEvaluation_MatchesServer(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		for i := range 8 {
			c.requireServerResults(object{"targetingKey": fmt.Sprintf("üser-%d", i), "account": i, "screen": object{"width": 300 * i}})
		}
		require.Empty(s, c.exitAndGrepLog(""), "a healthy client logs nothing")
	})
}

func TestEvaluation_ErrorsServeDefaultAndAreLoggedOnce(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		failures := []struct{ flag, kind, code string }{
			{"layuot", "object", "FLAG_NOT_FOUND"},
			{"button", "number", "TYPE_MISMATCH"},
			{"banner", "string", "TARGETING_KEY_MISSING"},
			{"limit", "number", "INVALID_CONTEXT"},
		}
		for range 3 {
			for _, f := range failures {
				require.Equal(s, serviceMessage{Value: defaultsByType[f.kind], Reason: "ERROR", ErrorCode: f.code},
					c.evaluate(f.flag, f.kind, object{"email": privateValue}))
			}
		}
		c.evaluate("typo\nforged line", "boolean", nil)
		for _, f := range failures {
			require.Len(s, c.exitAndGrepLog(f.flag), 1, f.flag)
		}
		require.Len(s, c.exitAndGrepLog(""), len(failures)+1, "a key cannot add a line")
	})
}

func TestEvaluation_LongIntegerIsExactKey(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("--split-by account")
		c := s.startReadyClient(nil)
		var want, got []string
		for id := range uint64(12) { // a float64 cannot tell these apart
			id += 1<<63 - 20
			text := fmt.Sprint(id)
			asText := c.evaluate("limit", "number", object{"account": text})
			require.Equal(s, asText, c.evaluate("limit", "number", object{"account": id}))
			c.evaluate("button", "string", object{"account": id})
			want = append(want, text)
		}
		c.flush()
		exposures, _ := s.sentEvents()
		for _, exposure := range exposures {
			got = append(got, exposure.GetUnits()["account"])
		}
		require.Equal(s, want, got)
		s.waitForCountedEvents(len(want))
	})
}

func TestClientFlags_MatchServerAndRecordNoExposure(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("")
		s.proxy.closePort()
		c := s.startClient(nil)
		require.Contains(s, []string{"", "null"},
			string(c.mustRequest("clientFlags", object{"context": userContext("ann")}).Result), "not ready")
		s.proxy.clearFaults()
		require.Empty(s, c.waitForReady().Error)

		// summary keeps the fields that must be equal. Error messages and revisions may differ.
		summary := func(response []byte) (flags []object) {
			var bulk struct{ Flags []object }
			require.NoError(s, json.Unmarshal(response, &bulk))
			for _, flag := range bulk.Flags {
				metadata, _ := flag["metadata"].(object)
				delete(metadata, "hoist.revision")
				if len(metadata) == 0 {
					delete(flag, "metadata")
				}
				delete(flag, "errorDetails")
			}
			return bulk.Flags
		}
		token := s.createToken("cli")
		compare := func(context object) {
			got := c.mustRequest("clientFlags", object{"context": context}).Result
			require.Len(s, summary(got), 3)
			require.Equal(s, summary(s.serverFlags(token, context)), summary(got))
			require.NotContains(s, string(got), privateValue)
		}
		for _, context := range []object{userContext("ann"), userContext("bob"), userContext("cy"), userContext("dee"), {}} {
			compare(context)
		}
		killed, err := s.api.Flags.Kill(s.Context(), &hoistv1.KillRequest{Key: "payments"})
		require.NoError(s, err)
		c.waitForVariant("payments", "off")
		compare(userContext("ann"))
		var page struct{ Metadata json.RawMessage }
		require.NoError(s, json.Unmarshal(c.mustRequest("clientFlags", object{"context": userContext("ann")}).Result, &page))
		position := object{"hoist.epoch": killed.GetReceipt().GetEpoch(), "hoist.revision": killed.GetReceipt().GetRevision()}
		require.JSONEq(s, s.encodeJSON(position), string(page.Metadata), "the browser needs it to reject older flags")
		c.flush()
		exposures, _ := s.sentEvents()
		require.Empty(s, exposures)
	})
}

func TestOffline_ServesExportedFile(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.killFlag("search")
		file, exported := s.tempFilePath(), s.runCLI("export --format sdk")
		require.NoError(s, os.WriteFile(file, []byte(exported), 0o600))
		offline := object{"offlineFile": file, "addr": nil, "token": nil}
		c := s.startReadyClient(offline)
		c.waitForEvent("READY")
		c.requireServerResults(object{"targetingKey": "ann", "account": 1})
		require.False(s, c.evaluateBooleanForAnn("search").Stale)
		require.False(s, c.status().Connected)
		c.track("purchase", userContext("ann"), 1)
		require.True(s, c.mustRequest("flush", nil).Accepted)
		require.Contains(s, c.tryRequest("waitCurrent", object{"timeoutMs": 10 * waitTimeout.Milliseconds()}).Error, "offline")
		require.Empty(s, c.exitAndGrepLog(""))
		require.Equal(s, []string{"READY"}, c.eventKinds())

		require.NoError(s, os.WriteFile(file, []byte(exported[:len(exported)/2]), 0o600))
		_, response := s.tryStartClient(offline)
		require.Contains(s, response.Error, file)
	})
}

func TestEvaluation_ReadsIntegerTargetingKeyAsItsDigits(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.applyDefinitions(`{"flags": [{"key": "listed", "type": "boolean", "enabled": true, "off": "off", "default": {"variant": "off"},
			"variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
			"rules": [{"id": "ids", "then": {"variant": "on"},
				"if": [{"attribute": "targetingKey", "operator": "in", "values": ["42", "-7", "0", "9007199254740993"]}]}]}]}`)
		s.killFlag("payments")
		c := s.startReadyClient(nil)
		for i, id := range []int64{42, -7, 0, 9007199254740993} {
			user, digits := object{"targetingKey": id}, fmt.Sprint(id)
			require.Equal(s, "on", c.evaluate("listed", "boolean", user).Variant, digits)
			require.Equal(s, "kill", c.evaluate("payments", "boolean", user).Label, digits)
			require.Equal(s, c.evaluate("banner", "string", userContext(digits)).Variant, c.evaluate("banner", "string", user).Variant)
			c.track("purchase", user, 1)
			c.flush()
			_, outcomes := s.sentEvents()
			require.Len(s, outcomes, i+1)
			require.Equal(s, map[string]string{"targetingKey": digits}, outcomes[i].GetUnits())
		}
	})
}
