package transport_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func gzipBytes(t *testing.T, body []byte) string {
	t.Helper()
	var out bytes.Buffer
	z, err := gzip.NewWriterLevel(&out, gzip.DefaultCompression)
	require.NoError(t, err)
	_, err = z.Write(body)
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return out.String()
}

func protoBytesField(number protowire.Number, body []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), body)
}

// A request of a few kB must be rejected before compression or lists of empty elements expand it to hundreds of MB.
func TestServer_LimitsMemoryAmplification(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	list := func(element string, n int) []byte { return bytes.Repeat([]byte(element), n) }
	const diff, put = "/hoist.v1.ManifestService/Diff", "/hoist.v1.SegmentService/Put"
	for name, c := range map[string]struct {
		call, kind string
		body       []byte
	}{
		"definitions in protobuf":       {diff, "proto", protoBytesField(2, list("\x0a\x02{}", 4<<20))},
		"definitions in JSON":           {diff, "json", fmt.Appendf(nil, `{"manifest":{"flags":[%s""]}}`, list(`"",`, 4<<20))},
		"rules in protobuf":             {put, "proto", protoBytesField(2, list("\x3a\x00", 1<<20))},
		"rules in JSON":                 {put, "json", fmt.Appendf(nil, `{"segment":{"rules":[%s{}]}}`, list(`{},`, 1<<20))},
		"more than the limit of a body": {"/hoist.v1.FlagService/List", "json", fmt.Appendf(nil, `{"query":"%s"}`, list(" ", 24<<20))},
	} {
		body := gzipBytes(t, c.body)
		c.body = nil
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		a := apitest.Do(t, http.MethodPost, web.URL+c.call, body, "Content-Type", "application/"+c.kind, "Content-Encoding", "gzip")
		runtime.ReadMemStats(&after)
		require.Contains(t, []int{400, 413, 429}, a.Status, "%s: %s", name, a.Body)
		require.Less(t, (after.TotalAlloc-before.TotalAlloc)>>20, uint64(100), "%s: MiB", name)
	}
}

// repeatToSize returns a comma-separated list of an element, with about size bytes.
func repeatToSize(element string, size int) string {
	return strings.Repeat(element+",", size/(len(element)+1)) + element
}

// Each request is within its size limit. The bound is on all allocations, so it also catches quadratic work.
func TestServer_CountsValuesBeforeDecoding(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	web, _ := apitest.StartServer(t, apitest.NewNodeAtNewestVersion(t))
	objects, numbers := "["+repeatToSize("{}", 1_000_000)+"]", "["+repeatToSize("0", 1_000_000)+"]"
	longName := fmt.Sprintf(`{"%s":[%s]}`, strings.Repeat("k", 100_000), repeatToSize("0", 60_000))
	deepClauses := strings.Repeat(`{"operator":"any","clauses":[`, 4000) + strings.Repeat("]}", 4000)
	deepNames := strings.Repeat(`{"`+strings.Repeat("k", 200)+`":`, 4000) + "1" + strings.Repeat("}", 4000)
	template := func(plan string) string { return fmt.Sprintf(`{"key":"a","plan":%q}`, plan) }
	for _, c := range []struct{ route, body, want string }{
		{"PUT /api/v1/config/feature-flags/a", `{"rules":` + objects + `}`, "200000 values"},
		{"POST /api/v1/experiments", `{"arms":` + objects + `}`, "200000 values"},
		{"POST /api/v1/events", `{"exposures":` + objects + `}`, "200000 values"},
		{"POST /api/v1/config/history/evaluate", `{"at":"1","context":{"a":` + numbers + `}}`, "200000 values"},
		{"PUT /api/v1/templates/a", `{"plan":{"steps":[` + repeatToSize("0", 300_000) + `]}}`, "50000 values"},
		{"PUT /api/v1/templates/a", `{"plan":` + deepNames + `}`, "no such field"},
		{"POST /hoist.v1.TemplateService/Put", template(`{"steps":` + objects + `}`), "50000 values"},
		{"POST /hoist.v1.TemplateService/Put", template("steps:\n" + strings.Repeat("- 0\n", 150_000)), "50000 values"},
		{"POST /hoist.v1.FlagService/Put", `{"flag":{"value":` + numbers + `}}`, "200000 values"},
		{"POST /hoist.v1.FlagService/Put", `{"flag":{"key":"a","kind":"config","type":"object","value":` + longName + `}}`, "invalid"},
		{"POST /hoist.v1.FlagService/Put", `{"flag":{"rules":[{"if":[` + deepClauses + `]}]}}`, "nested deeper"},
		{"POST /hoist.v1.EvaluationService/Evaluate", `{"key":"a","context":` + longName + `}`, "longer than"},
		{"POST /hoist.v1.EvaluationService/Evaluate", `{"key":"a","context":{"a":[` + repeatToSize("0", 100_000) + `]}}`, "32768 values"},
		{"POST /hoist.v1.EvaluationService/Evaluate", `{"key":"a","context":{"a":[` + repeatToSize("{}", 250_000) + `]}}`, "200000 values"},
		{"POST /hoist.v1.SyncService/ReportUse", `{"downstream":` + objects + `}`, "200000 values"},
		{"POST /ofrep/v1/evaluate/flags", `{"context":{"a":[` + repeatToSize("{}", 250_000) + `]}}`, "context is longer"},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := apitest.Do(t, method, web.URL+path, c.body, "Content-Type", "application/json")
		runtime.ReadMemStats(&after)
		require.Contains(t, got.Body, c.want, c.route)
		require.Less(t, (after.TotalAlloc-before.TotalAlloc)>>20, uint64(48), "%s, %s: MiB", c.route, c.want)
	}
	clauses := protoBytesField(2, protoBytesField(7, bytes.Repeat([]byte("\x0a\x00"), 100_000)))
	require.Contains(t, apitest.Do(t, "POST", web.URL+"/hoist.v1.SegmentService/Put", string(clauses), "Content-Type", "application/proto").
		Body, "1500000 values")
}

