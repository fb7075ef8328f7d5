package operator_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// expiringProxy forwards requests to the API server with the caller's credentials. On demand it gives a watch a resource version that
// the API server no longer has, as happens when the server restarts or compacts its history between a list and the watch.
type expiringProxy struct {
	*httptest.Server
	expire  atomic.Bool // the next watch expires
	expired atomic.Bool // the API server has responded with 410 Expired
}

func (k kubeCluster) startExpiringProxy(t *testing.T) *expiringProxy {
	admin, err := clientcmd.BuildConfigFromFlags("", k.Kubeconfig)
	require.NoError(t, err)
	anonymous, err := rest.TransportFor(rest.AnonymousClientConfig(admin))
	require.NoError(t, err)
	target, err := url.Parse(admin.Host)
	require.NoError(t, err)
	p := &expiringProxy{}
	p.Server = httptest.NewTLSServer(&httputil.ReverseProxy{
		Transport: anonymous,
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.SetURL(target); r.In.URL.Query().Has("watch") && p.expire.Load() {
				r.Out.URL.RawQuery = "watch=true&resourceVersion=1"
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if r.Request.URL.Query().Get("resourceVersion") != "1" {
				return nil
			}
			body, err := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte(`"reason":"Expired"`)) {
				p.expire.Store(false)
				p.expired.Store(true)
			}
			return err
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(p.Close)
	return p
}

// startTokenRotation runs an operator in its own namespace, replaces its token file as the kubelet does, and revokes the old token. The
// returned test continues from there. The API server accepts a revoked token for 10 more seconds, so other tests should run in between.
func (k kubeCluster) startTokenRotation(t *testing.T) (finish func(*testing.T)) {
	const namespace = "--namespace=rotation"
	k.Kubectl(t, "", "create", "namespace", "rotation")
	k.Kubectl(t, "", "apply", namespace, "-f", repositoryRoot+"deploy/kubernetes/operator.yaml")
	k.Kubectl(t, "", "create", namespace, "secret", "generic", "binding")
	oldToken := k.Kubectl(t, "", "create", namespace, "token", "hoist-operator", "--bound-object-kind=Secret",
		"--bound-object-name=binding")
	tokenFile, proxy := hoisttest.WriteTempFile(t, "token", oldToken), k.startExpiringProxy(t)
	k.startOperatorWithKubeconfig(t, "1h",
		hoisttest.WriteTempFile(t, "kubeconfig", fmt.Sprintf(`clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: u, user: {tokenFile: %q}}]
contexts: [{name: test, context: {cluster: c, user: u, namespace: rotation}}]
current-context: test
`, proxy.URL, tokenFile)))
	apply := func(t *testing.T, value string) {
		k.Kubectl(t, "apiVersion: hoistflags.github.io/v1\nkind: FlagSet\nmetadata: {name: rotation}\nspec: {environment: dev, flags: ["+
			configYAML("rotation", value)+"]}", "apply", namespace, "-f", "-")
		hoisttest.WaitFor(t, value+" is applied", func() bool {
			return strings.Contains(hoisttest.Run(t, "export", "-e", "dev").Stdout, value)
		})
	}
	apply(t, "with-old-token")
	require.NoError(t, os.WriteFile(tokenFile, []byte(k.Kubectl(t, "", "create", namespace, "token", "hoist-operator")), 0o600))
	k.Kubectl(t, "", "delete", namespace, "secret", "binding")

	return func(t *testing.T) {
		hoisttest.WaitFor(t, "the old token is rejected", func() bool {
			request, _ := http.NewRequest(http.MethodGet, proxy.URL+"/api", nil)
			request.Header.Set("Authorization", "Bearer "+oldToken)
			response, err := proxy.Client().Do(request)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusUnauthorized
		})
		proxy.expire.Store(true)
		apply(t, "with-new-token")
		hoisttest.WaitFor(t, "a watch expires", proxy.expired.Load)
		apply(t, "after-expired-watch")
		k.Kubectl(t, "", "wait", namespace, "flagset/rotation", "--for=jsonpath={.status.observedGeneration}=3")
	}
}
