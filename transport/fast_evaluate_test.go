package transport_test

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// evaluateCase is an Evaluate call and whether it qualifies for the fast path.
type evaluateCase struct {
	name     string
	call     *hoistv1.EvaluateRequest
	header   map[string]string // in addition to the token
	token    string
	fastPath bool
}

func newContextStruct(t testing.TB, members map[string]any) *structpb.Struct {
	t.Helper()
	s, err := structpb.NewStruct(members)
	require.NoError(t, err)
	return s
}

func evaluateCases(t *testing.T, n *apitest.Node) []evaluateCase {
	user := newContextStruct(t, map[string]any{"targetingKey": "user-1", "country": "FR"})
	request := func(key string) *hoistv1.EvaluateRequest { return &hoistv1.EvaluateRequest{Key: key, Context: user} }
	srv := n.CreateToken(t, "srv", apitest.ServerGrant())
	cli := n.CreateToken(t, "cli", apitest.ClientGrant())
	n.PutFlagJSON(t, strings.Replace(apitest.BoolFlagServing("open", "on"), `"key":"open"`,
		`"key":"open","clientVisible":true,"metadata":{"team":"web","n":1}`, 1))
	n.PutFlagJSON(t, `{"key":"large","type":"string","enabled":true,"variants":[{"key":"a","value":"`+
		strings.Repeat("a", 5000)+`"}],"default":{"variant":"a"}}`)
	ended := n.CreateToken(t, "ended", apitest.ServerGrant())
	n.RevokeToken(t, "ended")
	return []evaluateCase{
		{"a static flag", request("banner"), nil, srv, true},
		{"a rule", request("theme"), nil, srv, true},
		{"a split", request("split"), nil, srv, true},
		{"disabled, with an off variant", request("dark"), nil, srv, true},
		{"disabled, without a value", request("legacy"), nil, srv, true},
		{"metadata", request("open"), nil, srv, true},
		{"no context", &hoistv1.EvaluateRequest{Key: "banner"}, nil, srv, true},
		{"the environment named", &hoistv1.EvaluateRequest{Environment: "dev", Key: "banner", Context: user}, nil, srv, true},
		{"a client's token", request("open"), nil, cli, true},
		{"a large answer", request("large"), nil, srv, true},
		{"a large answer, compressed", request("large"), map[string]string{"Accept-Encoding": "gzip"}, srv, false},
		{"a version", request("banner"), map[string]string{"Connect-Protocol-Version": "1", "Accept-Encoding": "gzip"}, srv, true},
		{"another version", request("banner"), map[string]string{"Connect-Protocol-Version": "2"}, srv, false},
		{"an encoding that is none", request("banner"), map[string]string{"Content-Encoding": "identity"}, srv, false},
		{"an encoding that is unknown", request("banner"), map[string]string{"Content-Encoding": "x"}, srv, false},
		{"a time limit", request("banner"), map[string]string{"Connect-Timeout-Ms": "1000"}, srv, true},
		{"no time at all", request("banner"), map[string]string{"Connect-Timeout-Ms": "0"}, srv, false},
		{"a time limit that is none", request("banner"), map[string]string{"Connect-Timeout-Ms": "x"}, srv, false},
		{"a demand", &hoistv1.EvaluateRequest{Key: "banner", Context: user, Read: &hoistv1.ReadOptions{MinRevision: 42}}, nil, srv, false},
		{"an unknown flag", request("nope"), nil, srv, false},
		{"no flag", request(""), nil, srv, false},
		{"an archived flag", request("hidden"), nil, srv, false},
		{"a flag that clients do not see", request("banner"), nil, cli, false},
		{"a split without a key", &hoistv1.EvaluateRequest{Key: "split"}, nil, srv, false},
		{
			"a bad context", &hoistv1.EvaluateRequest{Key: "banner", Context: newContextStruct(t, map[string]any{"targetingKey": 1})},
			nil, srv, false,
		},
		{"another environment", &hoistv1.EvaluateRequest{Environment: "staging", Key: "banner", Context: user}, nil, srv, false},
		{"no environment of that name", request("banner"), map[string]string{"X-Hoist-Environment": "nowhere"}, srv, false},
		{"a bad header", request("banner"), map[string]string{"X-User-Id": strings.Repeat("a", 300)}, srv, false},
		{"no token", request("banner"), nil, "", false},
		{"a token that ended", request("banner"), nil, ended, false},
		{
			"a token that does not evaluate", request("banner"), nil,
			n.CreateToken(t, "edg", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}}), false,
		},
		{
			"an admin's token", request("banner"), nil,
			n.CreateToken(t, "adm", model.Grant{Kind: model.TokenAdmin, Role: model.RoleViewer}), true,
		},
	}
}

// newRequest encodes the call as JSON or protobuf.
func (c *evaluateCase) newRequest(t testing.TB, url, content string) *http.Request {
	t.Helper()
	body, err := proto.Marshal(c.call)
	if content == "application/json" {
		body, err = protojson.Marshal(c.call)
	}
	require.NoError(t, err)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		url+hoistv1connect.EvaluationServiceEvaluateProcedure, strings.NewReader(string(body)))
	require.NoError(t, err)
	r.Header.Set("Content-Type", content)
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	for name, value := range c.header {
		r.Header.Set(name, value)
	}
	return r
}