func TestServer_CountsValuesOfReports(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNodeAtNewestVersion(t))
	report := func(body []byte) apitest.Response {
		return apitest.Do(t, "POST", web.URL+"/hoist.v1.SyncService/ReportUse", string(body), "Content-Type", "application/proto")
	}
	require.Contains(t, report(bytes.Repeat(protoBytesField(6, nil), 500_000)).Body, "1500000 values")

	counts := slices.Repeat([]*hoistv1.VariantCount{{Flag: "a", Variant: "b", Count: 1}}, 100_000)
	largest, err := proto.Marshal(&hoistv1.ReportUseRequest{
		Usage: &hoistv1.UsageBatch{Id: &hoistv1.UsageBatchId{Session: "edge", Sequence: 1},
			Applications: []*hoistv1.ApplicationUsage{{Application: "shop", Counts: counts}}},
	})
	require.NoError(t, err)
	got := report(largest)
	require.Equal(t, http.StatusOK, got.Status, "an edge may fill a request with the shortest counts: %s", got.Body)
}

func TestServer_ReservesMemoryForManyValues(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("a", "on"))
	previous := debug.SetMemoryLimit(1 << 20) // the server reads its budget once
	web, _ := apitest.StartServer(t, n)
	debug.SetMemoryLimit(previous)
	flag := `{"key":"b","tags":[],"value":[` + repeatToSize("0", 100_000) + `]}`
	require.Contains(t, apitest.Do(t, "PUT", web.URL+"/api/v1/config/feature-flags/b", flag, "Content-Type", "application/json").Body,
		"MiB of memory")
	require.Contains(t, apitest.Post(t, web.URL+"/hoist.v1.FlagService/Put", `{"flag":`+flag+`}`).Body, "MiB of memory")
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+"/hoist.v1.FlagService/Kill", `{"key":"a","reason":"outage"}`).Status)
}

func TestServer_LimitsPatternsOfNewDefinitionsOnly(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	clause := func(classes int) string {
		pattern := fmt.Sprintf("%q", "^"+strings.Repeat(`\pL`, classes)+"$")
		return `{"attribute":"name","operator":"matches","values":[` + pattern + "," + pattern + `]}`
	}
	flag := func(key, owner string, classes int) string {
		return fmt.Sprintf(
			`{"key":%q,"owner":%q,"type":"string","enabled":true,"variants":[{"key":"a","value":"a"},{"key":"b","value":"b"}],`+
				`"rules":[{"id":"r","if":[%s],"then":{"variant":"b"}}],"default":{"variant":"a"}}`, key, owner, clause(classes))
	}
	stored, err := evaluator.DecodeFlag([]byte(flag("stored", "ann", 20)))
	require.NoError(t, err)
	n.PutFlag(t, stored)
	web, _ := apitest.StartServer(t, n.RestartedCopy(t))
	put := func(definition, options string) apitest.Response {
		return apitest.Post(t, web.URL+"/hoist.v1.FlagService/Put", `{"flag":`+definition+`,"write":{`+options+`}}`)
	}
	const tooLarge = "patterns are too large"
	require.Contains(t, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/stored", `{"context":{"name":"`+strings.Repeat("ä", 20)+`"}}`).
		Body, `"value":"b"`)
	require.Equal(t, http.StatusOK, put(flag("stored", "bob", 20), "").Status)
	require.Equal(t, http.StatusOK, put(flag("small", "bob", 5), "").Status)
	require.Contains(t, put(flag("stored", "bob", 21), "").Body, tooLarge)
	for _, options := range []string{"", `"dryRun":true`, `"changeTitle":"names"`} {
		require.Contains(t, put(flag("new", "bob", 20), options).Body, tooLarge, options)
	}
	require.Contains(t, apitest.Post(t, web.URL+"/hoist.v1.SegmentService/Put",
		`{"segment":{"key":"s","rules":[{"if":[{"operator":"any","clauses":[`+clause(20)+`]}]}]}}`).Body, tooLarge)
	require.Contains(t, apitest.Post(t, web.URL+"/hoist.v1.ManifestService/Diff",
		`{"manifest":{"flags":["`+base64.StdEncoding.EncodeToString([]byte(flag("new", "bob", 20)))+`"]}}`).Body, tooLarge)
}
