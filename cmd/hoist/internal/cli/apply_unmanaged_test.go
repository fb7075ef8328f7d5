package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const unmanagedKeys = "annotations: {hoist/keys: unmanaged}"

// applyPollsFile starts a server, and applies a flag for the segment beta. The arguments are further fields of the two.
func applyPollsFile(t *testing.T, ofSegment, ofFlag string) flagFile {
	startDevServer(t)
	f := flagFile{t, writeTempFile(t, "flags.yaml", `segments:
  - key: beta
    `+ofSegment+`
flags:
  - key: polls
    `+ofFlag+`
    type: boolean
    enabled: true
    default: "off"
    rules:
      - {id: beta, if: [{operator: segment, values: [beta]}], then: "on"}
`)}
	f.apply()
	return f
}

// apply applies the file as a pipeline, and returns the output.
func (f flagFile) apply() string {
	f.t.Helper()
	return mustRunLine(f.t, "apply "+f.path+" --prune --keep-drift")
}

func servedTo(t *testing.T, user, flag string) string {
	t.Helper()
	return strings.Fields(strings.Split(mustRun(t, "eval", flag, "--user", user), "\n")[1])[1]
}

func requirePollsFor(t *testing.T, users ...string) {
	t.Helper()
	for _, user := range users {
		require.Equal(t, "true", servedTo(t, user, "polls"), user)
	}
	require.Equal(t, "false", servedTo(t, "other", "polls"))
}

func addCustomers(t *testing.T) {
	mustRunLine(t, "segment add beta globex")
	mustRunLine(t, "flag target polls on acme --until 2099-01-01T00:00:00Z")
}

func TestUnmanagedKeys_AreNeverDrift(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, unmanagedKeys, unmanagedKeys)
	addCustomers(t)
	require.NotContains(t, f.apply(), "warning")
	mustRun(t, "diff", f.path, "--force")

	f.replace("    rules:\n",
		"    rules:\n      - {id: first, if: [{attribute: targetingKey, operator: in, values: [acme]}], then: \"off\"}\n")
	require.NotContains(t, f.apply(), "warning")
	mustRun(t, "apply", f.path, "--force")
	requirePollsFor(t, "globex", "acme")
	require.Contains(t, mustRun(t, "flag", "get", "polls", "-o", "json"), "2099")

	mustRun(t, "export", "-f", f.folder())
	require.NotRegexp(t, "globex|2099-01-01", f.text()) // the random epoch in the file can contain the year
	require.NotContains(t, mustRunWithStderr(t, "omits the unmanaged keys of segment beta", "export").Stdout, "globex")
}

func TestUnmanagedKeys_AreCountedInPrune(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, unmanagedKeys, "")
	mustRunLine(t, "segment add beta globex")
	mustRunLine(t, "flag delete polls --yes")
	require.NoError(t, os.WriteFile(f.path, []byte("flags: [{key: other, type: boolean, default: \"off\"}]"), 0o600))
	require.Contains(t, f.apply(), "segment beta is pruned with 1 unmanaged key")
}

func TestUnmanagedKeys_AnnotationRemovesNoKey(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, "include: [ann]", "")
	mustRunLine(t, "segment add beta globex")
	f.replace("include: [ann]", unmanagedKeys)
	require.NotContains(t, f.apply(), "warning")
	requirePollsFor(t, "ann", "globex")

	f.apply() // which records the keys
	f.replace(unmanagedKeys, "")
	f.apply()
	require.Contains(t, f.apply(), "drift is kept in 1 item: segment beta")
	requirePollsFor(t, "ann", "globex")
}

func TestUnmanagedKeys_RejectsListedKeysAndTypos(t *testing.T) {
	t.Parallel()
	for fields, words := range map[string]string{
		unmanagedKeys + ", include: [ann]":    "but this item lists some",
		"annotations: {hoist/key: unmanaged}": "expected hoist/keys: unmanaged",
		"annotations: {hoist/keys: server}":   "expected hoist/keys: unmanaged",
	} {
		got := runHoist(t, "validate", writeTempFile(t, "flags.yaml", "segments: [{key: beta, "+fields+"}]"))
		require.Equal(t, failure.ExitFailed, got.Code)
		require.Contains(t, got.Stdout, words)
	}
	mustRun(t, "validate", writeTempFile(t, "flags.yaml", "segments: [{key: beta, annotations: {hoist/team: pay}}]"))
}

