package signon_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/signon"
)

func TestReadWorkloads_ChecksSettingsForApprovals(t *testing.T) {
	const reviewed = `issuers:
  - platform: github
    audience: https://flags.example.com
    logins: {ann: ann@example.com}
    bindings:
      - name: deploy
        claims: {repository_id: "74", ref: refs/heads/main, ref_type: branch, ref_protected: "true", event_name: push}
        role: editor
        environments: [production]
        reviewed: true
`
	const ofPod = `issuers:
  - platform: kubernetes
    issuer: https://kubernetes.example.com
    audience: flags
    bindings:
      - {name: operator, claims: {sub: "system:serviceaccount:a:b"}, role: editor, environments: [dev]}
`
	read := func(text string) error {
		path := filepath.Join(t.TempDir(), "workloads.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := signon.ReadWorkloads(path)
		return err
	}
	require.NoError(t, read(reviewed))
	require.NoError(t, read(ofPod))
	for _, c := range []struct{ file, before, after, words string }{
		{reviewed, "role: editor", "role: admin", "needs the role editor"},
		{reviewed, "environments: [production]", "", "needs a list of environments"},
		{reviewed, "refs/heads/main", `"refs/heads/*"`, "without a wildcard"},
		{reviewed, "ref: refs/heads/main,", "", "needs the claim ref"},
		{reviewed, `ref_protected: "true",`, "", `ref_protected: "true"`},
		{reviewed, "ref_type: branch", "ref_type: tag", `ref_type: "branch"`},
		{reviewed, "event_name: push", "event_name: workflow_dispatch", `event_name: "push"`},
		{reviewed, "ann@example.com", `""`, "expected LOGIN: MEMBER"},
		{reviewed, "{ann:", "{Ann: bob, ann:", "mapped to both"},
		{ofPod, "role:", "reviewed: true, role:", "reviewed needs the platform"},
		{ofPod, "role:", "allow_unknown_users: true, role:", "allow_unknown_users needs the platform"},
		{ofPod, "audience: flags", "audience: flags\n    logins: {a: b}", "logins needs the platform"},
	} {
		require.ErrorContains(t, read(strings.Replace(c.file, c.before, c.after, 1)), c.words)
	}
}
