// Command width measures what each operation costs on a small and on a large installation, and prints a Markdown table. It fails if a row
// grows faster than its job or is too slow. It needs Linux.
//
//	cd bench && go run ./width -rows 'history|audit'
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// options holds the options of a run.
type options struct {
	binary, baseline, dir, rows string
	small, large, rounds        int
	waits                       bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "hoist", "../bin/hoist", "the checkout's binary")
	flag.StringVar(&o.baseline, "baseline", "", "a commit to measure at the large size too")
	flag.StringVar(&o.dir, "dir", "", "a folder that keeps the filled data directories for the next run")
	flag.StringVar(&o.rows, "rows", "", "a regular expression that selects rows")
	flag.IntVar(&o.small, "small", 1, "scale of the small installation")
	flag.IntVar(&o.large, "large", 10, "scale of the large installation")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds of each row")
	flag.BoolVar(&o.waits, "wait", false, "keep the servers running until standard input has a line, for profiling")
	flag.Parse()
	_ = os.Unsetenv("GOGC")                                                  // the figures are for the default settings
	http.DefaultClient.Transport = &http.Transport{DisableCompression: true} // a pooled compressor makes allocations vary by 1 MB
	if err := o.run(); err != nil {
		harness.Exit(err)
	}
}

func (o *options) run() (err error) {
	selected, err := regexp.Compile(o.rows)
	if err != nil {
		return err
	}
	if o.rounds < 1 || o.rounds > maxRounds || o.small < 1 || o.large <= o.small {
		return fmt.Errorf("invalid options: expected -rounds from 1 to %d, and 0 < -small < -large", maxRounds)
	}
	o.binary, err = filepath.Abs(o.binary)
	if err != nil {
		return err
	}
	sites := []*site{{name: "checkout", binary: o.binary, scale: o.small}, {name: "checkout", binary: o.binary, scale: o.large}}
	if o.baseline != "" {
		binary, err := harness.Output(exec.Command("../tools/released.sh", o.baseline))
		if err != nil {
			return err
		}
		sites = append(sites, &site{name: o.baseline, binary: binary, scale: o.large})
	}
	defer func() {
		for _, s := range sites {
			err = errors.Join(err, s.close())
		}
	}()
	for _, s := range sites {
		if err := s.open(o.dir); err != nil {
			return fmt.Errorf("installation of scale %d: %w", s.scale, err)
		}
	}
	err = o.printRows(sites, selected)
	if o.waits {
		fmt.Printf("\ncd %s; export HOIST_ADDR=%s HOIST_TOKEN=%s\n", sites[1].dir, sites[1].server.HTTP, sites[1].tokens.Admin)
		_, _ = fmt.Scanln() // any input ends the wait
	}
	return err
}

// printRows prints rows as they are measured. A row that fails does not prevent the others, and its error takes precedence over
// harness.ErrOutsideLimit.
func (o *options) printRows(sites []*site, selected *regexp.Regexp) error {
	fmt.Println("| operation | job | CPU ms, small → large | of the server | its allocations, MB | baseline | verdict |")
	fmt.Println("|---|---|--:|--:|--:|--:|---|")
	var failed, missed error
	for _, r := range rows {
		if !selected.MatchString(r.title()) {
			continue
		}
		small, smallErr := sites[0].measure(r, o.rounds)
		large, largeErr := sites[1].measure(r, o.rounds)
		if err := cmp.Or(smallErr, largeErr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			failed = errors.Join(failed, fmt.Errorf("%s failed", r.title()))
			continue
		}
		baseline := "-" // also if the baseline lacks the operation
		for _, s := range sites[2:] {
			if old, err := s.measure(r, o.rounds); err == nil {
				baseline = fmt.Sprintf("%.2f × (%.0f ms, server %.0f ms, %.1f MB)",
					float64(large.total())/float64(old.total()), ms(old.total()), ms(old.server), old.allocated/1e6)
			}
		}
		verdict := r.verdict(small, large, float64(o.large)/float64(o.small))
		fmt.Printf("| %s | %s | %.0f → %.0f | %.1f → %.1f | %.1f → %.1f | %s | %s |\n",
			r.title(), r.job, ms(small.total()), ms(large.total()), ms(small.server), ms(large.server),
			small.allocated/1e6, large.allocated/1e6, baseline, verdict)
		if verdict != "" {
			missed = errors.Join(missed, fmt.Errorf("%s %w: %s", r.title(), harness.ErrOutsideLimit, verdict))
		}
	}
	return cmp.Or(failed, missed)
}

// verdict returns why a row is outside its limits, or "". factor is the ratio of the scales. CPU time is noisy and allocations are not, so
// both must have grown, unless the CPU time is far beyond its limit.
func (r row) verdict(small, large cost, factor float64) string {
	const noise, allocationNoise = 10 * time.Millisecond, 3e6
	const margin = 2 // for slow and busy machines
	allowed := 2.0
	if r.job == all {
		allowed = 1.25 * factor
	}
	exceeds := func(ratio float64) bool { return large.server > time.Duration(ratio*float64(small.server))+noise }
	switch limit := cmp.Or(r.limit, time.Second); {
	case exceeds(1.2*allowed) && large.allocated > allowed*small.allocated+allocationNoise, exceeds(3 * allowed):
		return "grows faster than its job"
	case large.total() > margin*limit:
		return fmt.Sprint("takes far over ", limit)
	}
	return ""
}

func ms(d time.Duration) float64 { return 1000 * d.Seconds() }
