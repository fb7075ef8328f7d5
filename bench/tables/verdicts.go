package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
)

// verdicts is the table of false alarms and power. The test that logs its rows fails where one is not what the theory says.
func verdicts() (string, error) {
	simulation := exec.Command("go", "test", "-count=1", "./rollout/statistics", "-run", "^TestTheTestsKeepTheirPromise$", "-v", "-runs", "20000")
	simulation.Dir = ".."
	out, err := simulation.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	rows := regexp.MustCompile(`\|.*\|\n`).FindAllString(string(out), -1)
	return "| claim and truth | people per look | proven by hoist | median look | by a z-test at every look | by the interval |\n|---|---|---|---|---|---|\n" + strings.Join(rows, ""), nil
}
