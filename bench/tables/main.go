// Command tables measures and writes the tables of docs/reference/benchmarks.md and bench/README.md: the text between <!-- begin NAME -->
// and <!-- end NAME --> is replaced by what this machine gives now. If a figure is outside its limit, it is written too, and the
// command fails at the end.
//
//	cd bench && go run ./tables -hoist ../bin/hoist -doc ../docs/reference/benchmarks.md
//	cd bench && go run ./tables -hoist ../bin/hoist -doc ../docs/reference/benchmarks.md -only evaluators,bulk,baselines/grpc
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// section is one table: how it is made.
type section struct {
	name string
	make func(hoist string) (string, error)
}

func sections() []section {
	return []section{
		{"evaluators", func(string) (string, error) { return evaluators() }},
		{"verdicts", without("goal", func(string) (string, error) { return simulate("./internal/experiment/sequential", 1000) })},
		{"requesthealth", func(string) (string, error) { return simulate("./internal/leader/requesthealth", 500) }},
		{"pageerrors", func(string) (string, error) { return simulate("./rollout", 500) }},
		{"ofrep", bench("ofrep", "--compare-baseline", "--rounds", "9", "--round", "1s")},
		{"rate", bench("ofrep", "--compare-baseline", "--rounds", "9", "--round", "1s", "--rate", "2000")},
		{"bulk", bench("bulk", "--compare-baseline", "--rounds", "9", "--round", "1s")},
		{"connect", bench("connect", "--compare-baseline", "--rounds", "9", "--round", "1s")},
		{"events", bench("events")},
		{"propagation", bench("propagation")},
		{"fanout", without("kib each", bench("fanout", "--subscribers", "1000,5000"))}, // the baselines have the memory per subscriber
		{"confirm", bench("fanout", "--confirm", "--subscribers", "1000,10000", "--rounds", "10")},
		{"confirmedges", bench("fanout", "--confirm", "--subscribers", "1000", "--edges", "10", "--rounds", "10")},
		{"tlsclients", bench("fanout", "--compare-baseline", "--tls", "--sdk", "--reports", "--subscribers", "5000", "--rounds", "11")},
		{"reconnect", bench("reconnect")},
		{"reconnectkilled", bench("reconnect", "--kill")},
		{"kill", bench("growth", "--rows", "kill")},
		{"gosdk", program("gosdk")},
		{"pauses", program("pauses")},
		{"overload", program("overload")},
		{"quota", bench("growth", "--rows", "quota")},
		{"growth", bench("growth", "--rows", "apply,start,segment,evaluation,memory,environments")},
	}
}

func main() {
	hoist := flag.String("hoist", "../bin/hoist", "the binary to measure")
	doc := flag.String("doc", "../docs/reference/benchmarks.md", "the page to write")
	only := flag.String("only", "", "sections or baselines/GROUP, separated by commas (default: all)")
	flag.Parse()
	_ = os.Unsetenv("GOGC") // the manual's figures are for the default settings
	if err := run(*hoist, *doc, *only); err != nil {
		harness.Exit(err)
	}
}

