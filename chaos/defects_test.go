package chaos_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
)

// defect is a bug that is planted to prove that a test detects it. Its edits reach the compiler through an overlay, so the source files
// stay clean. One build contains all defects, and HOIST_PLANTED selects the active one.
type defect struct {
	name    string
	symptom string // the resulting misbehaviour
	folder  string // the folder that contains the code, including subfolders
	edits   []sourceEdit

	scenario   string // the scenario that detects it
	invariants []int  // the scenario must violate one of these
	test       string // instead of a scenario: a test or subtest that must fail, in the same folder or below
	testFolder string // the folder of that test, if it is elsewhere
}

// sourceEdit replaces code that occurs exactly once. PLANTED in the new code is true while the defect is active.
type sourceEdit struct{ old, new string }

// plantedHelpersSource are added to every package that is edited.
const plantedHelpersSource = `package %s

import (
	"os"
	"sync"
	"time"
)

var (
	plantedDefect   = os.Getenv("HOIST_PLANTED")
	plantedCoverage = os.Getenv("HOIST_PLANTED_COVERAGE")
	plantedMutex    sync.Mutex
	plantedRecorded = map[string]bool{}
)

// plantedEnabled is called when the condition of a mutant is true. It appends the mutant to the coverage file, if there is one.
func plantedEnabled(mutant string) bool {
	if plantedCoverage != "" {
		plantedMutex.Lock()
		defer plantedMutex.Unlock()
		if !plantedRecorded[mutant] {
			plantedRecorded[mutant] = true
			file, err := os.OpenFile(plantedCoverage, os.O_WRONLY|os.O_APPEND, 0)
			if err == nil {
				_, err = file.WriteString(mutant + "\n")
				file.Close()
			}
			if err != nil {
				panic(err)
			}
		}
	}
	return plantedDefect != mutant
}

func plantedClock() int64 { return time.Now().UnixMilli() }

func plantedSuffix(on bool) string {
	if on {
		return ".lost"
	}
	return ""
}
`

// sourceFiles maps paths to file contents.
type sourceFiles map[string]string

// readFolder adds the files of a folder and of those below it.
func (s sourceFiles) readFolder(folder string) error {
	return filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || s[path] != "" {
			return err
		}
		content, err := os.ReadFile(path)
		s[path] = string(content)
		return err
	})
}

// plantDefect applies the edits of a defect. It matches against the original code, so that earlier edits do not affect uniqueness.
func (s sourceFiles) plantDefect(d defect, original sourceFiles) error {
	for _, e := range d.edits {
		var paths []string
		for path, code := range original {
			if strings.HasPrefix(path, filepath.Join("..", d.folder)+string(filepath.Separator)) {
				for range strings.Count(code, e.old) {
					paths = append(paths, path)
				}
			}
		}
		if len(paths) != 1 {
			return fmt.Errorf(
				"the code for the defect %s occurs %d times in %s, expected once; update its row in chaos/defects_list_test.go, which looks for:\n%s",
				d.name,
				len(paths),
				d.folder,
				e.old,
			)
		}
		code := strings.ReplaceAll(e.new, "PLANTED", fmt.Sprintf("(plantedDefect == %q)", d.name))
		s[paths[0]] = strings.Replace(s[paths[0]], e.old, code, 1)
	}
	return nil
}

// plantAllDefects returns the files that change when all defects are planted.
func plantAllDefects(t *testing.T) sourceFiles {
	t.Helper()
	original, edited := sourceFiles{}, sourceFiles{}
	for _, d := range allDefects() {
		folder := filepath.Join("..", d.folder)
		require.NoError(t, original.readFolder(folder))
		require.NoError(t, edited.readFolder(folder))
	}
	for _, d := range allDefects() {
		if err := edited.plantDefect(d, original); err != nil {
			t.Error(err)
		}
	}
	for path, code := range original {
		if edited[path] == code {
			delete(edited, path)
		}
	}
	edited.addHelpers()
	return edited
}

// addHelpers adds the helpers to the package of every file.
func (s sourceFiles) addHelpers() {
	for path, code := range s {
		s[filepath.Join(filepath.Dir(path), "planted.go")] = fmt.Sprintf(plantedHelpersSource,
			regexp.MustCompile(`(?m)^package (\w+)`).FindStringSubmatch(code)[1])
	}
}

// This fast test fails when a change invalidates the edit of a defect.
func TestDefects_EditsMatchSource(t *testing.T) {
	plantAllDefects(t)
	for _, d := range allDefects() {
		d.detectingTest(t)
	}
}

