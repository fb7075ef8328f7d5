// Command overload measures whether kills get through when servers are overloaded or lost, and what that costs otherwise. It interleaves
// the checkout with a release, and prints a Markdown table. It fails if a row is outside its limit. It needs Linux.
//
//	cd bench && go run ./overload -rows killed,silent
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// benchmark holds the options of a run.
type benchmark struct {
	binaries [2]string // the checkout's, then the baseline's
	loops    int
	duration time.Duration
	rounds   int
}

// row is one line of the table. Its figures are in the order of benchmark.binaries.
type row struct {
	what    string
	figures [2]string
	limit   string
	met     bool
}

// measurement produces the rows that one name selects.
type measurement struct {
	name string
	run  func(*benchmark) ([]row, error)
}

var measurements = []measurement{
	{"killed", (*benchmark).measureKilledLeader},
	{"silent", (*benchmark).measureSilentLeader},
	{"segments", (*benchmark).measureSegments},
	{"pending", (*benchmark).measurePending},
	{"dates", (*benchmark).measureEndDates},
	{"forecast", (*benchmark).measureForecast},
	{"ofrep", (*benchmark).measureOFREP},
	{"fanout", (*benchmark).measureFanout},
	{"watch", (*benchmark).measureWatch},
	{"quorum", (*benchmark).measureLostQuorum},
	{"writes", (*benchmark).measureWrites},
	{"busy", (*benchmark).measureBusyLoops},
}

func main() {
	var names []string
	for _, m := range measurements {
		names = append(names, m.name)
	}
	b := &benchmark{}
	flag.StringVar(&b.binaries[0], "hoist", "../bin/hoist", "the checkout's binary")
	baseline := flag.String("baseline", "", "the commit to compare with (default: the previous release)")
	rows := flag.String("rows", "", "some of "+strings.Join(names, ",")+" (default: all)")
	flag.IntVar(&b.rounds, "rounds", 5, "rounds of each throughput row; a failover row has twice as many, plus one")
	flag.IntVar(&b.loops, "loops", 32, "busy loops of the row busy")
	flag.DurationVar(&b.duration, "duration", time.Minute, "duration of the rows busy and quorum")
	spin := flag.Bool("spin", false, "only run a busy loop until standard input is closed")
	flag.Parse()
	if *spin {
		spinUntilEOF()
		return
	}
	_ = os.Unsetenv("GOGC") // the figures are for the default settings
	if err := b.run(*baseline, *rows, names); err != nil {
		harness.Exit(err)
	}
}

func (b *benchmark) run(baseline, rows string, known []string) (err error) {
	selected, err := harness.Choose("row", rows, known)
	if err != nil {
		return err
	}
	if b.rounds < 1 || b.loops < 0 || b.duration <= 0 {
		return errors.New("invalid options: -rounds and -duration must be positive, and -loops must not be negative")
	}
	if baseline == "" {
		if baseline, err = harness.Output(exec.Command("../tools/previous-release.sh")); err != nil {
			return err
		}
	}
	b.binaries[1], err = harness.Output(exec.Command("../tools/released.sh", baseline))
	if err != nil {
		return err
	}
	fmt.Printf("| what | checkout | `%s` | limit | met |\n|---|---|---|---|---|\n", baseline)
	return b.printRows(os.Stdout, slices.DeleteFunc(slices.Clone(measurements), func(m measurement) bool {
		return !slices.Contains(selected, m.name)
	}))
}

// printRows prints rows as they are measured. A measurement that fails does not prevent the others, and its error takes precedence over
// harness.ErrOutsideLimit.
func (b *benchmark) printRows(w io.Writer, selected []measurement) error {
	var err, missed error
	for _, m := range selected {
		measured, failed := m.run(b)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", m.name, failed))
		}
		for _, r := range measured {
			r.print(w)
			if !r.met {
				missed = errors.Join(missed, fmt.Errorf("%s: %s: %w: %s", m.name, r.what, harness.ErrOutsideLimit, r.limit))
			}
		}
	}
	return cmp.Or(err, missed)
}

func (r row) print(w io.Writer) {
	met := "no"
	if r.met {
		met = "yes"
	}
	fmt.Fprintf(w, "| %s | %s | %s | %s | %s |\n", r.what, r.figures[0], r.figures[1], r.limit, met)
}

// interleave takes samples of both binaries in alternating order, so that background noise affects them equally.
func interleave(rounds int, sample func(binary int) (float64, error)) (samples [2][]float64, err error) {
	for round := range rounds {
		for i := range 2 {
			binary := (round + i) % 2
			value, err := sample(binary)
			if err != nil {
				return samples, err
			}
			samples[binary] = append(samples[binary], value)
		}
	}
	return samples, nil
}
