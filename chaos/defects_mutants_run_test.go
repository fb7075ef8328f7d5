package chaos_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const modulePrefix = "github.com/hoistflags/hoist/"

// buildMutex serializes builds. Concurrent builds would each compile the packages that they share.
var buildMutex sync.Mutex

// packageSuite holds the tests of one package.
type packageSuite struct {
	folder  string
	imports []string // folders of the packages in the test binary

	binary        string                   // empty until prepare has run
	testsByMutant map[string][]string      // by mutant: the tests in which its condition is true, fastest first
	duration      map[string]time.Duration // by test, without a mutant
}

// listSuites returns the suites of the packages that have tests.
func listSuites(t *testing.T, packages []string) (suites []*packageSuite) {
	t.Helper()
	for line := range strings.Lines(goList(t, packages, "-test", "-f", `{{.ImportPath}} {{join .Deps " "}}`)) {
		paths := strings.Fields(filepath.FromSlash(strings.ReplaceAll(line, modulePrefix, "")))
		if folder, ok := strings.CutSuffix(paths[0], ".test"); ok {
			suites = append(suites, &packageSuite{folder: folder, imports: paths[1:]})
		}
	}
	return suites
}

// forEachConcurrently calls f for every item, in order, with at most limit calls at a time.
func forEachConcurrently[T any](items []T, limit int, f func(T)) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, limit)
	for _, item := range items {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			f(item)
		})
	}
	calls.Wait()
}

// firstFailure runs tests with an additional environment variable, and stops them at the first failure. It returns "" if all tests pass.
func (s *packageSuite) firstFailure(t *testing.T, tests []string, variable string, timeout time.Duration) string {
	t.Helper()
	scratch, err := os.MkdirTemp("", "mutant-") // a killed test leaves its files behind
	if !assert.NoError(t, err) {
		return "an error"
	}
	defer os.RemoveAll(scratch)
	ctx, stop := context.WithTimeout(t.Context(), timeout)
	defer stop()
	c := exec.CommandContext(ctx, s.binary, "-test.failfast", "-test.parallel=6", "-test.run=^("+strings.Join(tests, "|")+")$")
	c.Dir = filepath.Join("..", s.folder)
	c.Env = append(os.Environ(), variable, "HOIST_MUTATE=", "TMPDIR="+scratch, "RAPID_SHRINKTIME=1ms")
	output, err := c.StdoutPipe()
	if !assert.NoError(t, err) || !assert.NoError(t, c.Start()) {
		return "an error"
	}
	context.AfterFunc(ctx, func() { output.Close() }) // a child process may keep the pipe open
	failure := ""
	for lines := bufio.NewReader(output); failure == "" && err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		if rest, ok := strings.CutPrefix(line, "--- FAIL: "); ok {
			failure, _, _ = strings.Cut(rest, " ")
			stop() // -test.failfast would still run the parallel tests
		}
	}
	switch err := c.Wait(); {
	case err == nil || failure != "":
		return failure
	case ctx.Err() != nil:
		return "a timeout"
	default:
		return "a crash (" + err.Error() + ")"
	}
}

// buildAndRecordCoverage builds the test binary in the folder for binaries. It then runs each test alone, without a mutant, to record which
// conditions are true in it. A test that fails is reported and left out.
func (s *packageSuite) buildAndRecordCoverage(t *testing.T, edited sourceFiles, binaries string) {
	t.Helper()
	binary := testBinaryPath(filepath.Join(binaries, s.folder), s.folder)
	require.NoError(t, os.MkdirAll(filepath.Dir(binary), 0o700))
	func() {
		buildMutex.Lock()
		defer buildMutex.Unlock()
		require.NoError(t, os.Rename(testBinaryPath(edited.buildTestBinaries(t, s.folder), s.folder), binary))
	}()
	list := exec.Command(binary, "-test.list=^(Test|Fuzz|Example)")
	list.Dir = filepath.Join("..", s.folder)
	out, err := list.Output()
	require.NoError(t, err)
	skipped := regexp.MustCompile(cmp.Or(os.Getenv("HOIST_MUTATE_SKIP"), "^$"))
	tests := slices.DeleteFunc(strings.Fields(string(out)), skipped.MatchString)

	s.binary, s.testsByMutant, s.duration = binary, map[string][]string{}, map[string]time.Duration{}
	var mutex sync.Mutex
	folder := t.TempDir()
	forEachConcurrently(tests, 4, func(test string) {
		path := filepath.Join(folder, test)
		assert.NoError(t, os.WriteFile(path, nil, 0o600))
		began := time.Now()
		if failure := s.firstFailure(t, []string{test}, "HOIST_PLANTED_COVERAGE="+path, 5*time.Minute); failure != "" {
			t.Errorf("%s in %s fails without a mutant: %s", test, s.folder, failure)
			return
		}
		elapsed := time.Since(began)
		coverage, err := os.ReadFile(path)
		assert.NoError(t, err)
		mutex.Lock()
		defer mutex.Unlock()
		s.duration[test] = elapsed
		for _, position := range strings.Fields(string(coverage)) {
			if !slices.Contains(s.testsByMutant[position], test) { // child processes record too
				s.testsByMutant[position] = append(s.testsByMutant[position], test)
			}
		}
	})
	for _, tests := range s.testsByMutant {
		slices.SortFunc(tests, func(a, b string) int { return cmp.Compare(s.duration[a], s.duration[b]) })
	}
}

