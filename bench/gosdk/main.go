// Command gosdk measures whole calls of hoist's Go SDK beside those of LaunchDarkly and GrowthBook, and prints a Markdown table. The calls
// alternate in short rounds, and each figure is the median of the process's CPU time, so it includes garbage collection.
//
//	cd bench && go run ./gosdk
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// Every SDK has these flags among 1,000 others. Of the five rules on countries, the last matches.
var (
	flagKeys  = []string{"static", "five-rules", "split", "segment"}
	countries = []string{"DE", "FR", "ES", "IT", "NL"}
	members   = numbered("user-", 10_000) // of the segment
	otherKeys = numbered("flag-", 1000)
)

func numbered(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

// object is a JSON object.
type object = map[string]any

// row is one way to call an SDK. call returns a flag's value for a user with four attributes, and false after an error.
type row struct {
	sdk, context string
	call         func(flag, user string) bool
}

func main() {
	binary := flag.String("hoist", "../bin/hoist", "the server's binary")
	rounds := flag.Int("rounds", 21, "rounds of each call")
	flag.Parse()
	if err := run(*binary, *rounds); err != nil {
		harness.Exit(err)
	}
}

func run(binary string, rounds int) error {
	if rounds < 1 {
		return errors.New("invalid -rounds: expected at least 1")
	}
	debug.SetGCPercent(100) // the figures are for the default, whatever GOGC is
	launchDarkly, closeLaunchDarkly, err := launchDarklyRows()
	if err != nil {
		return err
	}
	defer closeLaunchDarkly()
	growthBook, err := growthBookRows()
	if err != nil {
		return err
	}
	return withHoistRows(binary, func(hoist []row) error {
		rows := slices.Concat(hoist, launchDarkly, growthBook)
		for _, r := range rows {
			if err := r.check(); err != nil {
				return err
			}
		}
		return printTable(rows, rounds)
	})
}

// check returns an error unless the split serves true to about half of the users, and the other flags to all.
func (r row) check() error {
	for _, key := range flagKeys {
		served := 0
		for _, user := range members[:1000] {
			if r.call(key, user) {
				served++
			}
		}
		expected := served == 1000
		if key == "split" {
			expected = r.context == reused || served > 400 && served < 600 // a reused context is one user
		}
		if !expected {
			return fmt.Errorf("%s, %s: flag %s serves true to %d of 1000 users", r.sdk, r.context, key, served)
		}
	}
	return nil
}

// reused names the rows whose context is built once.
const reused = "reused"

// cost is the average of some calls.
type cost struct{ cpuNanos, perSecond, allocations float64 }

// measure makes calls on several goroutines for about 20 ms, which spans several garbage collections if the calls allocate.
func (r row) measure(key string, goroutines int) (cost, error) {
	const batch = 500
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began, beganErr := cpuTime()
	start, batches := time.Now(), make([]int, goroutines)
	var callers sync.WaitGroup
	for i := range batches {
		callers.Go(func() {
			for ; batches[i] == 0 || time.Since(start) < 20*time.Millisecond; batches[i]++ {
				for _, user := range members[:batch] {
					r.call(key, user)
				}
			}
		})
	}
	callers.Wait()
	elapsed := time.Since(start)
	ended, endedErr := cpuTime()
	runtime.ReadMemStats(&after)
	var calls float64
	for _, count := range batches {
		calls += float64(count * batch)
	}
	return cost{float64(ended-began) / calls, calls / elapsed.Seconds(), float64(after.Mallocs-before.Mallocs) / calls},
		cmp.Or(beganErr, endedErr)
}

func cpuTime() (time.Duration, error) {
	var spent unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &spent)
	return time.Duration(spent.Nano()), err
}

// figures returns one round of a row: the CPU time for each flag, and for five-rules the allocations and the rate on two cores.
func (r row) figures() (figures []float64, err error) {
	for _, key := range flagKeys {
		c, err := r.measure(key, 1)
		if err != nil {
			return nil, err
		}
		figures = append(figures, c.cpuNanos)
	}
	c, err := r.measure("five-rules", 2)
	return append(figures, c.allocations, c.perSecond/1e6), err
}

func printTable(rows []row, rounds int) error {
	formats := append(slices.Repeat([]string{"%.0f"}, len(flagKeys)+1), "%.1f")
	samples := map[[2]int][]float64{} // by row and column
	for range rounds {
		for i, r := range rows {
			figures, err := r.figures()
			if err != nil {
				return err
			}
			for column, figure := range figures {
				samples[[2]int{i, column}] = append(samples[[2]int{i, column}], figure)
			}
		}
	}
	fmt.Printf("| SDK | context | %s, ns | allocations | million calls a second on two cores |\n", strings.Join(flagKeys, ", ns | "))
	fmt.Println("|---|---|" + strings.Repeat("--:|", len(formats)))
	for i, r := range rows {
		fmt.Printf("| %s | %s |", r.sdk, r.context)
		for column, format := range formats {
			fmt.Printf(" "+format+" |", harness.Median(samples[[2]int{i, column}]))
		}
		fmt.Println()
	}
	return nil
}
