package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// shopManifest serve the canary to 20 % of users.
const shopManifest = `flags:
  - key: checkout
    type: string
    enabled: true
    variants: [{key: stable, value: stable}, {key: canary, value: canary}]
    "off": stable
    default: {split: {weights: [{variant: stable, weight: 80000}, {variant: canary, weight: 20000}]}}
`

// Real proxies with the files of examples/proxies route users to the variant that the SDKs assign, and to the stable version while hoist is
// down.
func TestProxies_RouteUsersByDecisionEndpoint(t *testing.T) {
	t.Parallel()
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(shopManifest), 0o600))
	for _, proxy := range []struct {
		name, file string
		command    func(file, folder string) []string
	}{
		{"nginx", "nginx.conf", func(file, folder string) []string {
			return []string{"-p", folder, "-c", file, "-e", filepath.Join(folder, "error.log"), "-g", "daemon off; master_process off;"}
		}},
		{"envoy", "envoy-ext-authz.yaml", func(file, _ string) []string {
			return []string{"-c", file, "--disable-hot-restart", "--concurrency", "1", "-l", "warn"}
		}},
		{"caddy", "Caddyfile", func(file, _ string) []string { return []string{"run", "--adapter", "caddyfile", "--config", file} }},
	} {
		t.Run(proxy.name, func(t *testing.T) {
			t.Parallel()
			skipUnlessInstalled(t, proxy.name)
			hoist, stop := startStoppableDevServer(t, manifest)
			version := func(name string) string {
				backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveShop(name, w, r) }))
				t.Cleanup(backend.Close)
				return backend.Listener.Addr().String()
			}
			text, err := os.ReadFile(filepath.Join("..", "examples", "proxies", proxy.file))
			require.NoError(t, err)
			folder, free := t.TempDir(), freeAddresses(t, 1)[0]
			_, port, _ := strings.Cut(free, ":")
			file := filepath.Join(folder, proxy.file)
			places := []string{`HOIST_TOKEN"`, hoist.serverToken + `"`, ":8000 {", ":" + port + " {"}
			places = append(places, "200ms", "30s", "0.2s", "30s") // a slow machine must not look like an outage
			addresses := map[string]string{
				"7700": strings.TrimPrefix(hoist.url, "http://"), "8000": free, "8001": version("stable"), "8002": version("canary"),
			}
			for shown, address := range addresses {
				places = append(places, "127.0.0.1:"+shown, address, "127.0.0.1, port_value: "+shown,
					strings.Replace(address, ":", ", port_value: ", 1))
			}
			require.NoError(t, os.WriteFile(file, []byte(strings.NewReplacer(places...).Replace(string(text))), 0o600))
			running := exec.Command(proxy.name, proxy.command(file, folder)...)
			running.Env = append(os.Environ(), "HOME="+folder, "XDG_DATA_HOME="+folder, "XDG_CONFIG_HOME="+folder)
			var out strings.Builder
			running.Stdout, running.Stderr = &out, &out
			require.NoError(t, running.Start())
			t.Cleanup(func() {
				_ = running.Process.Kill() // it may have ended
				_ = running.Wait()         // the exit status is known
				if t.Failed() {
					t.Log(out.String())
				}
			})

			get := func(user string) string {
				r, err := http.NewRequest(http.MethodGet, "http://"+free+"/cart?item=1", nil)
				require.NoError(t, err)
				r.Header.Set("Hoist-Variant", "canary") // a header from the client must be ignored
				r.Header.Set("X-API-Key", "of the shop")
				if user != "" {
					r.AddCookie(&http.Cookie{Name: "uid", Value: user})
				}
				response, err := http.DefaultClient.Do(r)
				if err != nil { // the proxy is starting
					return ""
				}
				defer response.Body.Close()
				body, err := io.ReadAll(response.Body)
				require.NoError(t, err)
				return string(body)
			}
			waitFor(t, "the proxy answers", func() bool { return get("") == "stable" })
			canaries, canary := 0, ""
			for i := range 300 {
				user := fmt.Sprint("user-", i)
				want := hoist.evaluateVariant(t, "checkout", user)
				require.Equal(t, want, get(user), user)
				if want == "canary" {
					canary = user
					canaries++
				}
			}
			require.InDelta(t, 60, canaries, 25)
			requireOrdinaryTraffic(t, free, map[string]string{"stable": "", "canary": "uid=" + canary})

			hoist.runCLI(t, "flag", "kill", "checkout")
			for i := range 30 {
				require.Equal(t, "stable", get(fmt.Sprint("user-", i)))
			}
			hoist.runCLI(t, "flag", "unkill", "checkout")
			hoist.runCLI(t, "token", "revoke", strings.Split(hoist.serverToken, "_")[2], "--reason", "test", "--wait")
			waitFor(t, "the token ends", func() bool {
				return get(canary) == "stable" || proxy.name == "envoy" && strings.Contains(get(canary), "401") // as its example warns
			})
			stop()
			for i := range 30 {
				require.Equal(t, "stable", get(fmt.Sprint("user-", i)), "while hoist is away")
			}
			requireUpload(t, free, "uid="+canary, "stable")
		})
	}
}

// evaluateVariant evaluates the flag for a user over OFREP.
func (s server) evaluateVariant(t *testing.T, flag, user string) string {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, s.url+"/ofrep/v1/evaluate/flags/"+flag,
		strings.NewReader(`{"context":{"targetingKey":"`+user+`"}}`))
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+s.serverToken)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	var out struct{ Variant string }
	require.NoError(t, json.NewDecoder(response.Body).Decode(&out))
	return out.Variant
}
