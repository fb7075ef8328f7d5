package server

import (
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/certificate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

func TestTLS_SupportsEveryClient(t *testing.T) {
	isolateConfig(t)
	in := createCertificates(t, "node-1")
	server, _ := startServer(t, "--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"))
	mustFail(t, failure.ExitFailed, "--ca-file", "token", "bootstrap")
	mustFail(t, failure.ExitFailed, "--ca-file", "health")
	mustFail(t, failure.ExitFailed, "--ca-file", "health", "--ca-file", createCertificates(t, "other")("ca.pem"))
	mustFail(t, failure.ExitFailed, "https://", "token", "bootstrap", "--addr", strings.TrimPrefix(server, "https://"))
	mustFail(t, failure.ExitFailed, "this port requires TLS", "health", "--addr", strings.TrimPrefix(server, "https://"))
	hoisttest.Setenv(t, "HOIST_CA_FILE", in("ca.pem"))
	token := strings.TrimSpace(mustRun(t, "token", "bootstrap"))
	hoisttest.Setenv(t, "HOIST_TOKEN", token)
	mustRun(t, "flag", "create", "checkout", "--enabled", "--wait")
	require.Contains(t, mustRun(t, "cluster", "status"), "("+server+")", "members are told of with the address that leads there")
	require.Contains(t, mustRun(t, "doctor"), "1 server responded")

	backend := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "srv", "-e", "dev", "--name", "backend"))
	trust := client.TLSFiles{CA: in("ca.pem")}
	t.Run("SDK", func(t *testing.T) {
		flags, err := client.Open(t.Context(), client.Config{Addr: server, Token: backend, TLS: trust})
		require.NoError(t, err)
		require.True(t, flags.Bool("checkout", false, evaluator.NewContext("user-1")))
		require.NoError(t, flags.Close())
		replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{server}, Token: backend, Environment: "dev"})
		require.NoError(t, err)
		defer func() { require.NoError(t, replica.Close()) }()
		waitFor(t, "it says what is missing", func() bool {
			return replica.Status().Err != nil && strings.Contains(replica.Status().Err.Error(), "--ca-file")
		})
	})
	t.Run("gRPC", func(t *testing.T) {
		web, err := client.NewHTTPClientWith(trust)
		require.NoError(t, err)
		defer web.CloseIdleConnections()
		api, err := client.OpenServices(client.ServicesConfig{Address: server, Token: token, HTTPClient: web})
		require.NoError(t, err)
		_, err = api.Flags.Get(t.Context(), &hoistv1.GetFlagRequest{Key: "checkout"})
		require.NoError(t, err)
		health, err := connect.NewClient[emptypb.Empty, emptypb.Empty](web, server+"/grpc.health.v1.Health/Check", connect.WithGRPC()).
			CallUnary(t.Context(), connect.NewRequest(&emptypb.Empty{}))
		require.NoError(t, err)
		require.NotEmpty(t, health.Msg.ProtoReflect().GetUnknown(), "it says how it is")
		response, err := web.Get(server + "/healthz")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, 2, response.ProtoMajor)
	})
	t.Run("curl", func(t *testing.T) {
		curl, err := exec.LookPath("curl")
		if err != nil {
			t.Skip("there is no curl here")
		}
		for _, version := range []string{"--http1.1", "--http2"} {
			out, err := exec.CommandContext(t.Context(), curl, "-sS", version, "--noproxy", "*", "--cacert", in("ca.pem"),
				"-H", "Authorization: Bearer "+backend, "-H", "Content-Type: application/json",
				"-d", `{"context":{"targetingKey":"user-1"}}`, server+"/ofrep/v1/evaluate/flags/checkout").CombinedOutput()
			require.NoError(t, err, string(out))
			require.Contains(t, string(out), `"value":true`)
		}
	})
	t.Run("edge", func(t *testing.T) {
		hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(mustRun(t, "token", "create", "--kind", "edg", "-e", "dev", "--name", "edge")))
		edge, _, _ := startEdge(t, "--upstream", server, "--data-dir", t.TempDir(),
			"--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"))
		require.Contains(t, edge, "https://")
		waitFor(t, "it serves the flag", func() bool {
			return runHoist(t, "eval", "checkout", "--addr", edge, "--token", backend).Code == failure.ExitDone
		})
	})
}

