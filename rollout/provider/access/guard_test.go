package access

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

var blockedMetadataIPs = []string{
	"169.254.169.254", "fe80::1", "::ffff:169.254.169.254", "fd00:ec2::254", "fd20:ce::254", "100.100.100.200",
}

func TestCheckAddress_RejectsMetadataAddressesOfAllClouds(t *testing.T) {
	for _, address := range []string{"168.63.129.16", "192.0.0.192", "fd00:ec2::23", "64:ff9b::a9fe:a9fe", "fd00:ec2::254%eth0"} {
		require.Error(t, checkAddress(netip.MustParseAddr(address)), address)
	}
	require.NoError(t, checkAddress(netip.MustParseAddr("64:ff9b::a00:1")))
}

// The test calls the guard directly, so it never sends a request to a metadata endpoint.
func TestGuard_RejectsMetadataAddresses(t *testing.T) {
	for _, address := range blockedMetadataIPs {
		at := netip.AddrPortFrom(netip.MustParseAddr(address), 80)
		require.ErrorContains(t, rejectMetadataDial("tcp", at.String(), nil), "cloud metadata address", address)
	}
	require.NoError(t, rejectMetadataDial("tcp", "10.0.0.1:9090", nil))
}

func requestTo(t *testing.T, host string) *http.Request {
	return (&http.Request{URL: &url.URL{Scheme: "http", Host: host}}).WithContext(t.Context())
}

// A proxy dials on the server's behalf, so proxied requests need the same check.
func TestGuardProxy_RejectsMetadataAddresses(t *testing.T) {
	known := map[string]string{"inside.test": "169.254.169.254", "metrics.test": "10.0.0.1"}
	lookup := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if address, ok := known[host]; ok {
			return []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr(address)}, nil
		}
		return nil, errors.New("no such host")
	}
	proxy := &url.URL{Scheme: "http", Host: "proxy.test:3128"}
	through := guardProxy(func(*http.Request) (*url.URL, error) { return proxy, nil }, lookup)
	hosts := []string{
		"inside.test", "metadata.google.internal", "METADATA.google.internal.", "2852039166", "0xA9FEA9FE",
		"169.254.43518", "0251.0376.0251.0376", "169.254.169.254.",
	}
	for _, address := range blockedMetadataIPs {
		hosts = append(hosts, netip.MustParseAddr(address).String())
	}
	for _, host := range hosts {
		if a, err := netip.ParseAddr(host); err == nil && a.Is6() {
			host = "[" + host + "]"
		}
		_, err := through(requestTo(t, host))
		require.Error(t, err, host)
	}
	for _, host := range []string{"metrics.test", "only-the-proxy-knows.test", "10.0.0.1:9090", "[2001:db8::1]"} {
		got, err := through(requestTo(t, host))
		require.NoError(t, err, host)
		require.Equal(t, proxy, got)
	}
	direct := guardProxy(func(*http.Request) (*url.URL, error) { return nil, nil }, nil)
	got, err := direct(requestTo(t, "inside.test"))
	require.NoError(t, err, "the address is checked when it is dialed")
	require.Nil(t, got)
}

// A mock on loopback takes the place of a metadata endpoint.
func TestGuard_AppliesToSourcesAndTokenEndpoints(t *testing.T) {
	var reached atomic.Int32
	forbidden := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	defer forbidden.Close()
	dialControl = func(string, string, syscall.RawConn) error { return errors.New("guarded") }
	defer func() { dialControl = rejectMetadataDial }()
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("secret"), 0o600))
	get := func(settings, address string) error {
		b, err := Parse([]byte("s: {url: '" + forbidden.URL + "', " + settings + "}"))
		require.NoError(t, err)
		_, err = (&http.Client{Transport: b}).Get(address)
		return err
	}
	require.ErrorContains(t, get("", "source://s"), "guarded")
	for _, address := range []string{"source://s", forbidden.URL} {
		cases := []string{
			"allow_post: true", "header_files: {A: " + secret + "}", "basic_auth: {username: u, password_file: " + secret + "}",
			"sigv4: {region: r, access_key_id: a, secret_access_key_file: " + secret + "}",
		}
		for _, settings := range cases {
			require.ErrorContains(t, get(settings, address), "guarded", settings)
		}
		require.Regexp(t, "token endpoint: .*guarded",
			get("oauth2: {token_url: '"+forbidden.URL+"', client_id: c, client_secret_file: "+secret+"}", address))
	}
	require.Zero(t, reached.Load())
	require.NoError(t, get("bearer_token_file: "+secret, forbidden.URL), "a basic entry allows its address")
}

// Parse and Covers send no request.
func TestGuard_RejectsLiteralAddressesEarly(t *testing.T) {
	_, err := Parse([]byte("s: {url: 'http://metrics.test', oauth2: {token_url: 'http://[fe80::1]/token'}}"))
	require.ErrorContains(t, err, "token_url: fe80::1 is a link-local")
	b, err := Parse([]byte("s: {url: 'http://[fe80::1]'}"))
	require.NoError(t, err)
	require.ErrorContains(t, b.Covers("source://s"), "link-local")
}