func run(hoist, doc, only string) error {
	page, err := os.ReadFile(doc)
	if err != nil {
		return err
	}
	names, err := harness.Choose("section", only, sectionNames())
	if err != nil {
		return err
	}
	var missed error
	for _, s := range sections() {
		if !slices.Contains(names, s.name) {
			continue
		}
		if _, err := findPage(doc, s.name); only == "" && errors.Is(err, errNoMarks) { // it belongs to another page
			continue
		}
		fmt.Fprintln(os.Stderr, s.name, "…")
		text, err := s.make(hoist)
		if errors.Is(err, harness.ErrOutsideLimit) {
			missed = errors.Join(missed, err)
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if err := writeSection(doc, s.name, text); err != nil {
			return err
		}
	}
	if only == "" && !bytes.Contains(page, []byte("<!-- begin baselines -->")) { // they belong to another page
		return missed
	}
	allGroups := slices.Contains(names, "baselines")
	isSelected := func(group string) bool { return allGroups || slices.Contains(names, "baselines/"+group) }
	return errors.Join(missed, writeBaselines(hoist, doc, baselineGroups(hoist), isSelected))
}

// furtherFigures is the page with the tables that benchmarks.md omits, relative to that file's folder.
const furtherFigures = "../../bench/README.md"

var errNoMarks = errors.New("marks not found")

// findPage returns the path of the page that has the marks of a section: doc, or for benchmarks.md also furtherFigures.
func findPage(doc, name string) (string, error) {
	paths := []string{doc}
	if filepath.Base(doc) == "benchmarks.md" {
		paths = append(paths, filepath.Join(filepath.Dir(doc), furtherFigures))
	}
	for _, path := range paths {
		page, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		if bytes.Contains(page, []byte("<!-- begin "+name+" -->")) {
			return path, nil
		}
	}
	return "", fmt.Errorf("section %q: %w in %s", name, errNoMarks, strings.Join(paths, " or "))
}

// writeSection writes the text of a section, with the date and the hardware, to the page that has its marks. Of the section "verdicts",
// all tables but the first go between the marks "power".
func writeSection(doc, name, text string) error {
	if first, others, ok := strings.Cut(text, "\n\n"); ok && name == "verdicts" {
		if err := writeSection(doc, "power", others); err != nil {
			return err
		}
		text = first + "\n"
	}
	path, err := findPage(doc, name)
	if err != nil {
		return err
	}
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if page, err = replace(page, name, text+"\n"+measuredOn()+"\n"); err != nil {
		return err
	}
	return os.WriteFile(path, page, 0o644)
}

// sectionNames returns the names that -only accepts.
func sectionNames() []string {
	known := []string{"baselines"}
	for _, g := range baselineGroups("") {
		known = append(known, "baselines/"+g.name)
	}
	for _, s := range sections() {
		known = append(known, s.name)
	}
	return known
}

// replace puts text between the marks of a section.
func replace(page []byte, name, text string) ([]byte, error) {
	begin, end := []byte("<!-- begin "+name+" -->\n"), []byte("<!-- end "+name+" -->")
	from, to := bytes.Index(page, begin), bytes.Index(page, end)
	if from < 0 || to < from {
		return nil, fmt.Errorf("the page has no place for %q", name)
	}
	return slices.Concat(page[:from+len(begin)], []byte(text), page[to:]), nil
}

// bench is the table that `hoist bench` prints, as Markdown, under its command.
func bench(args ...string) func(string) (string, error) {
	return func(hoist string) (string, error) {
		out, err := harness.Output(exec.Command(hoist, append([]string{"bench"}, args...)...))
		if err != nil {
			return "", err
		}
		return "```sh\nhoist bench " + strings.Join(args, " ") + "\n```\n\n" + markdown(out), nil
	}
}

// releaseParts match what the tables of overload and pauses say about an earlier release, and hold the text that replaces it.
var releaseParts = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(?m)^\| what \| checkout \|.*\n.*$`), "| what | measured |\n|---|---|"},
	{regexp.MustCompile(`(?m)^((?:\|[^|\n]*){2}\|)(?:[^|\n]*\|){3}$`), "$1"},
	{regexp.MustCompile(`(?m)^\| evaluation of a flag that was used before.*\n?`), ""}, // each SDK has its own benchmark
	{regexp.MustCompile(`checkout / baseline \(ratio\)`), "what"},
	{regexp.MustCompile(` / [^|\n]*\([^|\n]*\)`), ""},
}

// withoutRelease removes the comparison with an earlier release, which serves to find regressions and is not part of the manual.
func withoutRelease(table string) string {
	for _, part := range releaseParts {
		table = part.pattern.ReplaceAllString(table, part.replacement)
	}
	return table
}

// program is the table that the program in a sibling folder prints, under its make target.
func program(folder string) func(string) (string, error) {
	return func(hoist string) (string, error) {
		binary := "../bin/bench-" + folder // go run would hide its exit code
		if _, err := harness.Output(exec.Command("go", "build", "-o", binary, "./"+folder)); err != nil {
			return "", err
		}
		command := exec.Command(binary, "-hoist", hoist)
		out, err := harness.Output(command)
		if command.ProcessState.ExitCode() == harness.ExitOutsideLimit {
			err = fmt.Errorf("%s %w: %w", folder, harness.ErrOutsideLimit, err)
		}
		return "```sh\nmake bench-" + folder + "\n```\n\n" + withoutRelease(out) + "\n", err
	}
}

// heading is the name of a column: words with single spaces between.
var heading = regexp.MustCompile(`\S+( \S+)*`)

// markdown turns columns of text, cut at where the header's columns begin, into a table. Columns are counted in characters.
func markdown(text string) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	var starts []int
	for _, at := range heading.FindAllStringIndex(lines[0], -1) {
		starts = append(starts, utf8.RuneCountInString(lines[0][:at[0]]))
	}
	var b strings.Builder
	for i, line := range lines {
		if i == 0 {
			line = strings.ToLower(line)
		}
		row := []rune(line)
		var cells []string
		for j, from := range starts {
			to := len(row)
			if j+1 < len(starts) {
				to = min(to, starts[j+1])
			}
			cells = append(cells, strings.TrimSpace(string(row[min(from, to):to])))
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(starts)) + "|\n")
		}
	}
	return b.String()
}

// without removes a column from the tables of a section.
func without(column string, measure func(string) (string, error)) func(string) (string, error) {
	return func(hoist string) (string, error) {
		text, err := measure(hoist)
		lines, at := strings.Split(text, "\n"), -1
		for i, line := range lines {
			cells := strings.Split(line, "|")
			if i == 0 || !strings.HasPrefix(lines[i-1], "|") { // a header, or not a table
				at = slices.Index(cells, " "+column+" ")
			}
			if at > 0 && at < len(cells) {
				lines[i] = strings.Join(slices.Delete(cells, at, at+1), "|")
			}
		}
		return strings.Join(lines, "\n"), err
	}
}

// measuredOn returns the date and the hardware. Each table has its own, because tables are measured separately.
func measuredOn() string {
	model := runtime.GOARCH
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if m := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); m != nil {
			model = string(m[1])
		}
	}
	return fmt.Sprintf("%s, %s, %d cores", today(), model, runtime.NumCPU())
}

func today() string { return time.Now().Format(time.DateOnly) }
