// Command pauses measures what a large write costs a running application, for each SDK and through an edge. It interleaves the checkout
// with an earlier commit, builds both, and prints a Markdown table.
//
//	cd bench && go run ./pauses -languages node,python -rows flags,start
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

var (
	allLanguages = []string{"go", "java", "node", "python", "edge"}
	allRows      = []string{"flags", "many-flags", "segment", "start", "evaluation"}
)

func main() {
	hoist := flag.String("hoist", "../bin/hoist", "the checkout's binary, which is also the server")
	baseline := flag.String("baseline", "", "the commit to compare with (default: the previous release)")
	languages := flag.String("languages", "", "some of "+strings.Join(allLanguages, ",")+" (default: all)")
	rows := flag.String("rows", "", "some of "+strings.Join(allRows, ",")+" (default: all)")
	rounds := flag.Int("rounds", 3, "rounds of each write and start; many-flags has a third of them")
	flag.Parse()
	if err := run(*hoist, *baseline, *languages, *rows, *rounds); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(hoist, baseline, languageList, rowList string, rounds int) error {
	languages, err := harness.Choose("language", languageList, allLanguages)
	if err != nil {
		return err
	}
	rows, err := harness.Choose("row", rowList, allRows)
	if err != nil {
		return err
	}
	if rounds < 1 {
		return fmt.Errorf("invalid rounds %d: expected at least 1", rounds)
	}
	pairs, err := buildPairs(hoist, baseline, languages)
	if err != nil {
		return err
	}
	results := &table{samples: map[cell][]float64{}}
	for _, row := range rows {
		fmt.Fprintln(os.Stderr, row, "…")
		if err := measure(hoist, workloads(rounds)[row], pairs, results); err != nil {
			return fmt.Errorf("%s: %w", row, err)
		}
	}
	fmt.Print(results.markdown(languages))
	return nil
}

// row is one line of the table.
type row struct{ what, unit string }

type cell struct {
	row      row
	language string
	baseline bool
}

type table struct {
	rows    []row
	samples map[cell][]float64
}

func (t *table) add(r row, p program, sample float64) {
	if !slices.Contains(t.rows, r) {
		t.rows = append(t.rows, r)
	}
	at := cell{r, p.language, p.baseline}
	t.samples[at] = append(t.samples[at], sample)
}

// markdown returns the table. Each cell has the checkout's median, the baseline's, and their ratio.
func (t *table) markdown(languages []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| checkout / baseline (ratio) | %s |\n%s|\n", strings.Join(languages, " | "), strings.Repeat("|---", len(languages)+1))
	for _, r := range t.rows {
		fmt.Fprintf(&b, "| %s, %s |", r.what, r.unit)
		for _, language := range languages {
			now, before := harness.Median(t.samples[cell{r, language, false}]), harness.Median(t.samples[cell{r, language, true}])
			fmt.Fprintf(&b, " %.0f / %.0f (%.2f) |", now, before, now/before)
		}
		b.WriteString("\n")
	}
	return b.String()
}
