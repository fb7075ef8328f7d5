package access_test

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/access"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
	"github.com/hoistflags/hoist/rollout/provider/web"
)

const (
	secret      = `s3cr3t/"pass+word`
	promSuccess = `{"status":"success","data":{"resultType":"scalar","result":[1,"0.5"]}}`
)

func writeSecretFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(text+"\n"), 0o600))
	return path
}

func startServer(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func oauthSourceYAML(address, tokenURL, secretPath string) string {
	return fmt.Sprintf(
		"s: {url: '%s', oauth2: {token_url: '%s', client_id: hoist, client_secret_file: %s, scopes: [read], endpoint_params: {audience: a}}}",
		address,
		tokenURL,
		secretPath,
	)
}

func TestRoundTrip_ResolvesNamedSources(t *testing.T) {
	echo := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("X-Scope-OrgID"), " ", r.RequestURI)
	})
	b := mustParseRegistry(t,
		fmt.Sprintf(
			"Shop_1: {url: '%s/prom/', headers: {X-Scope-OrgID: shop}}\nads: {url: '%[1]s/prom', header_files: {X-Scope-OrgID: %s}}",
			echo, writeSecretFile(t, "1")))
	require.Equal(t, []string{"Shop_1", "ads"}, b.Names())
	cases := map[string]string{
		"source://Shop_1": "shop /prom/", "source://Shop_1/a%2Fb?x=1": "shop /prom/a%2Fb?x=1", "source://ads?x=1": "1 /prom?x=1",
	}
	for address, want := range cases {
		got, err := httpGet(t, b, address)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	errorByAddress := map[string]string{
		"source://typo/{{args.x}}": "which has Shop_1, ads", "source://ads/../admin": "leaves the url",
		"source://ads/%2e%2e/admin": "leaves the url", echo + "/prom/x": "sources Shop_1 and ads have the same url",
	}
	for address, want := range errorByAddress {
		require.ErrorContains(t, b.Covers(address), want)
		_, err := httpGet(t, b, address)
		require.ErrorContains(t, err, want)
	}
}

func TestRoundTrip_PostNeedsPermission(t *testing.T) {
	echo := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s", r.Method, r.Header.Get("Content-Type"), body)
	})
	none, err := access.Parse(nil)
	require.NoError(t, err)
	post := func(b *access.Registry, address string) (rollout.Response, error) {
		return web.New(b).Query(t.Context(), rollout.Query{Address: address, Post: true, Body: "{}", ContentType: "application/json"})
	}
	b := mustParseRegistry(t, fmt.Sprintf("open: {url: '%s/open', allow_post: true}\nshut: {url: '%[1]s/shut'}", echo))
	registryByAddress := map[string]*access.Registry{
		"source://shut": b, "source://shut/api/v1/query": b, echo + "/shut": b, echo: none,
	}
	for address, b := range registryByAddress {
		require.ErrorContains(t, b.Allows(model.MetricProvider{Address: address, Post: true}), "allow_post")
		_, err := post(b, address)
		require.ErrorContains(t, err, "allow_post")
	}
	got, err := post(b, "source://open")
	require.NoError(t, err)
	require.Equal(t, "POST application/json {}", got.Value)
}

func TestOAuth2_CachesAndRenewsToken(t *testing.T) {
	var issued, oldest atomic.Int32
	tokens := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		password, _ = url.QueryUnescape(password)
		assert.Equal(t, "hoist client_credentials read a",
			strings.Join([]string{user, r.FormValue("grant_type"), r.FormValue("scope"), r.FormValue("audience")}, " "))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":"token-%d","token_type":"bearer","expires_in":%d}`,
			issued.Add(1), map[string]int{secret: 3600, "expired": -1}[password])
	})
	metrics := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		var n int32
		_, scanErr := fmt.Sscanf(r.Header.Get("Authorization"), "Bearer token-%d", &n)
		if scanErr != nil || n < oldest.Load() || r.FormValue("query") != "up" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, promSuccess)
	})
	path := writeSecretFile(t, secret)
	source := prometheus.New(mustParseRegistry(t, oauthSourceYAML(metrics, tokens, path)))
	query := func() error {
		_, err := source.Query(t.Context(), rollout.Query{Address: "source://s", Text: "up"})
		return err
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { assert.NoError(t, query()) })
	}
	all.Wait()
	require.EqualValues(t, 1, issued.Load())
	oldest.Store(2)
	require.NoError(t, query(), "a rejected token is replaced")
	oldest.Store(100)
	require.ErrorContains(t, query(), "401")
	require.EqualValues(t, 3, issued.Load(), "only once per query")
	oldest.Store(0)
	require.NoError(t, os.WriteFile(path, []byte("expired"), 0o600))
	require.NoError(t, query())
	require.NoError(t, query())
	require.EqualValues(t, 5, issued.Load(), "after the rotation, and after the expiry")
}