func TestExport_DriftCopiesKeysOnlyWhereFilesListSome(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, "include: [ann]", "")
	addCustomers(t)
	mustRunLine(t, "flag create banner --default off --enabled")
	mustRunLine(t, "flag target banner on initech")
	require.Regexp(t, `(?s)left out flag banner.*1 new key of segment beta.*1 new key of flag polls`,
		mustRunLine(t, "export --existing -f "+f.folder()))
	require.NotRegexp(t, "banner|globex|acme", f.text())

	require.Contains(t, mustRunLine(t, "export --drift -f "+f.folder()), "left the keys of flag polls to the server")
	require.Regexp(t, `(?s)globex.*key: polls.*hoist/keys.*key: banner.*hoist/keys`, f.text())
	require.NotRegexp(t, "acme|initech", f.text())
	mustRunLine(t, "flag disable banner") // while the pull request is open
	require.NotContains(t, f.apply(), "overwrite")
	require.Equal(t, "false", servedTo(t, "initech", "banner"))
	mustRunLine(t, "flag enable banner")
	require.NotContains(t, f.apply(), "warning")
	require.Equal(t, "true", servedTo(t, "initech", "banner"))
	requirePollsFor(t, "ann", "globex", "acme")
	mustFail(t, failure.ExitUsage, "needs a folder", "export", "--drift", "-f", f.path)
}

func TestExport_DeclinedAnnotationRemovesNoKey(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, "", "")
	written := f.text()
	addCustomers(t)
	mustRun(t, "export", "--drift", "-f", f.folder())
	_, mark, _ := strings.Cut(f.text(), "# hoist:")
	require.NoError(t, os.WriteFile(f.path, []byte(written+"# hoist:"+mark), 0o600))
	f.apply()
	requirePollsFor(t, "globex", "acme")

	mustRun(t, "export", "-f", f.folder())
	require.Regexp(t, `(?s)globex.*acme`, f.text())
}

func TestDiff_NamesDriftOfEditedItems(t *testing.T) {
	t.Parallel()
	f := applyPollsFile(t, "include: [ann]", "")
	mustRunLine(t, "segment add beta globex")
	mustRunLine(t, "flag set polls --default on")
	f.replace("[ann]", "[]")
	f.replace("{id: beta,", "{id: beta, description: Testers,")
	for _, review := range []string{runHoist(t, "diff", f.path, "--keep-drift", "-o", "markdown").Stdout, f.apply()} {
		require.Regexp(t, `segment beta was changed by .* kept.*globex`, review)
		require.Regexp(t, `flag polls was changed by .* kept.*default`, review)
	}
}

func TestExport_SingleFileHasSafeguardsOfFolder(t *testing.T) {
	t.Parallel()
	f := applyLimitFile(t)
	const removed = "  - {key: removed, type: boolean, default: \"off\"}\n"
	f.replace("flags:\n", "flags:\n"+removed)
	f.apply()
	f.replace(removed, "")
	mustRunWithStderr(t, "left out flag removed", "export", "-f", f.path)
	require.NotContains(t, f.text(), "removed")
	mustFail(t, failure.ExitFailed, "the environment is empty", "export", "-f", f.path, "-e", "staging")

	f.replace("type: number", "type: numbr")
	mustFail(t, failure.ExitFailed, "nothing was written", "export", "-f", f.path)
	mustRun(t, "export", "-f", f.path, "--force")
	require.Contains(t, f.text(), "removed")
}

func TestExport_TreeHasSafeguardsOfFolder(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	tree := t.TempDir()
	export := []string{"export", "-f", tree, "--format", "cloudbees"}
	for _, key := range []string{"search", "removed"} {
		require.NoError(t, writeFileInDir(tree, "experiments/"+key+".yml", "type: experiment\nflag: "+key+"\nname: "+key+"\nvalue: true\n"))
	}
	mustRun(t, "apply", tree, "--format", "cloudbees")
	search := flagFile{t, filepath.Join(tree, "experiments/search.yml")}
	search.replace("value: true\n", "value: true\nenabled: false\n")
	mustFail(t, failure.ExitConflict, "have not been applied", export...)
	require.Contains(t, search.text(), "enabled: false")
	mustRun(t, append(export, "--force")...)
	require.NotContains(t, search.text(), "enabled: false")

	for _, action := range []string{"disable", "enable"} { // the tree is never applied in between
		mustRun(t, "flag", action, "search")
		mustRun(t, export...)
		require.Equal(t, action == "disable", strings.Contains(search.text(), "enabled: false"))
	}
	require.NoError(t, os.Remove(filepath.Join(tree, "experiments/removed.yml")))
	unchanged := search.text()
	mustRunLine(t, "flag disable removed")
	mustRunWithStderr(t, "left out flag removed", export...)
	require.NoFileExists(t, filepath.Join(tree, "experiments/removed.yaml"))
	require.Equal(t, unchanged, search.text())
	mustFail(t, failure.ExitFailed, "the environment is empty", append(export, "--prune", "-e", "staging")...)
}

func TestValidate_SuggestsOneEnvironmentAtATime(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	for _, name := range []string{"production/a.yaml", "staging/a.yaml", "staging/b.yaml"} {
		require.NoError(t, writeFileInDir(folder, name, "flags: [{key: polls, type: boolean, default: \"off\"}]"))
	}
	mustFail(t, failure.ExitFailed, "one at a time: hoist validate "+filepath.Join(folder, "staging"), "validate", folder)
	mustFail(t, failure.ExitFailed, "correct the lines", "validate", filepath.Join(folder, "staging"))
}
