package ofrep_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestOFREP_CompressesLargeResponsesOnRequest(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.PutFlagJSON(t, `{"key":"large","kind":"config","type":"string","value":"`+strings.Repeat("text ", 1000)+`"}`)
	web, _ := apitest.StartServer(t, n)
	evaluate := func(path, encodings string) apitest.Response {
		a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags"+path, apitest.OFREPRequestBody, "Accept-Encoding", encodings)
		require.Equal(t, http.StatusOK, a.Status)
		return a
	}
	require.Empty(t, evaluate("/banner", "gzip").Header.Get("Content-Encoding"))
	for path, field := range map[string]string{"": "flags", "/large": "value"} {
		plain, packed := evaluate(path, "br, gzip;q=0"), evaluate(path, "br, gzip")
		require.Empty(t, plain.Header.Get("Content-Encoding"))
		require.Equal(t, "gzip", packed.Header.Get("Content-Encoding"))
		require.Equal(t, "Origin, Accept-Encoding", packed.Header.Get("Vary"))
		require.Less(t, len(packed.Body), len(plain.Body)/4)
		reader, err := gzip.NewReader(strings.NewReader(packed.Body))
		require.NoError(t, err)
		body, err := io.ReadAll(reader)
		require.NoError(t, err)
		require.Equal(t, apitest.JSONField(t, plain.Body, field), apitest.JSONField(t, string(body), field))
	}
}