func TestSigV4_SignsQueryAndBody(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	variables := map[string]string{
		"AWS_ACCESS_KEY_ID": "AKID", "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "session", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	// The mock signs the request as it arrived, so any change after signing is a mismatch.
	address := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sum := sha256.Sum256(body)
		again, _ := http.NewRequest(r.Method, "http://"+r.Host+r.RequestURI, strings.NewReader(string(body)))
		_, signed, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
		for name, values := range r.Header {
			if name != "Content-Length" && strings.Contains(signed, strings.ToLower(name)) {
				again.Header[name] = values
			}
		}
		at, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
		keys := aws.Credentials{
			AccessKeyID: "AKID", SecretAccessKey: secret, SessionToken: map[string]string{"/chain/api/v1/query": "session"}[r.URL.Path],
		}
		assert.NoError(t, signer.NewSigner().SignHTTP(r.Context(), keys, again, hex.EncodeToString(sum[:]), "aps", "eu-west-1", at))
		assert.Equal(t, again.Header.Get("Authorization"), r.Header.Get("Authorization"))
		fmt.Fprint(w, promSuccess)
	})
	b := mustParseRegistry(t, fmt.Sprintf("chain: {url: '%s/chain', sigv4: {region: eu-west-1}}\n"+
		"keys: {url: '%[1]s/keys', headers: {X-A: b}, sigv4: {region: eu-west-1, access_key_id: AKID, secret_access_key_file: %s}}",
		address, writeSecretFile(t, secret)))
	for _, name := range b.Names() {
		got, err := prometheus.New(b).Query(t.Context(), rollout.Query{Address: "source://" + name, Text: `sum(up{a="b c"})`})
		require.NoError(t, err)
		require.Equal(t, 0.5, got.Value)
	}
	_, err := httpGet(t, b, "source://keys/x?b=c+d&a=1")
	require.NoError(t, err)
}

func TestClientCertificate_IsSentOnlyToItsSource(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, len(r.TLS.PeerCertificates))
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	certFile := writeSecretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	keyFile := writeSecretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	require.NoError(t, outbound.SetCAFile(certFile))
	defer func() { require.NoError(t, outbound.SetCAFile("")) }()
	b := mustParseRegistry(t,
		fmt.Sprintf("with: {url: '%s/a', tls: {cert_file: %s, key_file: %s}}\nwithout: {url: '%[1]s/b'}", server.URL, certFile, keyFile))
	for _, c := range [][2]string{{"source://with", "1"}, {"source://without", "0"}, {server.URL + "/a", "1"}, {server.URL + "/b", "0"}} {
		got, err := httpGet(t, b, c[0])
		require.NoError(t, err)
		require.Equal(t, c[1], got, c[0])
	}
}

// The mock echoes the request's credentials in several encodings, in each part of a response that can be stored.
func TestRoundTrip_RedactsEchoedSecrets(t *testing.T) {
	var basic atomic.Value
	basic.Store("none yet")
	echo := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"access_token":"s3cr3t-access"}`)
			return
		}
		_, password, ok := r.BasicAuth()
		if ok {
			basic.Store(strings.TrimPrefix(r.Header.Get("Authorization"), "Basic "))
		}
		text := fmt.Sprint("echo ", r.Header.Get("Authorization"), " ", password, " ",
			strings.TrimPrefix(r.Header.Get("X-Api-Key"), "Token "))
		quoted, _ := json.Marshal(text)
		switch strings.Split(r.URL.Path, "/")[1] {
		case "redirect":
			http.Redirect(w, r, "/login?echo="+url.QueryEscape(text), http.StatusFound)
		case "error":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"status":"error","errorType":"bad_data","error":%s}`, quoted)
		default:
			fmt.Fprintf(w, `{"status":"success","warnings":[%s],"data":{"resultType":"vector","result":[]}}`, quoted)
		}
	})
	path := writeSecretFile(t, secret)
	cases := []string{
		"bearer_token_file: " + path, "basic_auth: {username: u, password_file: " + path + "}", "headers: {X-Api-Key: s3cr3t-inline}",
		"header_files: {X-Api-Key: " + writeSecretFile(t, "Token "+secret) + "}", "oauth2: {token_url: '" +
			echo + "/token', client_id: c, client_secret_file: " + path + "}",
	}
	for _, settings := range cases {
		b := mustParseRegistry(t, "s: {url: '"+echo+"', "+settings+"}")
		for _, mode := range []string{"ok", "error", "redirect"} {
			got, err := prometheus.New(b).Query(t.Context(), rollout.Query{Address: "source://s/" + mode, Text: "up"})
			stored := fmt.Sprint(string(got.Raw), got.Partial, err)
			require.Contains(t, stored, "[redacted]", "%s %s", settings, mode)
			require.NotContains(t, stored, "s3cr3t")
			require.NotContains(t, stored, basic.Load())
		}
	}
}