func TestTLS_ClientCertificates(t *testing.T) {
	isolateConfig(t)
	in := createCertificates(t, "node-1")
	mustRun(t, "certificate", "create", "--client", "ann", "--dir", filepath.Dir(in("ca.pem")))
	startServer(t, "--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"), "--tls-client-ca-file", in("ca.pem"))
	hoisttest.Setenv(t, "HOIST_CA_FILE", in("ca.pem"))
	mustFail(t, failure.ExitDenied, "--cert-file", "health")
	mustFail(t, failure.ExitFailed, "--key-file", "health", "--cert-file", in("ann.pem"))
	waitFor(t, "it lets ann in", func() bool {
		return runHoist(t, "health", "--cert-file", in("ann.pem"), "--key-file", in("ann.key")).Code == failure.ExitDone
	})
}

func TestTLS_MinVersion(t *testing.T) {
	isolateConfig(t)
	in := createCertificates(t, "node-1")
	files := []string{"--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key")}
	mustFail(t, failure.ExitFailed, "expected 1.2 or 1.3", append([]string{"config", "check", "--tls-min-version", "1.1"}, files...)...)
	server, _ := startServer(t, files...)
	pool, err := certificate.ReadCAs(in("ca.pem"))
	require.NoError(t, err)
	metrics := func(version uint16) (string, error) {
		web := &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: version, MaxVersion: version}, ForceAttemptHTTP2: true,
		}
		defer web.CloseIdleConnections()
		response, err := (&http.Client{Transport: web}).Get(server + "/metrics")
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return string(body), err
	}
	_, err = metrics(tls.VersionTLS11)
	require.ErrorContains(t, err, "protocol version")
	waitFor(t, "the rejection is counted", func() bool {
		body, err := metrics(tls.VersionTLS12)
		require.NoError(t, err)
		return strings.Contains(body, `hoist_tls_handshake_failures_total{reason="version"} 1`)
	})

	require.NoError(t, os.WriteFile(in("hoist.yaml"), []byte("tls_min_version: 1.3\n"), 0o600)) // a number in YAML
	server, _ = startServer(t, append(files, "--config", in("hoist.yaml"))...)
	_, err = metrics(tls.VersionTLS12)
	require.ErrorContains(t, err, "protocol version")
	_, err = metrics(tls.VersionTLS13)
	require.NoError(t, err)
}

func TestTLS_RejectsIncompleteSettings(t *testing.T) {
	isolateConfig(t)
	in := createCertificates(t, "node-1", "node-2")
	mustFail(t, failure.ExitFailed, "tls_key_file", "config", "check", "--tls-cert-file", in("node-1.pem"))
	mustFail(t, failure.ExitFailed, "tls_cert_file", "config", "check", "--tls-key-file", in("node-1.key"))
	mustFail(t, failure.ExitFailed, "does not match", "config", "check", "--tls-cert-file", in("node-1.pem"),
		"--tls-key-file", in("node-2.key"))
	mustFail(t, failure.ExitFailed, "tls_cert_file", "edge", "--upstream", "127.0.0.1:1", "--tls-client-ca-file", in("ca.pem"))
	mustFail(t, failure.ExitFailed, "not overwritten", "certificate", "create", "node-2", "--dir", filepath.Dir(in("ca.pem")))
	mustFail(t, failure.ExitFailed, "--ca-file", "edge", "--upstream", "127.0.0.1:1", "--ca-file", in("node-1.key"))
	mustFail(t, failure.ExitFailed, "--ca-file", "health", "--ca-file", in("absent.pem"))
	mustRun(t, "config", "check", "--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"))
}

func TestTLS_IsRequiredOnANetworkAddress(t *testing.T) {
	isolateConfig(t)
	in := createCertificates(t, "node-1")
	for _, address := range []string{"0.0.0.0:7700", ":7700", "192.0.2.10:7700"} {
		mustFail(t, failure.ExitFailed, "hoist certificate create", "config", "check", "--http", address)
		mustRun(t, "config", "check", "--http", address, "--behind-proxy")
		mustRun(t, "config", "check", "--http", address, "--tls-cert-file", in("node-1.pem"), "--tls-key-file", in("node-1.key"))
	}
	mustRun(t, "config", "check", "--http", "127.0.0.1:7700")
	edge := []string{"edge", "--upstream", "127.0.0.1:1", "--http", "192.0.2.10:7710", "--data-dir", t.TempDir()}
	mustFail(t, failure.ExitFailed, "hoist certificate create", edge...)
	mustFail(t, failure.ExitFailed, "no such address", append(edge, "--behind-proxy")...)
}
