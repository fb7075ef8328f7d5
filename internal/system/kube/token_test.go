package kube_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/hoistflags/hoist/internal/system/kube"
)

func TestConnect_ReloadsTheTokenFileAfterUnauthorized(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"apiVersion": "v1", "kind": "Service"}`)
	}))
	defer api.Close()
	token, kubeconfig := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(token, []byte("old"), 0o600))
	require.NoError(t,
		os.WriteFile(kubeconfig, fmt.Appendf(nil, `clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: u, user: {tokenFile: %q}}]
contexts: [{name: test, context: {cluster: c, user: u}}]
`, api.URL, token), 0o600))
	cluster, err := kube.Connect(kubeconfig, "test")
	require.NoError(t, err)
	get := func() error {
		_, err := cluster.Resource(schema.GroupVersionResource{Version: "v1", Resource: "services"}).Get(t.Context(),
			"shop", metav1.GetOptions{})
		return err
	}
	require.True(t, apierrors.IsUnauthorized(get()))
	require.NoError(t, os.WriteFile(token, []byte("new\n"), 0o600))
	require.NoError(t, get())
}
