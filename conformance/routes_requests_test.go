package conformance

import (
	"bufio"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// cookieCases are Cookie headers and the value that hoist must read from them; "" means that the cookie is missing. NAME and VALUE are
// placeholders, and a newline separates headers. plain marks the cases that nginx's own parser, which split_clients uses, reads alike.
var cookieCases = []struct {
	headers, want string
	plain         bool
}{
	{`NAME=VALUE`, "VALUE", true},
	{`a=b;NAME="VALUE"; c=d`, "VALUE", true},
	{"a=b\nNAME=VALUE", "VALUE", true},
	{`NAME=""`, "", true},
	{`NAME="VALUE`, `"VALUE`, true},
	{`NAME=""VALUE""`, `"VALUE"`, true},
	{`NAME="VALUE@example.com"`, "VALUE@example.com", true},
	{`NAME="VALUE/a+b=="`, "VALUE/a+b==", true},
	{`NAME="VALUE%40x"`, "VALUE@x", true},
	{`NAME=%22VALUE%22`, `"VALUE"`, true},
	{`NAME=VALUE%`, "VALUE%", true},
	{`NAME=VALUE%E9%41`, "VALUE%E9%41", true},
	{`NAME=VALUE%ED%A0%80`, "VALUE%ED%A0%80", true},
	{`NAME=VALUEë李😀`, "VALUEë李😀", true},
	{`NAME=ë%C3%ABVALUE`, "ëëVALUE", true},
	{"NAME=VALUE\u00a0", "VALUE\u00a0", true},
	{"NAME=VALUE\xe9", "", true},
	{`NAME=VALUE, x=y`, "VALUE, x=y", true},
	{`NAME=corp\VALUE`, `corp\VALUE`, true},
	{`NAME="VALUE\353"`, "", true},
	{`NAME; NAME=VALUE`, "VALUE", false},
	{"a=b;\tNAME = VALUE ; c=d", "VALUE", false},
	{`a={"b":"c"}; $Version=1; NAME=VALUE`, "VALUE", true},
	{`xNAME=VALUE; NAMEx=VALUE`, "", true},
	{`a=b, NAME=VALUE`, "", false},
	{`NAME=VALUE; NAME=VALUE`, "", false},
	{"NAME=VALUE\nNAME=\"VALUE\"", "", false},
}

func cookieHeaders(template, name, value string) (headers []string) {
	for line := range strings.SplitSeq(strings.NewReplacer("NAME", name, "VALUE", value).Replace(template), "\n") {
		headers = append(headers, "Cookie: "+line)
	}
	return headers
}

// decisionVariant returns the variant that /decision gives a request with these headers. Proxies treat no variant as stable.
func (f *proxyFixture) decisionVariant(headers []string) string {
	request, _ := http.NewRequest(http.MethodGet, f.server.url+"/decision/checkout", nil)
	request.Header = http.Header{"Authorization": {"Bearer " + f.server.serverToken}, "Hoist-Attributes": {"targetingKey=cookie:uid"}}
	for _, header := range headers {
		request.Header.Add("Cookie", strings.TrimPrefix(header, "Cookie: "))
	}
	response, err := f.client.Do(request)
	require.NoError(f.t, err)
	response.Body.Close()
	return cmp.Or(response.Header.Get("Hoist-Variant"), "stable")
}

func TestRoutes_ReadCookiesLikeTheDecisionEndpoint(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v2", "--match", "cookie:beta=yes:canary")
		r.startEdgeAndProxy()
		r.setCanaryPercent(50)
		flags, err := client.Open(t.Context(), client.Config{Addr: r.server.url, Token: r.server.serverToken})
		require.NoError(t, err)
		defer flags.Close()
		require.NoError(t, flags.Ready(t.Context()))
		for _, c := range cookieCases {
			if c.plain || r.name != nginxSplitClients.name {
				matched := r.backendReachedBy(cookieHeaders(c.headers, "beta", "yes")...) == "canary"
				assert.Equal(t, c.want == "VALUE", matched, "match in %q", c.headers)
			}
			if r.name == nginxSplitClients.name { // it has its own hash
				continue
			}
			// A parser that reads another value gets all 16 variants right with a probability of 2^-16.
			var want, proxied, decided []string
			for i := range 16 {
				id, variant := fmt.Sprint("user-", i), "stable"
				if c.want != "" {
					variant = flags.String("checkout", "none", evaluator.NewContext(strings.ReplaceAll(c.want, "VALUE", id)))
				}
				headers := cookieHeaders(c.headers, "uid", id)
				want, proxied, decided =
					append(want, variant), append(proxied, r.backendReachedBy(headers...)), append(decided, r.decisionVariant(headers))
			}
			assert.Equal(t, want, proxied, "proxy, user in %q", c.headers)
			assert.Equal(t, want, decided, "/decision, user in %q", c.headers)
		}
		r.setCanaryPercent(99)
		require.Equal(t, "stable", r.backendReachedBy(`Cookie: uid=""`), "an empty value identifies no user")
	})
}

