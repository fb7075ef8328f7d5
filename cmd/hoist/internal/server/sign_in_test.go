package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestSignIn_RejectsRoleForEveryAccountUnlessThereIsData(t *testing.T) {
	const file = "issuer: http://127.0.0.1\nclient_id: hoist\nurl: https://flags.example.com\nroles: [{group: '*', role: editor}]\n"
	const problem = "the role editor is for every account of http://127.0.0.1"
	isolateConfig(t)
	open, dir := writeTempFile(t, "oidc.yaml", file), t.TempDir()
	mustFail(t, failure.ExitFailed, problem, "config", "check", "--oidc-file", open)
	mustFail(t, failure.ExitFailed, problem, "server", "--oidc-file", open, "--data-dir", dir, "--http", "127.0.0.1:0")
	for _, c := range []struct {
		domains string
		reports int
	}{{"email_domains: [example.com]", 0}, {"email_domains: ['*']", 0}, {"", 1}} { // the first start creates the data
		t.Run(c.domains, func(t *testing.T) {
			isolateConfig(t)
			_, log := startServer(t, "--oidc-file", writeTempFile(t, "oidc.yaml", file+c.domains), "--data-dir", dir, "--insecure-no-auth")
			waitFor(t, "the server leads", func() bool { return runHoist(t, "doctor").Code == failure.ExitDone })
			for _, output := range []string{log.String(), mustRun(t, "doctor")} {
				require.Equal(t, c.reports, strings.Count(output, problem), output)
			}
		})
	}
}
