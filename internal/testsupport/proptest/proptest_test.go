package proptest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestFixture_PrintsCases runs in the child processes of the other tests.
func TestFixture_PrintsCases(t *testing.T) {
	mode := os.Getenv("PROPTEST_FIXTURE")
	if mode == "" {
		t.Skip("runs only in a child process")
	}
	property := func(rt *rapid.T) {
		number := rapid.Uint64().Draw(rt, "number")
		fmt.Println("case", number)
		if mode != "pass" && number > 1000 {
			rt.Fatal("too large")
		}
	}
	if mode == "save" {
		setOption("rapid.nofailfile", "false")
		rapid.Check(t, property)
		return
	}
	fmt.Println("seeds", Seeds(t, 3), UsesDefaultSeed())
	Check(t, property)
}

// runFixtureTestsInSubprocess runs the fixture in the directory. It returns the output, and the cases in it.
func runFixtureTestsInSubprocess(t *testing.T, dir, mode string, options ...string) (output string, cases []string) {
	t.Helper()
	binary, err := os.Executable()
	require.NoError(t, err)
	command := exec.Command(binary, append(options, "-test.run=^TestFixture_")...)
	command.Dir, command.Env = dir, append(os.Environ(), "PROPTEST_FIXTURE="+mode, "RAPID_SEED=0")
	printed, err := command.CombinedOutput()
	require.Equal(t, mode == "pass", err == nil, "%v: %s", err, printed)
	return string(printed), regexp.MustCompile(`(?m)^case \d+$`).FindAllString(string(printed), -1)
}

func TestCheck_CasesDependOnlyOnSeed(t *testing.T) {
	output, first := runFixtureTestsInSubprocess(t, t.TempDir(), "pass")
	require.Len(t, first, 100)
	require.Contains(t, output, "seeds [0 1 2] true")
	_, second := runFixtureTestsInSubprocess(t, t.TempDir(), "pass")
	require.Equal(t, first, second)

	output, other := runFixtureTestsInSubprocess(t, t.TempDir(), "pass", "-rapid.seed=500")
	require.NotEqual(t, first, other)
	require.Contains(t, output, "seeds [499 500 501] false")
}

func TestCheck_FailurePrintsCommandAndLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	output, _ := runFixtureTestsInSubprocess(t, dir, "fail", "-rapid.seed=7")
	require.Contains(t, output, "go test ./internal/testsupport/proptest -run '^TestFixture_PrintsCases$' -rapid.seed=7\n")
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestCheck_IgnoresStaleFailFiles(t *testing.T) {
	dir := t.TempDir()
	_, want := runFixtureTestsInSubprocess(t, dir, "pass")
	runFixtureTestsInSubprocess(t, dir, "save")
	saved, err := filepath.Glob(filepath.Join(dir, "testdata/rapid/*/*.fail"))
	require.NoError(t, err)
	require.Len(t, saved, 1)
	_, got := runFixtureTestsInSubprocess(t, dir, "pass")
	require.Equal(t, want, got)
}

func TestCheck_RejectsRandomSeed(t *testing.T) {
	output, cases := runFixtureTestsInSubprocess(t, t.TempDir(), "fail", "-rapid.seed=0")
	require.Contains(t, output, `invalid -rapid.seed "0"`)
	require.Empty(t, cases)
}
