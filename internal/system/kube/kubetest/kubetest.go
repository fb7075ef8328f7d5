// Package kubetest runs a real Kubernetes API server on loopback for a test. It has no controllers and no nodes.
package kubetest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// Server is a running kube-apiserver with RBAC.
type Server struct {
	Kubeconfig   string // path of a file that signs in as a cluster admin
	address, dir string
}

// Start runs etcd and kube-apiserver until the test ends. It takes some seconds, so subtests should share one server.
func Start(t *testing.T) *Server {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a Kubernetes API server")
	}
	for _, program := range []string{"etcd", "kube-apiserver", "kubectl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not on the PATH; CONTRIBUTING.md says how to get it", program)
		}
	}
	addresses, err := freeport.Addresses(3)
	require.NoError(t, err)
	s := &Server{address: addresses[0], dir: t.TempDir()}
	etcd, peer := "http://"+addresses[1], "http://"+addresses[2]
	s.run(t, "etcd", "--data-dir=etcd", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer, "--unsafe-no-fsync")

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	signing := s.write(t, string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	token := rand.Text()
	host, port, _ := strings.Cut(s.address, ":")
	s.run(t, "kube-apiserver", "--etcd-servers="+etcd, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--cert-dir=.", "--authorization-mode=RBAC",
		"--token-auth-file="+s.write(t, token+",admin,admin,system:masters\n"), "--service-account-issuer=https://"+s.address,
		"--service-account-key-file="+signing, "--service-account-signing-key-file="+signing)
	s.Kubeconfig = s.kubeconfig(t, token, "default")
	require.Eventually(t, func() bool {
		if _, err := s.Try("", "get", "--raw", "/readyz"); err != nil {
			return false
		}
		_, err := s.Try("", "get", "--raw", "/api/v1/namespaces/default")
		return err == nil
	}, 3*time.Minute, 500*time.Millisecond, "kube-apiserver did not become ready")
	return s
}

// Issuer returns the issuer of service account tokens, which is the server's URL, and the file with the server's CA.
func (s *Server) Issuer() (url, caFile string) {
	return "https://" + s.address, filepath.Join(s.dir, "apiserver.crt")
}

// Kubectl runs kubectl as the admin, with this standard input, and returns what it printed. It must succeed.
func (s *Server) Kubectl(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, err := s.Try(stdin, args...)
	require.NoError(t, err, "kubectl %s: %s", strings.Join(args, " "), out)
	return out
}

// Try is Kubectl for a command that may fail.
func (s *Server) Try(stdin string, args ...string) (string, error) {
	kubectl := exec.Command("kubectl",
		append([]string{"--kubeconfig", s.Kubeconfig, "--cache-dir", filepath.Join(s.dir, "cache")}, args...)...)
	kubectl.Stdin = strings.NewReader(stdin)
	out, err := kubectl.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// Define installs the CustomResourceDefinition of a file and waits until its resources can be listed.
func (s *Server) Define(t *testing.T, path string) {
	t.Helper()
	name := s.Kubectl(t, "", "create", "-f", path, "-o", "jsonpath={.metadata.name}", "--validate=false")
	name = name[strings.LastIndexByte(name, '\n')+1:] // after any warnings
	require.Eventually(t, func() bool {
		_, err := s.Try("", "get", name)
		return err == nil
	}, time.Minute, 200*time.Millisecond, "%s is not served", name)
}

// KubeconfigOf returns the path of a kubeconfig that signs in as a service account.
func (s *Server) KubeconfigOf(t *testing.T, namespace, account string) string {
	t.Helper()
	return s.kubeconfig(t, s.Kubectl(t, "", "create", "token", account, "-n", namespace), namespace)
}

func (s *Server) kubeconfig(t *testing.T, token, namespace string) string {
	return s.write(t, fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: apiserver.crt}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: %q}}]
current-context: test
`, s.address, token, namespace))
}

// write puts text into a new file and returns its path.
func (s *Server) write(t *testing.T, text string) string {
	path := filepath.Join(s.dir, rand.Text())
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run starts a program until the test ends, and shows the end of its log if the test failed.
func (s *Server) run(t *testing.T, program string, args ...string) {
	var log strings.Builder
	process := exec.CommandContext(t.Context(), program, args...)
	process.Dir, process.Stderr = s.dir, &log
	require.NoError(t, process.Start())
	t.Cleanup(func() {
		if err := process.Wait(); t.Failed() {
			t.Logf("%s (%v): …%s", program, err, log.String()[max(0, log.Len()-1000):])
		}
	})
}