// testBinaryPath returns the path of a package's test binary in the folder that build returned.
func testBinaryPath(binaries, of string) string {
	return filepath.Join(binaries, filepath.Base(of)+".test")
}

// buildTestBinaries compiles the test binaries of these packages, with all defects planted.
func (s sourceFiles) buildTestBinaries(t *testing.T, packages ...string) (folder string) {
	t.Helper()
	folder = t.TempDir()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for path, code := range s {
		absolute, err := filepath.Abs(path)
		require.NoError(t, err)
		edited := filepath.Join(folder, fmt.Sprintf("%d.go", len(overlay.Replace)))
		require.NoError(t, os.WriteFile(edited, []byte(code), 0o600))
		overlay.Replace[absolute] = edited
	}
	content, err := json.Marshal(overlay)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(folder, "overlay.json"), content, 0o600))
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", filepath.Join(folder, "overlay.json"), "-o", folder + "/"}
	for _, of := range packages {
		args = append(args, "../"+of)
	}
	build := exec.Command("go", args...)
	build.Env = append(os.Environ(), "GOGC=400")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return folder
}

// detectingTest returns the folder and the name pattern of the test that must fail.
func (d defect) detectingTest(t *testing.T) (folder, test string) {
	t.Helper()
	if d.scenario != "" {
		return "chaos", "^TestScenarios$/^" + strings.ReplaceAll(d.scenario, " ", "_") + "$"
	}
	function, _, _ := strings.Cut(d.test, "/")
	searched := cmp.Or(d.testFolder, d.folder)
	err := filepath.WalkDir(filepath.Join("..", searched), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		code, err := os.ReadFile(path)
		if strings.Contains(string(code), "\nfunc "+function+"(") {
			folder = strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "../")
		}
		return err
	})
	require.NoError(t, err)
	require.NotEmpty(t, folder,
		"the defect %s is to be caught by %s, which is not in %s; update its row in chaos/defects_list_test.go", d.name, d.test, searched)
	return folder, "^" + strings.ReplaceAll(d.test, "/", "$/^") + "$"
}

// runDetectingTest activates the defect and returns the test or invariant that detected it, or "" if none did.
func (d defect) runDetectingTest(t *testing.T, binaries string) (caught string) {
	folder, test := d.detectingTest(t)
	c := exec.Command(testBinaryPath(binaries, folder), "-test.run", test, "-test.timeout", "4m")
	c.Dir, c.Env = filepath.Join("..", folder), append(os.Environ(), "HOIST_PLANTED="+d.name)
	out, err := c.CombinedOutput()
	require.NotContains(t, string(out), "no tests to run")
	if err == nil {
		return ""
	}
	if d.scenario == "" {
		require.Regexp(t, "(?m)^--- FAIL|^panic: ", string(out))
		return d.test
	}
	for _, i := range d.invariants {
		if v := fmt.Sprintf("invariant %d (%s)", i, chaos.Invariants()[i]); strings.Contains(string(out), v) {
			return v
		}
	}
	t.Logf("found instead: %s", out)
	return ""
}

// HOIST_DEFECTS selects the defects by a pattern.
func TestDefects_AreDetected(t *testing.T) {
	selected := os.Getenv("HOIST_DEFECTS")
	if selected == "" {
		t.Skip("builds the program once more; run it with: make sim-bugs")
	}
	var list []defect
	for _, d := range allDefects() {
		if regexp.MustCompile(selected).MatchString(d.name) {
			list = append(list, d)
		}
	}
	require.NotEmpty(t, list, "no defect is named like %s", selected)
	packages := map[string]bool{}
	for _, d := range list {
		of, _ := d.detectingTest(t)
		packages[of] = true
	}
	binaries := plantAllDefects(t).buildTestBinaries(t, slices.Sorted(maps.Keys(packages))...)
	rows, mu := make([]string, len(list)), sync.Mutex{}
	t.Run("all", func(t *testing.T) {
		for i, d := range list {
			t.Run(d.name, func(t *testing.T) {
				t.Parallel()
				began := time.Now()
				caught := d.runDetectingTest(t, binaries)
				mu.Lock()
				rows[i] = fmt.Sprintf("%-26s %-100s %5.1f s  %s", d.name, d.symptom, time.Since(began).Seconds(), caught)
				mu.Unlock()
				require.NotEmpty(t, caught, "the defect survived")
			})
		}
	})
	t.Logf("\n%-26s %-100s %7s  %s\n%s", "defect", "what it does", "took", "caught by", strings.Join(rows, "\n"))
}
