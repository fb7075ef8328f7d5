package apitest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// ItemKeys returns the keys of the items in a REST list.
func ItemKeys(t *testing.T, body string) []string {
	t.Helper()
	var list struct{ Items []struct{ Key string } }
	require.NoError(t, json.Unmarshal([]byte(body), &list), body)
	out := []string{}
	for _, item := range list.Items {
		out = append(out, item.Key)
	}
	return out
}

// Response is an HTTP response with its body read.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Post sends a JSON request. headers are name and value pairs that override the defaults.
func Post(t testing.TB, url, body string, headers ...string) Response {
	t.Helper()
	return Do(t, http.MethodPost, url, body, append([]string{"Content-Type", "application/json"}, headers...)...)
}

// Do sends a request. headers are name and value pairs.
func Do(t testing.TB, method, url, body string, headers ...string) Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader([]byte(body)))
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return Response{res.StatusCode, res.Header, string(text)}
}

// JSONField returns the value at path in a JSON document.
func JSONField(t testing.TB, text string, path ...string) any {
	t.Helper()
	var v any
	require.NoError(t, json.Unmarshal([]byte(text), &v), text)
	for _, name := range path {
		object, ok := v.(map[string]any)
		require.True(t, ok, "%s in %s", name, text)
		v = object[name]
	}
	return v
}

// EvaluateOverOFREP evaluates one flag over OFREP with a token.
func EvaluateOverOFREP(t *testing.T, url, key, token string, headers ...string) Response {
	t.Helper()
	return Post(t, url+"/ofrep/v1/evaluate/flags/"+key, OFREPRequestBody, append(BearerHeader(token), headers...)...)
}

func (r Response) StatusText() string { return strconv.Itoa(r.Status) }

// OpenBrowserSession opens a session with a token and returns the headers that the web UI then sends.
func OpenBrowserSession(t *testing.T, web *httptest.Server, token string) []string {
	t.Helper()
	a := Do(t, http.MethodPost, web.URL+"/ui/session", "{}", "Authorization", "Bearer "+token, "Sec-Fetch-Site", "same-origin")
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	require.NotContains(t, a.Body, "hst_", "scripts do not see the secret")
	cookie := a.Header.Get("Set-Cookie")
	for _, part := range []string{"__Host-hoist-" + ClusterID, "Path=/;", "HttpOnly", "Secure", "SameSite=Strict", "Expires="} {
		require.Contains(t, cookie, part)
	}
	value, _, _ := strings.Cut(cookie, ";")
	return []string{"Cookie", value, "Sec-Fetch-Site", "same-origin"}
}

// RequireHTTPError checks the status and the hoist error code of a response.
func RequireHTTPError(t *testing.T, a Response, status int, code string) {
	t.Helper()
	require.Equal(t, status, a.Status, a.Body)
	require.Equal(t, code, JSONField(t, a.Body, "code"), a.Body)
}

// BearerHeader returns the Authorization header as a name and value pair.
func BearerHeader(token string) []string { return []string{"Authorization", "Bearer " + token} }