func TestRoundTrip_RedactsEveryJSONSpelling(t *testing.T) {
	spellings := []string{
		`s3cr3t+a/b\u003d1`, `s3cr3t\u002Ba\/b\u003D1`, `\u00733cr3t+a/b=1`,
		`s3cr3t\u00252Ba%2Fb%3D1`, `{\"token\":\"s3cr3t+a/b\\u003d1\"}`,
	}
	for _, spelling := range spellings {
		for _, status := range []int{http.StatusOK, http.StatusUnauthorized} {
			address := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
				fmt.Fprintf(w, `{"error":"bad token %s \"\u00e9\"","other":"\u003d"}`, spelling)
			})
			b := mustParseRegistry(t, fmt.Sprintf("s: {url: '%s', bearer_token_file: %s}", address, writeSecretFile(t, "s3cr3t+a/b=1")))
			got, err := web.New(b).Query(t.Context(), rollout.Query{Address: "source://s"})
			stored := fmt.Sprint(string(got.Raw), err)
			require.Contains(t, stored, "[redacted]", spelling)
			require.NotContains(t, stored, "3cr3t", spelling)
			if status == http.StatusOK {
				require.True(t, json.Valid(got.Raw), stored)
				require.Contains(t, stored, `"other":"\u003d"`)
			}
		}
	}
}

func TestOAuth2_ErrorsRevealNothingAndRedirectsAreNotFollowed(t *testing.T) {
	unreached := startServer(t, func(http.ResponseWriter, *http.Request) { t.Error("the request must not arrive") })
	closed, err := freeport.Addresses(1) // reserved, and refuses connections
	require.NoError(t, err)
	tokens := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/redirect" {
			http.Redirect(w, r, unreached, http.StatusTemporaryRedirect)
			return
		}
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, r.FormValue("client_secret"))
	})
	errorByURL := map[string]string{
		tokens + "/redirect": "307", tokens: "401 Unauthorized invalid_client", "http://" + closed[0]: "connection refused",
	}
	for tokenURL, want := range errorByURL {
		_, err := httpGet(t, mustParseRegistry(t, oauthSourceYAML(unreached, tokenURL, writeSecretFile(t, secret))), "source://s")
		require.ErrorContains(t, err, want)
		require.NotRegexp(t, `s3cr3t|127\.0\.0\.1`, err.Error())
	}
}

func TestParse_ReportsInvalidCredentials(t *testing.T) {
	path := writeSecretFile(t, secret)
	for settings, want := range map[string]string{
		"basic_auth: 'u:s3cr3t'":                                     "expected a mapping",
		"basic_auth: {username: u, password: s3cr3t}":                `unknown field "password"`,
		"basic_auth: {username: u, password_file: s3cr3t}":           "expected the path of a readable file",
		"basic_auth: {password_file: PATH}":                          "username is required",
		"header_files: {A: " + writeSecretFile(t, "") + "}":          "header_files: A: the file is empty",
		"header_files: {A: " + writeSecretFile(t, "s3cr3t\nb") + "}": "one line",
		"header_files: {A: PATH}, headers: {A: b}":                   "in both",
		"bearer_token_file: PATH, sigv4: {region: r}":                "bearer_token_file and sigv4 exclude each other",
		"header_files: {authorization: PATH}, sigv4: {region: r}":    "exclude each other",
		"sigv4: {}":                                                          "region is required",
		"sigv4: {region: r, access_key_id: a}":                               "secret_access_key_file is required",
		"oauth2: {token_url: 'http://u:s3cr3t@h'}":                           "token_url",
		"oauth2: {token_url: 'http://h', client_secret_file: PATH}":          "client_id is required",
		"tls: {cert_file: PATH, key_file: PATH}":                             "cert_file and key_file",
		"oauth2: {token_url: 'http://h', client_id: c, client_secret: PATH}": `unknown field "client_secret"`,
	} {
		_, err := access.Parse([]byte("s: {url: 'https://metrics.test', " + strings.ReplaceAll(settings, "PATH", path) + "}"))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "s3cr3t")
	}
}

func TestErrorText_HidesSecretAndHostOfNamedSource(t *testing.T) {
	address := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "<h1>"+r.Host+" rejects "+r.Header.Get("Authorization")+"</h1>"+strings.Repeat("x", 1000), http.StatusForbidden)
	})
	b := mustParseRegistry(t, fmt.Sprintf("s: {url: '%s', bearer_token_file: %s}", address, writeSecretFile(t, secret)))
	for _, source := range []rollout.Source{web.New(b), prometheus.New(b)} {
		_, err := source.Query(t.Context(), rollout.Query{Address: "source://s", Text: "up"})
		require.Error(t, err)
		require.Regexp(t, `403.*<h1>\[redacted\]:\d+ rejects Bearer \[redacted\]</h1>x{100,200}…$`, err.Error())
	}
}