// The route has the most matches, and the longest names and values, that `hoist route create` accepts.
func TestRoutes_LargestRouteFitsTheDefaultLimitsOfProxies(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy, nginx, nginxSplitClients}, func(t *testing.T, r *proxyFixture) {
		var options, requests []string
		for i := range 20 {
			name, value := fmt.Sprintf("x%0127d", i), "a."+strings.Repeat("f", []int{126, 40, 41, 42, 43, 44, 45}[i/2%7])
			if i%2 == 0 {
				options, requests = append(options, "--match", name+"="+value+":canary"), append(requests, name+": "+value)
			} else {
				options, requests =
					append(options, "--match", "cookie:"+name+"="+value+":canary"), append(requests, "Cookie: "+name+`="`+value+`"`)
			}
		}
		r.createShopRouteForCheckout("stable=shop-v1,canary=shop-v2", options...)
		if r.name == nginxSplitClients.name { // the longest route name that the manual allows with nginx's defaults
			r.replaceInFile(r.proxiesFile, "[shop]", "[shop, "+strings.Repeat("r", 40)+"]")
		}
		r.startEdgeAndProxy()
		r.setCanaryPercent(0)
		for _, header := range requests {
			require.Equal(t, "canary", r.backendReachedBy(header), header)
			require.Equal(t, "stable", r.backendReachedBy(strings.Replace(header, "a.", "ax", 1)), header)
			require.Equal(t, "stable", r.backendReachedBy(strings.Replace(header, "ff", "fff", 1)), header)
		}
		if r.name == nginxSplitClients.name { // a restarted edge reads the split back from the file that it wrote
			before := r.readFile("nginx/hoist.conf")
			r.stopEdge()
			r.stopServer()
			r.startEdge()
			require.Equal(t, before, r.readFile("nginx/hoist.conf"))
		}
	})
}

// serveWebSocket prefixes each line that it receives with the name of the version, and sends it back.
func serveWebSocket(version string) http.Handler {
	return websocket.Handler(func(c *websocket.Conn) {
		for lines := bufio.NewScanner(c); lines.Scan(); {
			fmt.Fprintln(c, version, lines.Text())
		}
	})
}

func TestRoutes_WebSocketsFollowTheSplitAndSurviveAKill(t *testing.T) {
	t.Parallel()
	forEachProxyWithShopRoute(t, []realProxy{haproxy, envoy}, func(t *testing.T, r *proxyFixture) {
		r.startEdgeAndProxy()
		r.setCanaryPercent(50)
		dial := func(user int) *websocket.Conn {
			config, err := websocket.NewConfig("ws://"+r.listenAddress+"/socket", "http://"+r.listenAddress)
			require.NoError(t, err)
			config.Header.Set("Cookie", strings.TrimPrefix(userCookieHeader(user), "Cookie: "))
			c, err := config.DialContext(t.Context())
			require.NoError(t, err)
			t.Cleanup(func() { c.Close() })
			require.NoError(t, c.SetDeadline(time.Now().Add(2*time.Minute)))
			return c
		}
		echo := func(c *websocket.Conn) (reply string) {
			require.NoError(t, websocket.Message.Send(c, "ping\n"))
			require.NoError(t, websocket.Message.Receive(c, &reply))
			return reply
		}
		variants := r.server.checkoutVariantsFromSDK(t)
		for user, want := range variants[:16] {
			require.Equal(t, want+" ping\n", echo(dial(user)))
		}
		canaryUser := slices.Index(variants, "canary")
		open := dial(canaryUser)
		r.runCLI("flag", "kill", "checkout")
		waitFor(t, "the kill takes effect", func() bool { return r.backendReachedBy(userCookieHeader(canaryUser)) == "stable" })
		require.Equal(t, "canary ping\n", echo(open))
		require.Equal(t, "stable ping\n", echo(dial(canaryUser)))
	})
}
