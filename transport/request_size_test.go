package transport_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func gzipZeros(t *testing.T, size int) string {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := z.Write(make([]byte, size))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return out.String()
}

// Health and reflection need no token, and six megabytes of gzip can expand to gigabytes.
func TestPublicServices_LimitRequestSize(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t), apitest.WithAuth)
	bomb := gzipZeros(t, 1<<20)
	a := apitest.Do(t, http.MethodPost, web.URL+"/grpc.health.v1.Health/Check", bomb,
		"Content-Type", "application/proto", "Content-Encoding", "gzip")
	require.Contains(t, a.Body, "resource_exhausted")
	envelope := append([]byte{1}, binary.BigEndian.AppendUint32(nil, uint32(len(bomb)))...)
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
	defer client.CloseIdleConnections()
	for _, version := range []string{"v1", "v1alpha"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			web.URL+"/grpc.reflection."+version+".ServerReflection/ServerReflectionInfo",
			strings.NewReader(string(envelope)+bomb))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/connect+proto")
		r.Header.Set("Connect-Content-Encoding", "gzip")
		res, err := client.Do(r)
		require.NoError(t, err)
		_, err = io.ReadFull(res.Body, make([]byte, 5)) // the envelope's header
		require.NoError(t, err)
		end, err := gzip.NewReader(res.Body)
		require.NoError(t, err)
		body, err := io.ReadAll(end)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Contains(t, string(body), "resource_exhausted")
	}
}

// Client tokens are public and a manifest can be 64 MiB, so an unauthorized body must not even be decompressed.
func TestServer_RejectsUnauthorizedCallBeforeReadingBody(t *testing.T) {
	n := apitest.NewNode(t)
	page := n.CreateToken(t, "page", apitest.ClientGrant())
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.ManifestService/Apply", "this is no gzip", "Content-Type", "application/proto",
		"Content-Encoding", "gzip", "Authorization", "Bearer "+page)
	require.Equal(t, http.StatusForbidden, a.Status, a.Body)
}

func TestWatch_LimitsRequestSize(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	request := `{"keys":["` + strings.Repeat("x", 300<<10) + `"]}`
	envelope := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))))
	a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.EvaluationService/Watch",
		envelope+request, "Content-Type", "application/connect+json",
		"Connect-Timeout-Ms", "1000")
	require.Contains(t, a.Body, "resource_exhausted")
}

// Any viewer can diff a manifest. A million empty flags are 2 MB, or 3 KB compressed.
func TestManifestDiff_LimitsReportedProblems(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	manifest := strings.Repeat("\x0a\x00", 1_000_000)
	a := apitest.Do(t, http.MethodPost, web.URL+"/hoist.v1.ManifestService/Diff",
		"\x12"+string(binary.AppendUvarint(nil, uint64(len(manifest))))+manifest,
		"Content-Type", "application/proto")
	require.Equal(t, http.StatusBadRequest, a.Status)
	require.Contains(t, a.Body, "and 999 more")
}
