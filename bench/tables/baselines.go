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

// baselineGroup is the rows of the table of baselines that one run of a command measures.
type baselineGroup struct {
	name string   // the first cell of its rows; -only baselines/NAME measures this group alone
	args []string // the arguments after "hoist bench", without "-o json"; nil if rows takes the measurements itself
	rows func(output []byte) ([]baselineRow, error)
}

// baselineGroups returns the groups in the order of the table.
func baselineGroups(hoist string) []baselineGroup {
	return slices.Concat(streamGroups(), startGroups(hoist), writeThroughputGroups())
}

// baselineRow compares a measurement with its limit.
type baselineRow struct {
	work            string
	hoist, baseline string  // formatted with their units
	value           float64 // what the limit applies to: a ratio, or hoist's own figure
	limit           limit
}

// limit is a bound on baselineRow.value.
type limit struct {
	bound   float64
	format  string // formats the value and the limit, such as "%.2f ×" or "%.1f kB"
	atLeast bool
}

func atMost(bound float64, format string) limit  { return limit{bound, format, false} }
func atLeast(bound float64, format string) limit { return limit{bound, format, true} }

const baselinesHeader = "| group | work | hoist | baseline | ratio |\n|---|---|---|---|---|\n"

func (r baselineRow) markdown(group string) string {
	ratio := fmt.Sprintf(r.limit.format, r.value)
	if ratio == r.hoist { // the limit applies to hoist's own figure
		ratio = "-"
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s |\n", group, r.work, r.hoist, r.baseline, ratio)
}

// checkLimit returns harness.ErrOutsideLimit unless the value is within its limit.
func (r baselineRow) checkLimit() error {
	if r.limit.atLeast && r.value >= r.limit.bound || !r.limit.atLeast && r.value <= r.limit.bound {
		return nil
	}
	return fmt.Errorf("%s: %g %w of %s", r.work, r.value, harness.ErrOutsideLimit, fmt.Sprintf(r.limit.format, r.limit.bound))
}

// fromJSON adapts a function of a command's decoded output to baselineGroup.rows.
func fromJSON[T any](rows func(T) ([]baselineRow, error)) func([]byte) ([]baselineRow, error) {
	return func(output []byte) ([]baselineRow, error) {
		var decoded T
		if err := json.Unmarshal(output, &decoded); err != nil {
			return nil, err
		}
		return rows(decoded)
	}
}

// writeBaselines measures the selected groups and stores the page after each of them. It reports violated limits after the last group.
func writeBaselines(hoist, doc string, groups []baselineGroup, selected func(group string) bool) error {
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
			missed = errors.Join(missed, row.checkLimit())
		}
		page, err := os.ReadFile(doc)
		if err != nil {
			return err
		}
		if page, err = replaceBaselines(page, groups, g.name, rows); err != nil {
			return err
		}
		if err := os.WriteFile(doc, page, 0o644); err != nil {
			return err
		}
	}
	return missed
}

// replaceBaselines replaces the rows of one group in the table of baselines. The other groups keep their rows, commands and dates.
func replaceBaselines(page []byte, groups []baselineGroup, measured string, rows []baselineRow) ([]byte, error) {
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
			fmt.Fprintf(&commands, "- %s (%s): `%s`\n", g.name, today(), command)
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
	return replace(page, "baselines", baselinesHeader+table.String()+"\n"+commands.String())
}
