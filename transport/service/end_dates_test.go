package service_test

import (
	"context"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/knownfields"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestEndDates_OlderClientNeitherSeesNorRemovesThem(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNodeAtNewestVersion(t))
	manifests := hoistv1connect.NewManifestServiceClient(http.DefaultClient, web.URL)
	segments := hoistv1connect.NewSegmentServiceClient(http.DefaultClient, web.URL)
	const dated, undated = `{"key":"s","until":{"acme":"2999-01-01T00:00:00Z"},"include":["acme"]}`, `{"key":"s","include":["acme"]}`
	clientKnowing := func(fields string) context.Context {
		ctx, call := connect.NewClientContext(t.Context())
		call.RequestHeader().Set(knownfields.Header, fields)
		return ctx
	}
	apply := func(fields, record string) {
		_, err := manifests.Apply(clientKnowing(fields),
			&hoistv1.ApplyRequest{Manifest: &hoistv1.Manifest{Segments: [][]byte{[]byte(record)}}})
		require.NoError(t, err)
	}
	apply(knownfields.All, dated)
	apply(knownfields.RuleDisabled, undated)
	for fields, want := range map[string]string{knownfields.All: dated, knownfields.RuleDisabled: undated} {
		exported, err := manifests.Export(clientKnowing(fields), &hoistv1.ExportRequest{})
		require.NoError(t, err)
		require.Contains(t, exported.GetManifest().GetSegments(), []byte(want))
		history, err := segments.History(clientKnowing(fields), &hoistv1.HistoryRequest{Key: "s"})
		require.NoError(t, err)
		require.Equal(t, want, string(history.GetVersions()[0].GetRecord()))
		got, err := segments.Get(clientKnowing(fields), &hoistv1.GetSegmentRequest{Key: "s"})
		require.NoError(t, err)
		require.Equal(t, want == dated, len(got.GetState().GetSegment().GetUntil()) > 0)
	}
}
