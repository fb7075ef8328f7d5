package contract

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	hoistclient "github.com/hoistflags/hoist/transport/client"
)

// object is a JSON object.
type object = map[string]any

// privateValue is an attribute value of every context. It must not appear in a log, or in a request unless the application opted in.
const privateValue = "private@shop.example"

func userContext(key string) object { return object{"targetingKey": key, "email": privateValue} }

//go:embed testdata/flags.json
var initialFlags string

// scenario is one test of one SDK. It has its own environment with the flags of testdata/flags.json, and a proxy in front of the server.
type scenario struct {
	*testing.T
	sdk         sdk
	server      *server
	api         *hoistclient.Services // as an administrator, without the proxy
	environment string
	token       string // of kind server, or client for a remote SDK
	proxy       *faultProxy
}

var environmentCounter atomic.Int32

func newScenario(t *testing.T, sdk sdk, server *server) *scenario {
	s := &scenario{T: t, sdk: sdk, server: server, environment: fmt.Sprintf("env-%d", environmentCounter.Add(1))}
	var err error
	s.api, err = hoistclient.OpenServices(hoistclient.ServicesConfig{
		Address: server.url(), Token: server.adminToken, Environment: s.environment, TLS: hoistclient.TLSFiles{CA: server.caFile},
	})
	require.NoError(t, err)
	_, err = s.api.Environments.Create(t.Context(), &hoistv1.CreateEnvironmentRequest{Key: s.environment})
	require.NoError(t, err)
	kind := "srv"
	if sdk.remote {
		kind = "cli"
	}
	s.token = s.createToken(kind)
	s.applyDefinitions(initialFlags)
	s.proxy = newFaultProxy(t, server.url())
	return s
}

func (s *scenario) createToken(kind string) string {
	s.Helper()
	request := &hoistv1.CreateTokenRequest{Kind: kind, Name: kind, Environments: []string{s.environment}}
	if kind == "cli" {
		request.Origins = []string{"https://shop.example"}
	}
	created, err := s.api.Tokens.Create(s.Context(), request)
	require.NoError(s, err)
	return created.GetSecret()
}

// applyDefinitions writes the flags and segments of a JSON document. For a remote SDK, it makes the flags client-visible.
func (s *scenario) applyDefinitions(document string) {
	s.Helper()
	var definitions struct{ Flags, Segments []json.RawMessage }
	require.NoError(s, json.Unmarshal([]byte(document), &definitions))
	manifest := &hoistv1.Manifest{}
	for _, flag := range definitions.Flags {
		if s.sdk.remote {
			flag = withClientVisible(flag)
		}
		manifest.Flags = append(manifest.Flags, flag)
	}
	for _, segment := range definitions.Segments {
		manifest.Segments = append(manifest.Segments, segment)
	}
	_, err := s.api.Manifests.Apply(s.Context(), &hoistv1.ApplyRequest{Manifest: manifest})
	require.NoError(s, err)
}

func (s *scenario) killFlag(flag string) {
	s.Helper()
	_, err := s.api.Flags.Kill(s.Context(), &hoistv1.KillRequest{Key: flag})
	require.NoError(s, err)
}

// runCLI runs a command in the scenario's environment. The arguments are separated by spaces.
func (s *scenario) runCLI(command string) string {
	s.Helper()
	return s.server.runCLI(s.T, append(strings.Fields(command), "--env", s.environment)...)
}

// serverFlags returns the server's own results for all flags that a token can see, as an OFREP response.
func (s *scenario) serverFlags(token string, context object) []byte {
	s.Helper()
	body, _ := s.bulkResponse(token, context)
	return body
}

func (s *scenario) bulkResponse(token string, context object) ([]byte, http.Header) {
	s.Helper()
	request, err := http.NewRequestWithContext(s.Context(), http.MethodPost, s.server.url()+bulkRoute,
		strings.NewReader(s.encodeJSON(object{"context": context})))
	require.NoError(s, err)
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	response, err := upstreamTransport.RoundTrip(request)
	require.NoError(s, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(s, err)
	require.Equal(s, http.StatusOK, response.StatusCode, "%s", body)
	return body, response.Header
}

func (s *scenario) encodeJSON(value any) string {
	s.Helper()
	text, err := json.Marshal(value)
	require.NoError(s, err)
	return string(text)
}

func (s *scenario) tempFilePath() string { return filepath.Join(s.TempDir(), "flags") }

// cacheFileFromEarlierClient lets a client write a cache file, and returns its path.
func (s *scenario) cacheFileFromEarlierClient() string {
	s.Helper()
	file := s.tempFilePath()
	s.startReadyClient(object{"cacheFile": file}).exit()
	require.FileExists(s, file)
	return file
}
