package web_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/web"
)

func getAsset(t *testing.T, path, known string) *http.Response {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.Header.Set("If-None-Match", known)
	w := httptest.NewRecorder()
	web.Handler().ServeHTTP(w, r)
	return w.Result()
}

func TestHandler_SetsContentSecurityPolicy(t *testing.T) {
	for path, kind := range map[string]string{
		"/ui/": "text/html; charset=utf-8", "/ui/app.js": "text/javascript; charset=utf-8", "/ui/style.css": "text/css; charset=utf-8",
		"/ui/icon.svg": "image/svg+xml", "/ui/licenses.txt": "text/plain; charset=utf-8",
	} {
		got := getAsset(t, path, "")
		require.Equal(t, http.StatusOK, got.StatusCode, path)
		require.Equal(t, kind, got.Header.Get("Content-Type"), path)
		require.Contains(t, got.Header.Get("Content-Security-Policy"), "default-src 'none'", path)
		require.Equal(t, http.StatusNotModified, getAsset(t, path, got.Header.Get("Etag")).StatusCode, path)
	}
}

func TestHandler_RejectsUnknownFiles(t *testing.T) {
	for _, path := range []string{"/ui/missing.js", "/ui/../web.go", "/ui//etc/passwd", "/ui/."} {
		require.Equal(t, http.StatusNotFound, getAsset(t, path, "").StatusCode, path)
	}
}

func TestHandler_ServesCompressedWithinSizeBudget(t *testing.T) {
	request := func(path, encodings string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.Header.Set("Accept-Encoding", encodings)
		w := httptest.NewRecorder()
		web.Handler().ServeHTTP(w, r)
		return w
	}
	firstScreen := regexp.MustCompile(`^import"\./(chunk-\w+\.js)";\n$`).FindStringSubmatch(request("/ui/app.js", "").Body.String())
	require.NotNil(t, firstScreen, "app.js only imports the script of the first screen")
	for path, budget := range map[string]int{"/ui/" + firstScreen[1]: 120_000, "/ui/style.css": 20_000} {
		packed, plain := request(path, "deflate, gzip;q=0.5, br"), request(path, "br, gzip;q=0")
		require.Equal(t, "gzip", packed.Header().Get("Content-Encoding"), path)
		require.Empty(t, plain.Header().Get("Content-Encoding"), path)
		require.Equal(t, "Accept-Encoding", plain.Header().Get("Vary"), path)
		require.NotEqual(t, plain.Header().Get("Etag"), packed.Header().Get("Etag"), path)
		require.LessOrEqual(t, packed.Body.Len(), budget, path)
		reader, err := gzip.NewReader(packed.Body)
		require.NoError(t, err)
		unpacked, err := io.ReadAll(reader)
		require.NoError(t, err)
		require.Equal(t, plain.Body.Bytes(), unpacked, path)
	}
}
