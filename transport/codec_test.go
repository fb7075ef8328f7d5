package transport_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// ignoresUnknownFields reports whether newer SDKs call the procedure on older servers, so that it must ignore unknown fields.
func ignoresUnknownFields(procedure string) bool {
	return strings.HasPrefix(procedure, "/hoist.v1.EvaluationService/") && procedure != hoistv1connect.EvaluationServicePreviewProcedure ||
		strings.HasPrefix(procedure, "/hoist.v1.SyncService/")
}

func TestCodec_WritesRejectUnknownFields(t *testing.T) {
	web, server := apitest.StartServer(t, apitest.NewNode(t))
	unknown := string(protowire.AppendVarint(protowire.AppendTag(nil, 15000, protowire.VarintType), 1))
	declared := server.Verbs()
	for procedure, method := range mountedProcedures(server) {
		if method.IsStreamingServer() || method.IsStreamingClient() {
			continue
		}
		a := apitest.Do(t, http.MethodPost, web.URL+procedure, `{"nobodyKnowsThis":true}`, "Content-Type", "application/json")
		b := apitest.Do(t, http.MethodPost, web.URL+procedure, unknown, "Content-Type", "application/proto")
		if ignoresUnknownFields(procedure) {
			require.NotContains(t, a.Body, "unknown field", procedure)
			require.NotContains(t, b.Body, "unknown field", procedure)
			continue
		}
		require.Equal(t, http.StatusBadRequest, a.Status, "%s: %s", procedure, a.Body)
		require.Contains(t, a.Body, "/nobodyKnowsThis: unknown field", procedure)
		if fsm.Reads(declared[procedure]) { // newer clients must be able to read from older servers
			require.NotContains(t, b.Body, "unknown field", procedure)
			continue
		}
		require.Equal(t, http.StatusBadRequest, b.Status, "%s: %s", procedure, b.Body)
		require.Contains(t, b.Body, "/15000: unknown field", procedure)
	}
}

func TestCodec_ReportsPathOfUnknownField(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(
		t,
		`{"key":"pay","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
	)
	web, _ := apitest.StartServer(t, n)
	for body, want := range map[string]string{
		`{"environment":"dev","key":"pay","enable":true}`:         "/enable: unknown field",
		`{"environment":"dev","key":"pay","write":{"dry_Run":1}}`: "/write/dry_Run: unknown field",
		`{"environment":"dev","key":"pay","enabled":"true"}`:      "invalid value for bool",
		``: "the body is empty",
	} {
		a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.FlagService/SetEnabled", body, "Content-Type", "application/json")
		require.Equal(t, http.StatusBadRequest, a.Status, a.Body)
		require.Contains(t, a.Body, want, body)
	}
	// Both the JSON and the proto spelling of a field are accepted, and maps accept any key.
	flag := `{"key":"new","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default_to":{"variant":"on"},`
	for body, want := range map[string]string{
		`{"flag":` + flag + `"metadata":{"value":{"free":1}},"rules":[{"id":"a"},{"ID":"b"}]}}`: "/flag/default_to: unknown field",
		`{"flag":{"metadata":{"value":{"free":1}},"rules":[{"id":"a"},{"ID":"b"}]}}`:            "/flag/rules/1/ID: unknown field",
	} {
		a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.FlagService/Put", body, "Content-Type", "application/json")
		require.Contains(t, a.Body, want, body)
	}
	a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.FlagService/SetEnabled",
		`{"key":"pay","enabled":false,"write":{"dry_run":true}}`, "Content-Type", "application/json")
	require.Equal(t, http.StatusOK, a.Status, a.Body)
}

func TestFollow_IgnoresUnknownJSONFields(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	message := `{"environment":"dev","ofALaterRelease":true}`
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	response, err := http.Post(web.URL+hoistv1connect.SyncServiceFollowProcedure, "application/connect+json", bytes.NewReader(body))
	require.NoError(t, err)
	defer response.Body.Close()
	_, err = io.CopyN(io.Discard, response.Body, 5) // the envelope's header
	require.NoError(t, err)
	var frame map[string]any
	require.NoError(t, json.NewDecoder(response.Body).Decode(&frame))
	require.Contains(t, frame, "snapshot")
}
