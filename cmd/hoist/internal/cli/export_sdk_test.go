package cli

import (
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/stream"
)

func TestExport_SDKFileServesKillsAndSegmentsOffline(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", "-f", writeTempFile(t, "flags.yaml", `
segments: [{key: accounts, by: account, include: ["1234567890123456789"]}]
flags:
  - {key: killed, type: boolean, enabled: true, variants: [{key: "on", value: true}, {key: "off", value: false}], off: "off", default: {variant: "on"}}
  - key: beta
    type: string
    enabled: true
    clientVisible: true
    variants: [{key: new, value: "</script>"}, {key: old, value: old}]
    rules: [{id: listed, if: [{operator: segment, values: [accounts]}], then: {variant: new}}]
    default: {variant: old}`))
	mustRun(t, "flag", "kill", "killed")
	path := filepath.Join(t.TempDir(), "flags.json")
	mustRun(t, "export", "--format", "sdk", "-f", path)

	flags, err := client.Open(t.Context(), client.Config{OfflineFile: path, Environment: "dev"})
	require.NoError(t, err)
	account, err := client.ContextFrom(map[string]any{"account": int64(1234567890123456789)})
	require.NoError(t, err)
	require.Equal(t, "kill", flags.BoolDetails("killed", true, nil).Label)
	page, err := flags.ClientFlags(account)
	require.NoError(t, err)
	require.Contains(t, string(page),
		`{"flags":[{"key":"beta","value":"\u003c/script\u003e","reason":"TARGETING_MATCH","variant":"new","metadata":{}}],`)
	require.ErrorContains(t, flags.WaitCurrent(t.Context()), "offline")
	for event := range flags.Events(t.Context()) {
		require.Equal(t, client.EventReady, event.Kind)
		break
	}

	content, err := os.ReadFile(path)
	require.NoError(t, err)
	for want, cfg := range map[string]client.Config{
		`holds environment "dev"`:   {OfflineFile: path, Environment: "production"},
		"cannot be combined":        {OfflineFile: path, Addr: "127.0.0.1:1"},
		"hoist export --format sdk": {OfflineFile: writeTempFile(t, "declared.json", mustRun(t, "export", "-o", "json"))},
		`duplicate key "beta"`: {
			OfflineFile: writeTempFile(t, "twice.json", strings.Replace(string(content), `"killed"`, `"beta"`, 1)),
		},
		"/flags/0": {
			OfflineFile: writeTempFile(t, "newer.json", strings.Replace(string(content), `"clientVisible"`, `"unknown"`, 1)),
		},
	} {
		_, err := client.Open(t.Context(), cfg)
		require.ErrorContains(t, err, want)
	}
}

// disconnectedEdge serves its last known flags, and cannot learn the cluster's revision.
type disconnectedEdge struct {
	hoistv1connect.UnimplementedSyncServiceHandler
}

func (disconnectedEdge) Follow(_ context.Context, r *hoistv1.FollowRequest, out *connect.ServerStream[hoistv1.FollowResponse]) error {
	if r.GetRevision() == stream.HeadRevision {
		return connect.NewError(connect.CodeUnavailable, errors.New("no upstream"))
	}
	return out.Send(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: "e", Revision: 7}}})
}

func TestExport_SDKFileFailsUnlessFlagsAreCurrent(t *testing.T) {
	hoisttest.IsolateConfig(t)
	_, handler := hoistv1connect.NewSyncServiceHandler(disconnectedEdge{})
	edge := httptest.NewServer(handler)
	defer edge.Close()
	path := filepath.Join(t.TempDir(), "flags.json")
	mustFail(t, 1, "cannot confirm that the flags are current", "export", "--addr", edge.URL, "--format", "sdk", "-f", path)
	require.NoFileExists(t, path)
}

func TestExport_ConvertedFilesEqualTheExportOfAServer(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const shop = "../../../../examples/shop"
	mustRun(t, "apply", shop)
	var served, converted struct{ Flags, Segments []any }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "export", "--format", "sdk")), &served))
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "export", "--format", "sdk", "--from", shop)), &converted))
	require.NotEmpty(t, served.Segments)
	require.Equal(t, served, converted)
	require.Contains(t, mustRun(t, "clients"), "wrote an offline file")
}

func TestExport_ConvertsFilesWithoutServer(t *testing.T) {
	hoisttest.IsolateConfig(t)
	source, path := writeTempFile(t, "flags.yaml", `
flags:
  - {key: launched, type: boolean, enabled: true, default: "off"}
  - {key: planned, type: boolean, enabled: true, default: "off"}
  - {key: dependent, type: boolean, enabled: true, default: "on", prerequisites: [{flag: external, variants: ["on"]}]}
schedules:
  - {flag: launched, variant: "on", base: "off", levels: [{at: "2020-01-01T00:00:00Z", weight: 100000}]}
  - {flag: planned, variant: "on", base: "off", levels: [{at: "2090-01-01T00:00:00Z", weight: 100000}]}`), filepath.Join(t.TempDir(), "flags.json")
	mustFail(t, 1, "hoist export with --allow-external", "export", "--format", "sdk", "--from", source, "-f", path)
	require.NoFileExists(t, path)
	mustFail(t, 2, "both --format sdk and --from", "export", "--from", source)
	mustFail(t, 2, "expected a path outside", "export", "--format", "sdk", "--from", source, "-f", source)
	mustFail(t, 2, "expected a path outside", "export", "--format", "sdk", "--from", filepath.Dir(source), "-f", source+".json")

	mustRun(t, "export", "--format", "sdk", "--from", source, "--allow-external", "-e", "test", "-f", path)
	flags, err := client.Open(t.Context(), client.Config{OfflineFile: path, Environment: "test"})
	require.NoError(t, err)
	for key, want := range map[string]bool{"launched": true, "planned": false, "dependent": true} {
		require.Equal(t, want, flags.Bool(key, !want, nil), key)
	}
}
