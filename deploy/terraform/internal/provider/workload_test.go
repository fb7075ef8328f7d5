package provider_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
)

const workloadConfig = `
resource "hoist_flag" "x" {
  environment = "dev"
  key         = "banner"
  type        = "boolean"
  description = "first"
  default     = jsonencode("off")
}

resource "hoist_token" "backend" {
  kind         = "server"
  environments = ["dev"]
}
`

func TestProvider_SignsInWithWorkloadIdentity(t *testing.T) {
	w, issuer := newWorkspace(t), issuertest.Start(t)
	w.writeFile("workloads.yaml", fmt.Sprintf(`issuers: [{platform: github, issuer: %q, audience: %q,
  bindings: [{name: terraform, claims: {repository_id: "74"}, role: admin}]}]`, issuer.URL, issuertest.Audience))
	server := w.command("sh", "-c", `exec "$0" server --http 127.0.0.1:0 --peer 127.0.0.1:0 --gossip 127.0.0.1:0 --disk-ballast 0 `+
		`--bootstrap-expect 1 --data-dir data --workloads-file workloads.yaml 2>server.log`, hoistBinary)
	require.NoError(t, server.Start())
	t.Cleanup(func() { server.Wait() })
	var address string
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		log, err := os.ReadFile(filepath.Join(w.dir, "server.log"))
		require.NoError(t, err)
		require.Contains(t, string(log), "workload bindings")
		address = string(regexp.MustCompile(`"msg":"serving","http":"([^"]+)"`).FindSubmatch(log)[1])
	}, time.Minute, 50*time.Millisecond)

	w.env = []string{"HOIST_ADDR=" + address, "HOIST_TOKEN=", "HOIST_TENANT="}
	for name, value := range issuer.GitHubVariables() {
		w.env = append(w.env, name+"="+value)
	}
	w.writeConfig(workloadConfig)
	require.Len(t, w.apply().changes, 2)
	require.Empty(t, w.plan().changes)

	w.replaceInConfig(`"server"`, `"break-glass"`)
	require.Contains(t, w.requireApplyFails().output, "a workload cannot create a break-glass token")
	w.env = append(w.env, "HOIST_GITHUB_AUDIENCE=other")
	require.Contains(t, w.requireApplyFails().output, "workload sign-in failed: invalid audience")
}