// detectMutant runs the tests that cover a mutant, in batches of growing size. It returns the first failure, or "" if there is none. A
// batch must fail twice, so that a flaky test does not hide a survivor.
func (s *packageSuite) detectMutant(t *testing.T, m mutant) string {
	t.Helper()
	tests := s.testsByMutant[m.position.String()]
	for size := 1; len(tests) > 0; size *= 4 {
		batch := tests[:min(size, len(tests))]
		tests = tests[len(batch):]
		timeout := 30 * time.Second
		for _, test := range batch {
			timeout += 3 * s.duration[test]
		}
		variable := "HOIST_PLANTED=" + m.position.String()
		if first := s.firstFailure(t, batch, variable, timeout); first != "" {
			if second := s.firstFailure(t, batch, variable, timeout); second != "" {
				return second
			}
			t.Logf("%s: ignoring %s in %s, which failed only once", m.position, first, s.folder)
		}
	}
	return ""
}

// findSurvivingMutants returns the mutants that no test of the packages detects.
func findSurvivingMutants(t *testing.T, sample []mutant, edited sourceFiles, packages []string) []string {
	t.Helper()
	suites, binaries := listSuites(t, packages), t.TempDir()
	var mutex sync.Mutex
	alive, covered := slices.Clone(sample), map[mutant]bool{}
	describe := func() (lines []string) {
		for _, m := range alive {
			line := fmt.Sprintf("%s: %s", m.position, m.condition)
			if !covered[m] {
				line += " (never true)"
			}
			lines = append(lines, line)
		}
		return lines
	}
	topFolder := func(folder string) string { return strings.Split(folder, string(filepath.Separator))[0] }
	stageOf := func(s *packageSuite, m mutant) int {
		switch {
		case s.folder == m.folder():
			return 0
		case !slices.Contains(s.imports, m.folder()):
			return -1
		case topFolder(s.folder) == topFolder(m.folder()):
			return 1
		default:
			return 2
		}
	}
	for stage, name := range []string{"own package", "same top-level folder", "other packages"} {
		forEachConcurrently(suites, 3, func(s *packageSuite) {
			mutex.Lock()
			mutants := slices.DeleteFunc(slices.Clone(alive), func(m mutant) bool { return stageOf(s, m) != stage })
			mutex.Unlock()
			if len(mutants) > 0 && s.binary == "" {
				passed := t.Run(s.folder, func(t *testing.T) { s.buildAndRecordCoverage(t, edited, binaries) })
				if !passed && s.binary == "" {
					return
				}
			}
			forEachConcurrently(mutants, 3, func(m mutant) {
				mutex.Lock()
				pending := slices.Contains(alive, m)
				covered[m] = covered[m] || len(s.testsByMutant[m.position.String()]) > 0
				mutex.Unlock()
				if !pending {
					return
				}
				if failure := s.detectMutant(t, m); failure != "" {
					mutex.Lock()
					defer mutex.Unlock()
					if i := slices.Index(alive, m); i >= 0 {
						alive = slices.Delete(alive, i, i+1)
						t.Logf("%s: detected in %s by %s", m.position, s.folder, failure)
					}
				}
			})
		})
		t.Logf("%d of %d mutants remain after the stage %q\n%s", len(alive), len(sample), name, strings.Join(describe(), "\n"))
	}
	return describe()
}
