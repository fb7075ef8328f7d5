package signon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/hoistflags/hoist/internal/system/credential"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

const (
	keysRefresh       = 10 * time.Minute // bounds how long a key that the issuer has withdrawn is trusted
	keysGrace         = 24 * time.Hour   // how long keys are used while their issuer is unreachable
	keysFetchInterval = 5 * time.Second  // any caller can name an unknown key, so fetches are rate-limited
	keysTimeout       = 5 * time.Second  // shorter than the timeout of clients, so that they receive the cause
	maxKeysBody       = 1 << 20
)

// issuerKeys caches the signing keys of an issuer. The key set of go-oidc would keep withdrawn keys, fetch without a rate limit, and report
// an outage as an invalid signature.
type issuerKeys struct {
	issuer  *workloadIssuer
	client  *http.Client
	trusted *credential.Cache[jose.JSONWebKeySet]
	latest  credential.Cache[keysResult] // the last fetch, even if it failed
}

type keysResult struct {
	keys jose.JSONWebKeySet
	err  error
}

func newIssuerKeys(issuer *workloadIssuer) (*issuerKeys, error) {
	transport, err := outbound.NewTransportWithCA(issuer.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	if issuer.TokenFile != "" {
		if _, err := os.ReadFile(issuer.TokenFile); err != nil {
			return nil, fmt.Errorf("token_file: %w", err)
		}
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: transport, CheckRedirect: noRedirects}
	return &issuerKeys{issuer: issuer, client: client, trusted: new(credential.Cache[jose.JSONWebKeySet])}, nil
}

// find returns the keys with an ID. It returns an error only if the issuer cannot be queried.
func (k *issuerKeys) find(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	keys, err := k.trusted.Get(ctx, "", func(ctx context.Context) (credential.Lease[jose.JSONWebKeySet], error) {
		keys, err := k.fetchLimited(ctx)
		return credential.Lease[jose.JSONWebKeySet]{
			Value:   keys,
			Refresh: time.Now().Add(keysRefresh),
			Expires: time.Now().Add(keysGrace),
		}, err
	})
	if err == nil && len(keys.Key(id)) == 0 { // the issuer may have rotated its keys
		if keys, err = k.fetchLimited(ctx); len(keys.Key(id)) > 0 {
			k.trusted.Expedite()
		}
	}
	return keys.Key(id), err
}

// fetchLimited fetches the keys, or repeats the result of a fetch within keysFetchInterval.
func (k *issuerKeys) fetchLimited(ctx context.Context) (jose.JSONWebKeySet, error) {
	result, err := k.latest.Get(ctx, "", func(ctx context.Context) (credential.Lease[keysResult], error) {
		keys, err := k.fetch(ctx)
		until := time.Now().Add(keysFetchInterval)
		return credential.Lease[keysResult]{Value: keysResult{keys, err}, Refresh: until, Expires: until}, nil
	})
	return result.keys, errors.Join(err, result.err)
}

func (k *issuerKeys) fetch(ctx context.Context) (keys jose.JSONWebKeySet, err error) {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	address := k.issuer.KeysURL
	if address == "" {
		if address, err = k.discover(ctx); err != nil {
			return keys, err
		}
	}
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := k.getJSON(ctx, address, &document); err != nil {
		return keys, err
	}
	for _, encoded := range document.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(encoded) == nil && key.IsPublic() && key.Use != "enc" { // RFC 7517 says to ignore unsupported keys
			keys.Keys = append(keys.Keys, key)
		}
	}
	if len(keys.Keys) == 0 {
		return keys, fmt.Errorf("%s lists no signing keys", address)
	}
	return keys, nil
}

// discover returns the address of the keys from the issuer's discovery document.
func (k *issuerKeys) discover(ctx context.Context) (string, error) {
	var document struct {
		Issuer  string `json:"issuer"`
		KeysURL string `json:"jwks_uri"`
	}
	if err := k.getJSON(ctx, strings.TrimSuffix(k.issuer.Issuer, "/")+"/.well-known/openid-configuration", &document); err != nil {
		return "", err
	}
	if document.Issuer != k.issuer.Issuer || !isSecureAddress(document.KeysURL) {
		return "", fmt.Errorf("invalid discovery document with issuer %q and jwks_uri %q: expected this issuer and an https:// address",
			document.Issuer, document.KeysURL)
	}
	return document.KeysURL, nil
}

// getJSON sends no Accept header, because Kubernetes rejects application/json for its keys.
func (k *issuerKeys) getJSON(ctx context.Context, address string, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	if k.issuer.TokenFile != "" {
		token, err := os.ReadFile(k.issuer.TokenFile) // the kubelet replaces it
		if err != nil {
			return fmt.Errorf("token_file: %w", err)
		}
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	response, err := k.client.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // the body is only read
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", address, response.Status)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxKeysBody)).Decode(into); err != nil {
		return fmt.Errorf("invalid response of %s: %w", address, err)
	}
	return nil
}
