// Package issuertest mocks the issuers of GitHub Actions and GitLab CI on loopback. The claims follow their documentation.
package issuertest

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Audience is the default audience of the tokens.
const Audience = "https://flags.example.com"

const requestToken = "request-token-of-the-job"

// Claims are the claims of an ID token. A nil value removes a default claim.
type Claims map[string]any

// GitHub returns the claims of a run on the main branch of the repository acme/shop, whose ID is 74.
func GitHub() Claims {
	return Claims{
		"sub": "repo:acme/shop:ref:refs/heads/main", "repository": "acme/shop", "repository_id": "74", "repository_owner_id": "65",
		"ref": "refs/heads/main", "event_name": "push", "run_id": "1234", "actor": "ann",
	}
}

// GitLab returns the claims of a pipeline on a protected branch of the project acme/billing, whose ID is 20.
func GitLab() Claims {
	return Claims{
		"sub": "project_path:acme/billing:ref_type:branch:ref:main", "project_path": "acme/billing", "project_id": "20",
		"ref": "main", "ref_protected": "true", "pipeline_id": "574", "job_id": "302", "runner_id": 1,
	}
}

// Issuer serves a discovery document, signing keys, and the token endpoint of a GitHub runner.
type Issuer struct {
	URL        string
	Down       atomic.Bool  // every request fails
	KeyFetches atomic.Int32 // requests for the keys
	Requested  atomic.Int32 // tokens that jobs have requested

	t   *testing.T
	key atomic.Pointer[signingKey]
}

type signingKey struct {
	id string
	*rsa.PrivateKey
}

// Start runs an issuer until the test ends.
func Start(t *testing.T) *Issuer {
	i := &Issuer{t: t}
	i.RotateKey()
	server := httptest.NewServer(i)
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

// RotateKey replaces the signing key.
func (i *Issuer) RotateKey() {
	key, err := rsa.GenerateKey(rand.Reader, 1024) // the smallest size, because generating a key is slow
	require.NoError(i.t, err)
	i.key.Store(&signingKey{rand.Text(), key})
}

// ServeHTTP implements http.Handler.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var reply any
	switch key := i.key.Load(); {
	case i.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/.well-known/openid-configuration":
		reply = Claims{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}
	case r.URL.Path == "/keys":
		i.KeyFetches.Add(1)
		reply = Claims{"keys": []Claims{{"kty": "RSA", "use": "sig", "kid": key.id, "n": encode(key.N.Bytes()), "e": "AQAB"}}}
	case r.Header.Get("Authorization") == "Bearer "+requestToken && r.FormValue("api-version") != "":
		i.Requested.Add(1)
		reply = Claims{"value": i.Token(GitHub(), Claims{"aud": r.FormValue("audience")})}
	default:
		w.WriteHeader(http.StatusForbidden)
	}
	_ = json.NewEncoder(w).Encode(reply) // fails only if the client has gone
}

// GitHubVariables returns the environment of a job that may request ID tokens, and has chosen Audience for hoist.
func (i *Issuer) GitHubVariables() map[string]string {
	return map[string]string{
		"ACTIONS_ID_TOKEN_REQUEST_URL": i.URL + "/token?api-version=2.0", "ACTIONS_ID_TOKEN_REQUEST_TOKEN": requestToken,
		"HOIST_GITHUB_AUDIENCE": Audience,
	}
}

// Token returns an ID token that is valid for five minutes. Later claims replace earlier ones.
func (i *Issuer) Token(claims ...Claims) string { return i.TokenWithAlgorithm("RS256", claims...) }

// TokenWithAlgorithm is Token with another algorithm in the header.
func (i *Issuer) TokenWithAlgorithm(algorithm string, claims ...Claims) string {
	now, key := time.Now().Unix(), i.key.Load()
	all := Claims{"iss": i.URL, "aud": Audience, "iat": now, "nbf": now - 5, "exp": now + 300}
	for _, more := range claims {
		maps.Copy(all, more)
	}
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	header, err := json.Marshal(Claims{"alg": algorithm, "kid": key.id, "typ": "JWT"})
	require.NoError(i.t, err)
	payload, err := json.Marshal(all)
	require.NoError(i.t, err)
	signed := encode(header) + "." + encode(payload)
	sum := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, key.PrivateKey, crypto.SHA256, sum[:])
	require.NoError(i.t, err)
	return signed + "." + encode(signature)
}

func encode(data []byte) string { return base64.RawURLEncoding.EncodeToString(data) }
