package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// goalGroup is the rows of the table of baselines that one run of a command measures.
type goalGroup struct {
	name string   // the first cell of its rows; -only baselines/NAME measures this group alone
	args []string // the arguments after "hoist bench", without "-o json"; nil if rows takes the measurements itself
	rows func(output []byte) ([]goalRow, error)
}

// goalGroups returns the groups in the order of the table.
func goalGroups(hoist string) []goalGroup {
	return slices.Concat(streamGoals(), startGoals(hoist), writeThroughputGoals())
}

// goalRow compares a measurement with its goal.
type goalRow struct {
	work            string
	hoist, baseline string  // formatted with their units
	value           float64 // what the goal limits: a ratio, or hoist's own figure
	goal            goal
}

// goal is a limit on goalRow.value.
type goal struct {
	limit   float64
	format  string // formats the value and the limit, such as "%.2f ×" or "%.1f kB"
	atLeast bool
}

func atMost(limit float64, format string) goal  { return goal{limit, format, false} }
func atLeast(limit float64, format string) goal { return goal{limit, format, true} }

const goalsHeader = "| group | work | hoist | baseline | ratio |\n|---|---|---|---|---|\n"

func (r goalRow) markdown(group string) string {
	ratio := fmt.Sprintf(r.goal.format, r.value)
	if ratio == r.hoist { // the goal limits hoist's own figure
		ratio = "-"
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s |\n", group, r.work, r.hoist, r.baseline, ratio)
}

// checkGoal returns harness.ErrMissedGoal unless the value is within its limit.
func (r goalRow) checkGoal() error {
	if r.goal.atLeast && r.value >= r.goal.limit || !r.goal.atLeast && r.value <= r.goal.limit {
		return nil
	}
	return fmt.Errorf("%s: %g %w of %s", r.work, r.value, harness.ErrMissedGoal, fmt.Sprintf(r.goal.format, r.goal.limit))
}

// fromJSON adapts a function of a command's decoded output to goalGroup.rows.
func fromJSON[T any](rows func(T) ([]goalRow, error)) func([]byte) ([]goalRow, error) {
	return func(output []byte) ([]goalRow, error) {
		var decoded T
		if err := json.Unmarshal(output, &decoded); err != nil {
			return nil, err
		}
		return rows(decoded)
	}
}

// writeGoals measures the selected groups and stores the page after each of them. It reports missed goals after the last group.
func writeGoals(hoist, doc string, groups []goalGroup, selected func(group string) bool) error {
	var missed error
	for _, g := range groups {
		if !selected(g.name) {
			continue
		}
		fmt.Fprintln(os.Stderr, "baselines/"+g.name, "…")
		var output string
		if g.args != nil {
			var err error
			args := slices.Concat([]string{"bench"}, g.args, []string{"-o", "json"})
			if output, err = harness.Output(exec.Command(hoist, args...)); err != nil {
				return fmt.Errorf("baselines/%s: %w", g.name, err)
			}
		}
		rows, err := g.rows([]byte(output))
		if err != nil {
			return fmt.Errorf("baselines/%s: %w", g.name, err)
		}
		for _, row := range rows {
			missed = errors.Join(missed, row.checkGoal())
		}
		page, err := os.ReadFile(doc)
		if err != nil {
			return err
		}
		if page, err = replaceGoals(page, groups, g.name, rows); err != nil {
			return err
		}
		if err := os.WriteFile(doc, page, 0o644); err != nil {
			return err
		}
	}
	return missed
}

// replaceGoals replaces the rows of one group in the table of baselines. The other groups keep their rows, commands and dates.
func replaceGoals(page []byte, groups []goalGroup, measured string, rows []goalRow) ([]byte, error) {
	if len(rows) == 0 {
		return nil, fmt.Errorf("baselines/%s: the benchmark returned no rows", measured)
	}
	_, old, _ := strings.Cut(string(page), "<!-- begin baselines -->\n")
	old, _, _ = strings.Cut(old, "<!-- end baselines -->")
	var table, commands strings.Builder
	for _, g := range groups {
		command := "make benchdocs ONLY=baselines/" + g.name
		if g.args != nil {
			command = "hoist bench " + strings.Join(g.args, " ")
		}
		if g.name == measured {
			fmt.Fprintf(&commands, "- %s (%s): `%s`\n", g.name, measuredOn(), command)
			for _, row := range rows {
				table.WriteString(row.markdown(g.name))
			}
			continue
		}
		for line := range strings.Lines(old) {
			if strings.HasPrefix(line, "| "+g.name+" |") {
				table.WriteString(line)
			} else if strings.HasPrefix(line, "- "+g.name+" (") {
				commands.WriteString(line)
			}
		}
	}
	return replace(page, "baselines", goalsHeader+table.String()+"\n"+commands.String())
}
