package outbound

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests only classify non-loopback addresses. Requests go to their own loopback servers, or to a fake transport.

func mustParseAllowlist(t *testing.T, entries ...string) Allowlist {
	a, err := ParseAllowlist(entries)
	require.NoError(t, err)
	return a
}

func blockedReason(t *testing.T, err error) string {
	if err == nil {
		return ""
	}
	blocked, ok := errors.AsType[*BlockedError](err)
	require.True(t, ok, err)
	return blocked.Reason
}

func TestAllowlist_ClassifiesAddresses(t *testing.T) {
	for class, addresses := range map[string]string{
		classLoopback:  "127.0.0.1 127.255.0.3 ::1 ::ffff:127.0.0.1 64:ff9b::7f00:1",
		classPrivate:   "10.0.0.1 172.16.0.1 172.31.255.255 192.168.1.1 100.64.0.1 fc00::1 fd12::1%eth0 ::ffff:10.0.0.1 64:ff9b::a00:1",
		classLinkLocal: "169.254.169.254 fe80::1 fe80::1%eth0 ::ffff:169.254.169.254 64:ff9b::a9fe:a9fe",
		classMetadata:  "fd00:ec2::254 fd20:ce::254 100.100.100.200 168.63.129.16 ::ffff:168.63.129.16",
		classReserved: "0.0.0.0 0.1.2.3 :: ::ffff:0.0.0.0 ::10.0.0.1 ::ffff:0:a00:1 224.0.0.1 240.0.0.1 255.255.255.255 198.18.0.1 192.0.0.1 ff02::1 fec0::1 " +
			"2002:a00:1:: 2001::1 2001:db8::1 64:ff9b:1::a00:1",
		"": "1.2.3.4 172.15.255.255 172.32.0.0 100.63.255.255 100.128.0.0 223.255.255.1 2600::1 ::ffff:1.2.3.4 64:ff9b::102:304",
	} {
		for address := range strings.FieldsSeq(addresses) {
			require.Equal(t, class, blockedReason(t, Allowlist{}.Check("hooks.test", netip.MustParseAddr(address))), address)
			require.Equal(t, class, blockedReason(t, Allowlist{}.CheckHost(address)), address)
		}
	}
	require.Equal(t, classLoopback, blockedReason(t, Allowlist{}.CheckHost("LocalHost.")))
	require.NoError(t, mustParseAllowlist(t, "127.0.0.1").CheckHost("localhost"))
	require.NoError(t, Allowlist{}.CheckHost("hooks.test"))
}

func TestAllowlist_Entries(t *testing.T) {
	for _, c := range []struct {
		entry, host, address string
		allowed              bool
	}{
		{"10.1.2.3/16", "a.test", "10.1.9.9", true},
		{"10.1.0.0/16", "a.test", "::ffff:10.1.9.9", true},
		{"10.1.0.0/16", "a.test", "10.2.0.1", false},
		{"fd12::1", "a.test", "fd12::1", true},
		{"Hooks.Test", "hooks.test.", "10.0.0.1", true},
		{"hooks.test", "a.hooks.test", "10.0.0.1", false},
		{"*.hooks.test", "a.b.hooks.test", "10.0.0.1", true},
		{"*.hooks.test", "otherhooks.test", "10.0.0.1", false},
		{"hooks.test", "hooks.test", "169.254.169.254", false},
		{"0.0.0.0/0", "a.test", "169.254.169.254", false},
		{"fc00::/7", "a.test", "fd00:ec2::254", false},
		{"169.254.1.1", "a.test", "169.254.1.1", true},
	} {
		require.Equal(t, c.allowed, mustParseAllowlist(t, c.entry).Check(c.host, netip.MustParseAddr(c.address)) == nil, c)
	}
	entries := []string{
		"", "*", "*.", "10.0.0.0/33", "10.0.0", "hooks.test:443", "https://hooks.test", "a.*.test", "::ffff:10.0.0.1",
	}
	for _, entry := range entries {
		_, err := ParseAllowlist([]string{entry})
		require.ErrorContains(t, err, "invalid entry", entry)
	}
}

func httpGet(t *testing.T, transport http.RoundTripper, address string) error {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	require.NoError(t, err)
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err == nil {
		require.NoError(t, response.Body.Close())
	}
	return err
}

func TestRestricted_ChecksResolvedAddressAndRedirects(t *testing.T) {
	var reached atomic.Int32
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	defer inner.Close()
	redirect := httptest.NewServer(http.RedirectHandler(inner.URL, http.StatusTemporaryRedirect))
	defer redirect.Close()
	byName := func(s *httptest.Server) string { return strings.Replace(s.URL, "127.0.0.1", "localhost", 1) }
	direct := func(entries ...string) http.RoundTripper {
		return newRestricted(mustParseAllowlist(t, entries...), http.ProxyURL(nil))
	}

	require.Equal(t, classLoopback, blockedReason(t, httpGet(t, direct(), inner.URL)))
	require.Equal(t, classLoopback, blockedReason(t, httpGet(t, direct("10.0.0.0/8"), byName(inner))))
	require.Equal(t, classLoopback, blockedReason(t, httpGet(t, direct("localhost"), byName(redirect))),
		"the redirect leaves the allowed host")
	require.Zero(t, reached.Load())

	require.NoError(t, httpGet(t, direct("localhost"), byName(inner)))
	require.NoError(t, httpGet(t, direct("127.0.0.1"), redirect.URL))
	require.EqualValues(t, 2, reached.Load())
}

// acceptAllTransport is a transport that never connects.
type acceptAllTransport struct{}

func (acceptAllTransport) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func fakeLookup(_ context.Context, _, host string) ([]netip.Addr, error) {
	public := netip.MustParseAddr("1.2.3.4")
	switch host {
	case "public.test":
		return []netip.Addr{public}, nil
	case "mixed.test", "allowed.test":
		return []netip.Addr{public, netip.MustParseAddr("10.0.0.1")}, nil
	}
	return nil, errors.New("no such host")
}

func TestRestricted_ChecksDestinationBehindProxy(t *testing.T) {
	transport := newRestricted(mustParseAllowlist(t, "allowed.test", "*.proxy-only.test"),
		http.ProxyURL(&url.URL{Scheme: "http", Host: "proxy.test"}))
	transport.lookup, transport.direct, transport.proxied = fakeLookup, nil, acceptAllTransport{}
	for _, host := range []string{"public.test", "allowed.test", "a.proxy-only.test", "1.2.3.4"} {
		require.NoError(t, httpGet(t, transport, "https://"+host), host)
	}
	for _, host := range []string{"mixed.test", "unknown.test", "10.0.0.1", "[::ffff:10.0.0.1]", "167772161", "0xa.0.0.1", "10.1"} {
		require.NotEmpty(t, blockedReason(t, httpGet(t, transport, "https://"+host)), host)
	}
}

func TestRestricted_UsesPrivateProxyOnlyAsProxy(t *testing.T) {
	hosts := make(chan string, 2)
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { hosts <- r.Host })) // forwards nothing
	defer proxy.Close()
	transport := newRestricted(Allowlist{}, func(r *http.Request) (*url.URL, error) {
		if r.URL.Host != "public.test" {
			return nil, nil
		}
		return url.Parse(proxy.URL)
	})
	transport.lookup = fakeLookup
	require.NoError(t, httpGet(t, transport, "http://public.test"))
	require.Equal(t, "public.test", <-hosts)
	require.Equal(t, classLoopback, blockedReason(t, httpGet(t, transport, proxy.URL)))
	require.Empty(t, hosts)
}
