package service_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestMemoryLimit_RejectsLargeRequestsAndAcceptsSmallOnes(t *testing.T) {
	n := apitest.NewNode(t)
	before := debug.SetMemoryLimit(4 << 20) // a server reads the memory limit at startup
	web, _ := apitest.StartServer(t, n)
	debug.SetMemoryLimit(before)
	flags := func(count int, operator, values string) *hoistv1.ApplyRequest {
		m := &hoistv1.Manifest{}
		for i := range count {
			m.Flags = append(m.Flags,
				fmt.Appendf(nil, `{"key":"f%d","type":"number","variants":[{"key":"on","value":1}],"default":{"variant":"on"},`+
					`"rules":[{"id":"a","if":[{"attribute":"a","operator":%q,"values":[%s]}],"then":{"variant":"on"}}]}`,
					i, operator, values))
		}
		return &hoistv1.ApplyRequest{Manifest: m, Write: &hoistv1.WriteOptions{RequestId: "the-same"}}
	}
	index := n.Store.State().Index()
	for when, request := range map[string]*hoistv1.ApplyRequest{
		"while it arrives":     flags(20_000, "in", "1"),
		"before it is decoded": flags(20, "in", strings.Repeat("1,", 9000)+"no JSON"),
		"before it is written": flags(1000, "matches", `"a{200}"`),
	} {
		t.Run(when, func(t *testing.T) {
			optionSets := [][]connect.ClientOption{
				nil, {connect.WithProtoJSON()}, {connect.WithSendGzip()}, {connect.WithGRPCWeb()},
			}
			for _, how := range optionSets {
				_, err := hoistv1connect.NewManifestServiceClient(web.Client(), web.URL, how...).Apply(t.Context(), request)
				apitest.RequireConnectError(t, err, connect.CodeResourceExhausted, "TOO_LARGE")
				require.ErrorContains(t, err, "send less at once")
			}
		})
	}
	require.Equal(t, index, n.Store.State().Index(), "nothing is in the log")
	c := apitest.NewConnectClient(t, web.URL)
	_, err := c.Manifests.Apply(t.Context(), flags(100, "in", "1"))
	require.NoError(t, err)
	_, err = c.Flags.Kill(t.Context(), &hoistv1.KillRequest{Key: "f1"})
	require.NoError(t, err)
}

// Three bytes of a request decode to a whole rule or clause.
func TestMemoryLimit_CountsDecodedSizeOfEmptyRules(t *testing.T) {
	n := apitest.NewNode(t)
	before := debug.SetMemoryLimit(4 << 20)
	web, _ := apitest.StartServer(t, n)
	debug.SetMemoryLimit(before)
	const many = 15_000
	for _, empty := range []string{"{}", "null"} {
		flag := fmt.Appendf(nil, `{"key":"f","rules":[%s{}]}`, strings.Repeat(empty+",", many))
		_, err := apitest.NewConnectClient(t, web.URL).Manifests.Apply(t.Context(),
			&hoistv1.ApplyRequest{Manifest: &hoistv1.Manifest{Flags: [][]byte{flag}}})
		apitest.RequireConnectError(t, err, connect.CodeResourceExhausted, "TOO_LARGE")
	}
	segment := &hoistv1.Segment{Key: "s", Rules: []*hoistv1.SegmentRule{{If: make([]*hoistv1.Clause, many)}}}
	_, err := hoistv1connect.NewSegmentServiceClient(web.Client(), web.URL).Put(t.Context(), &hoistv1.PutSegmentRequest{Segment: segment})
	apitest.RequireConnectError(t, err, connect.CodeResourceExhausted, "TOO_LARGE")
}

// Two bytes of a request decode to a whole value. This request ends with an error that only the decoder can find.
func TestMemoryLimit_CountsSegmentValuesBeforeDecoding(t *testing.T) {
	n := apitest.NewNode(t)
	before := debug.SetMemoryLimit(4 << 20)
	web, _ := apitest.StartServer(t, n)
	debug.SetMemoryLimit(before)
	put := func(values int) string {
		body := `{"segment":{"key":"s","rules":[{"if":[{"values":[` + strings.Repeat("1,", values) + `no JSON`
		return apitest.Post(t, web.URL+hoistv1connect.SegmentServicePutProcedure, body).Body
	}
	require.Contains(t, put(100_000), "MiB of memory")
	require.Contains(t, put(1000), "invalid_argument")
}

func TestMemoryLimit_LargeResponsesArePagedOrRejected(t *testing.T) {
	n, k := apitest.NewNode(t), &memoryLedger{}
	long := &evaluator.Segment{Key: "long"}
	for i := range 6000 {
		long.Include = append(long.Include, fmt.Sprintf("%0500d", i))
	}
	n.WriteDefinitions(t, nil, []json.RawMessage{long.Canonical()})
	for i := range 13 {
		n.Write(t, fsm.EditMembers{Scope: apitest.DevScope, Key: "long", Remove: long.Include[i : i+1]})
	}
	k.copyEventsFrom(n)
	const config = "/api/v1/config/"

	roomy, _ := apitest.StartServer(t, n, withLedger(k))
	history, err := hoistv1connect.NewSegmentServiceClient(roomy.Client(), roomy.URL).History(t.Context(),
		&hoistv1.HistoryRequest{Key: "long"})
	require.NoError(t, err)
	require.Equal(t, 14, len(history.GetVersions()), "without a cursor a list is complete")
	for i, v := range history.GetVersions() {
		then := evaluator.Segment{Key: "long", Include: long.Include[13-i:]}
		require.Equal(t, model.RecordHash(then.Canonical()), model.RecordHash(v.GetRecord()), "version %d", i)
	}
	cursor := fmt.Sprintf(`"nextCursor":"%d"`, history.GetVersions()[11].GetRevision())
	require.Equal(t, 1, strings.Count(apitest.Do(t, "GET", roomy.URL+config+"segments/long/versions", "").Body, cursor))

	before := debug.SetMemoryLimit(4 << 20)
	full, _ := apitest.StartServer(t, n, withLedger(k))
	debug.SetMemoryLimit(before)
	for _, path := range []string{"segments", "segments/long", "segments/long/versions", "segments/long/versions/diff?from=1&to=2",
		"promotions/diff?source=dev&target=staging"} {
		require.Contains(t, fmt.Sprintf("%.500s", apitest.Do(t, "GET", full.URL+config+path, "", "X-Tenant-ID", "default").Body),
			"MiB of memory", path)
	}
	bodyByProcedure := map[string]string{
		"SegmentService/List": `{}`, "SegmentService/Get": `{"key":"long"}`, "SegmentService/History": `{"key":"long"}`,
		"ManifestService/Export": `{}`, "PromotionService/Compare": `{"sourceEnvironment":"dev","targetEnvironment":"staging"}`,
	}
	for procedure, body := range bodyByProcedure {
		require.Contains(t, fmt.Sprintf("%.300s", apitest.Post(t, full.URL+"/hoist.v1."+procedure, body).Body), "MiB of memory", procedure)
	}
	require.Equal(t, http.StatusOK, apitest.Do(t, "GET", full.URL+config+"feature-flags", "").Status)
}
