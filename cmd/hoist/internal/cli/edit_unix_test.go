//go:build unix

package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// useSedAsEditor makes the test's edit commands apply a sed script.
func useSedAsEditor(t *testing.T, script string) {
	hoisttest.Setenv(t, "VISUAL", "sh "+writeTempFile(t, "editor.sh", `text=$(sed '`+script+`' "$1") && printf '%s\n' "$text" > "$1"`))
}

// resumeArguments returns the command that an error suggests for continuing an edit, and the text that it kept.
func resumeArguments(t *testing.T, stderr string) (args []string, text string) {
	t.Helper()
	found := regexp.MustCompile(`hoist (\w+ edit .*--resume (\S+).*)`).FindStringSubmatch(stderr)
	require.NotNil(t, found, stderr)
	t.Cleanup(func() { os.Remove(found[2]) })
	kept, err := os.ReadFile(found[2])
	require.NoError(t, err)
	return append(strings.Fields(found[1]), "--yes"), string(kept)
}

func TestFlagEdit_KeepsTextAfterError(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	useSedAsEditor(t, "")
	mustFail(t, failure.ExitUsage, "add --yes", "flag", "edit", "beta")
	mustRunWithStderr(t, "unchanged", "flag", "edit", "beta", "--yes")

	useSedAsEditor(t, "/^[^#]/d")
	mustRunWithStderr(t, "the edit is cancelled", "flag", "edit", "beta", "--yes")

	useSedAsEditor(t, "s/key: beta/key: other/")
	resumeArguments(t, mustFail(t, failure.ExitFailed, "a key cannot be changed", "flag", "edit", "beta", "--yes").Stderr)

	useSedAsEditor(t, `s/default: "off"/default: typo/`)
	resume, text := resumeArguments(t, mustFail(t, failure.ExitFailed, `"typo"`, "flag", "edit", "beta", "--yes").Stderr)
	require.Contains(t, text, "default: typo")
	useSedAsEditor(t, `s/typo/"on"/`)
	mustRunWithStderr(t, "Everyone gets on", append(resume, "--dry-run")...)
	require.Equal(t, "off", betaVariant(t))
	mustRun(t, resume...)
	require.Equal(t, "on", betaVariant(t))
}

func TestFlagEdit_ExplainsEditorThatDoesNotWait(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	hoisttest.Setenv(t, "VISUAL", "true")
	hoisttest.WaitFor(t, "a run in which the editor is quick", func() bool {
		return strings.Contains(runHoist(t, "flag", "edit", "beta", "--yes").Stderr, "code --wait")
	})
	hoisttest.Setenv(t, "VISUAL", "sleep 1; true")
	require.NotContains(t, mustRunWithStderr(t, "unchanged", "flag", "edit", "beta", "--yes").Stderr, "code --wait")
}

func TestFlagEdit_NeverOverwritesConcurrentEdit(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	// The editor waits between two marker files, while the test edits the flag.
	dir := t.TempDir()
	hoisttest.Setenv(t, "VISUAL", "sh "+writeTempFile(t, "editor.sh", "touch "+dir+"/opened; until [ -e "+dir+"/closed ] || [ ! -d "+dir+
		` ]; do sleep 0.02; done; echo '  owner: ann' >> "$1"`))
	result := make(chan hoisttest.Result, 1)
	go func() { result <- runHoist(t, "flag", "edit", "beta", "--yes") }()
	hoisttest.WaitFor(t, "the editor", func() bool { _, err := os.Stat(dir + "/opened"); return err == nil })
	mustRun(t, "flag", "target", "beta", "on", "acme")
	require.NoError(t, os.WriteFile(dir+"/closed", nil, 0o600))

	got := <-result
	require.Equal(t, failure.ExitConflict, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "copy the other edit into your text, or it is overwritten")
	_, text := resumeArguments(t, got.Stderr)
	require.Contains(t, text, "owner: ann")
	require.Equal(t, "on", betaVariant(t, "targetingKey=acme"))
}

func TestSegmentEdit_WorksInProtectedEnvironment(t *testing.T) {
	approver := startProtectedDevWithBetaAndSales(t, "segment set pilot --include acme")
	useSedAsEditor(t, "s/acme/globex/")
	resume, _ := resumeArguments(t, mustFail(t, failure.ExitConflict, "--change TITLE", "segment", "edit", "pilot", "--yes").Stderr)
	id := strings.Fields(mustRun(t, resume...))[2]
	useSedAsEditor(t, "s/globex/globex, initech/")
	mustRun(t, "segment", "edit", "pilot", "--yes", "--edit-change", id)
	approveAsRead(t, id, approver)
	mustRun(t, "change", "apply", id)
	require.Contains(t, mustRun(t, "export"), "include: [globex, initech]")
}