// The fast path must be indistinguishable from the Connect handler. Each request is sent over HTTP/1.1, over HTTP/2, and with an encoding
// header that forces the Connect handler. Status, headers and message must match.
func TestFastEvaluation_MatchesConnectHandler(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	cases := evaluateCases(t, n)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	one := &http.Client{Transport: &http.Transport{DisableCompression: true}}
	t.Cleanup(one.CloseIdleConnections)
	carrier := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	carrier.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(carrier.CloseIdleConnections)
	two := &http.Client{Transport: carrier}
	for _, c := range cases {
		for _, content := range []string{"application/json", "application/proto"} {
			t.Run(c.name+", "+content, func(t *testing.T) {
				responded := server.ServeFastEvaluation(httptest.NewRecorder(), c.newRequest(t, "", content))
				require.Equal(t, c.fastPath, responded)
				slow := c.newRequest(t, web.URL, content)
				if slow.Header.Get("Content-Encoding") == "" {
					slow.Header.Set("Content-Encoding", "identity")
				}
				want := sendAndDecode(t, one, slow)
				require.Equal(t, want, sendAndDecode(t, one, c.newRequest(t, web.URL, content)), "HTTP/1.1")
				require.Equal(t, want, sendAndDecode(t, two, c.newRequest(t, web.URL, content)), "HTTP/2")
			})
		}
	}
}

// decodedResponse is a response as a client decodes it.
type decodedResponse struct {
	status  int
	header  string
	message string
}

func sendAndDecode(t *testing.T, by *http.Client, r *http.Request) decodedResponse {
	t.Helper()
	a, err := by.Do(r)
	require.NoError(t, err)
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	require.NoError(t, err)
	out := decodedResponse{status: a.StatusCode, message: string(body)}
	for _, name := range slices.Sorted(maps.Keys(a.Header)) {
		if name != "Date" && name != "Content-Length" {
			out.header += name + ": " + strings.Join(a.Header[name], ", ") + "\n"
		}
	}
	var m hoistv1.EvaluateResponse
	switch {
	case a.StatusCode != http.StatusOK || a.Header.Get("Content-Encoding") != "" ||
		!strings.HasPrefix(a.Header.Get("Content-Type"), "application/"):
		return out // errors and compressed bodies are compared as raw bytes
	case a.Header.Get("Content-Type") == "application/json":
		require.NoError(t, protojson.Unmarshal(body, &m))
	default:
		require.NoError(t, proto.Unmarshal(body, &m))
	}
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(&m)
	require.NoError(t, err)
	out.message = string(text)
	return out
}

// A fast-path call is counted like any other: by reason and API, by procedure, and against the token's rate limit.
func TestFastEvaluation_RecordsMetricsAndRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		c := evaluateCase{call: &hoistv1.EvaluateRequest{Key: "banner"},
			token: n.CreateToken(t, "slow", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}, Rate: 2})}
		web, server, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		for _, content := range []string{"application/json", "application/proto"} {
			require.True(t, server.ServeFastEvaluation(httptest.NewRecorder(), c.newRequest(t, "", content)))
		}
		limited := sendAndDecode(t, web, c.newRequest(t, "http://node", "application/json"))
		require.Equal(t, http.StatusTooManyRequests, limited.status)
		require.Contains(t, limited.message, "resource_exhausted")
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://node/metrics", nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+n.CreateToken(t, "monitoring", model.Grant{Role: model.RoleViewer, Everywhere: true}))
		text := sendAndDecode(t, web, r).message
		require.Contains(t, text, `hoist_evaluations_total{door="connect",environment="dev",reason="STATIC",tenant="default"} 2`)
		require.Contains(t, text, `hoist_rpc_requests_total{code="ok",procedure="/hoist.v1.EvaluationService/Evaluate"} 2`)
		require.Contains(t, text, `hoist_rpc_duration_seconds_count{procedure="/hoist.v1.EvaluationService/Evaluate"} 3`)
	})
}

// BenchmarkFastEvaluation measures the fast-path handler with a token, without net/http. The baseline is a request that takes the
// general path, because one of its strings needs an escape.
func BenchmarkFastEvaluation(b *testing.B) {
	n := apitest.NewGoldenNode(b)
	token := n.CreateToken(b, "srv", apitest.ServerGrant())
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
	require.NoError(b, err)
	defer server.Close()
	for _, c := range []struct{ name, content, plan string }{
		{"json", "application/json", "pro"}, {"protobuf", "application/proto", "pro"}, {"json on the general path", "application/json", `"pro"`},
	} {
		b.Run(c.name, func(b *testing.B) {
			call := evaluateCase{token: token, call: &hoistv1.EvaluateRequest{Key: "theme",
				Context: newContextStruct(b, map[string]any{"targetingKey": "user-1", "country": "FR", "plan": c.plan})}}
			r := call.newRequest(b, "", c.content)
			body, err := io.ReadAll(r.Body)
			require.NoError(b, err)
			again := bytes.NewReader(body)
			reader := io.NopCloser(again)
			w := &apitest.DiscardWriter{Headers: http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				again.Reset(body)
				r.Body = reader // the general path wraps it
				clear(w.Headers)
				server.ServeHTTP(w, r)
			}
		})
	}
}
