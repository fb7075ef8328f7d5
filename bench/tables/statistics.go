package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// simulate returns the tables of the simulations of a package. Each simulation logs a header and its rows, and fails if a row
// is outside its limit.
func simulate(pkg string, runs int) (string, error) {
	simulation := exec.Command("go", "test", "-count=1", "-timeout=1h", pkg,
		"-run", "^TestSimulation", "-v", "-runs", strconv.Itoa(runs))
	simulation.Dir = ".."
	out, err := simulation.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	var tables []string
	for _, test := range strings.Split(string(out), "=== RUN")[1:] {
		rows := regexp.MustCompile(`\|.*\|\n`).FindAllString(test, -1)
		if len(rows) < 2 {
			return "", fmt.Errorf("the simulation logged no table: %s", test)
		}
		rule := strings.Repeat("|---", strings.Count(rows[0], "|")-1) + "|\n"
		tables = append(tables, rows[0]+rule+strings.Join(rows[1:], ""))
	}
	return strings.Join(tables, "\n"), nil
}
