// Command explore runs the property tests with new seeds, one test at a time. "make explore" starts it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

type options struct {
	packages []string
	pattern  string
	duration time.Duration
	seed     uint64 // 0 chooses a new seed for each round
}

func main() {
	var o options
	flag.DurationVar(&o.duration, "duration", 0, "start new rounds for this `duration`; the first round always runs")
	flag.Uint64Var(&o.seed, "seed", 0, "run one round with this `seed`")
	flag.StringVar(&o.pattern, "run", "", "run only the tests that match this `pattern`")
	flag.Parse()
	o.packages = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := exploreSeeds(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "explore:", err)
		os.Exit(1)
	}
}

// exploreSeeds runs rounds of all selected tests, and returns an error if any failed. Later rounds omit a test that has failed.
func exploreSeeds(ctx context.Context, o options, out io.Writer) error {
	pattern, err := regexp.Compile(o.pattern)
	if err != nil {
		return err
	}
	tests, err := findTests(o.packages, pattern)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("no property test in %s matches %q: check PKG and RUN", strings.Join(o.packages, " "), o.pattern)
	}
	scratch, err := os.MkdirTemp("", "hoist-explore-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	fmt.Fprintf(out, "compiling %d property tests\n", len(tests))
	binaries, err := compileTests(ctx, tests, scratch)
	if err != nil {
		return err
	}

	var failures []string
	rounds, start := 0, time.Now()
	for len(tests) > 0 && (rounds == 0 || o.seed == 0 && time.Since(start) < o.duration) {
		seed := o.seed
		if seed == 0 {
			seed = 1 + rand.Uint64N(1<<53)
		}
		fmt.Fprintf(out, "round %d: seed %d\n", rounds+1, seed)
		tests = slices.DeleteFunc(tests, func(test propertyTest) bool {
			output, err := runTest(ctx, binaries[test.folder], test, seed)
			if err == nil || ctx.Err() != nil {
				return false
			}
			fmt.Fprintf(out, "%s%s failed with seed %d: %v\n", output, test.name, seed, err)
			failures = append(failures, fmt.Sprintf("make explore PKG=%s RUN=%s SEED=%d", test.folder, test.name, seed))
			return true
		})
		if ctx.Err() != nil {
			break
		}
		rounds++
	}
	fmt.Fprintf(out, "rounds: %d, duration: %s, failed tests: %d\n", rounds, time.Since(start).Round(time.Second), len(failures))
	if len(failures) > 0 {
		return errors.New("to repeat the failures:\n  " + strings.Join(failures, "\n  "))
	}
	return ctx.Err()
}

// compileTests builds the test binaries in the scratch directory, and returns their paths by folder.
func compileTests(ctx context.Context, tests []propertyTest, scratch string) (map[string]string, error) {
	binaries := map[string]string{}
	for _, test := range tests {
		if binaries[test.folder] != "" {
			continue
		}
		binary := filepath.Join(scratch, fmt.Sprintf("%d.test", len(binaries)))
		if output, err := exec.CommandContext(ctx, "go", "test", "-vet=off", "-c", "-o", binary, test.folder).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("compile %s: %w\n%s", test.folder, err, output)
		}
		binaries[test.folder] = binary
	}
	return binaries, nil
}

func runTest(ctx context.Context, binary string, test propertyTest, seed uint64) ([]byte, error) {
	command := exec.CommandContext(ctx, binary, "-test.run=^"+test.name+"$", "-test.timeout=10m", fmt.Sprint("-rapid.seed=", seed))
	command.Dir = test.folder
	return command.CombinedOutput()
}
