package flagcmd

import (
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/replay/duration"
	"github.com/hoistflags/hoist/internal/replay/enddate"
)

func addUntilOption(c *cobra.Command) {
	c.Flags().String("until", "", "end date: a `time` such as 2030-12-01T06:00+01:00, or a duration from now such as 14d; none removes it")
}

// readUntilOption returns the value of --until as the API expects it, or "" without that option.
func readUntilOption(cmd *cobra.Command) (string, error) {
	if !cmd.Flags().Changed("until") {
		return "", nil
	}
	text := cmd.Flag("until").Value.String()
	if text == evaluator.NoEndDate {
		return text, nil
	}
	if length, err := duration.Parse(text); err == nil && length >= time.Second {
		return enddate.Format(time.Now().Add(length).Round(time.Second).UnixMilli()), nil
	}
	if at, err := input.ParseTimeOption(cmd, "until", text, ""); err == nil && at != nil {
		return enddate.Format(at.AsTime().UnixMilli()), nil
	}
	return "", failure.Usage(cmd,
		"invalid --until %q: expected a time with a UTC offset such as 2030-12-01T06:00+01:00, a duration such as 14d, or none", text)
}

// endDateLines words the first end dates of a flag or segment, one line per time.
func endDateLines(dates enddate.Dates) (lines []string) {
	byTime := map[int64][]string{}
	for _, key := range dates.Keys() {
		byTime[dates.At(key)] = append(byTime[dates.At(key)], key)
	}
	for i, at := range slices.Sorted(maps.Keys(byTime)) {
		if i == maxListed {
			return append(lines, output.Count(len(byTime)-i, "later date")+"; -o yaml prints all")
		}
		lines = append(lines, output.Enumerate(byTime[at], maxListed)+" until "+output.LocalTime(time.UnixMilli(at)))
	}
	return lines
}

// showEndDates prints end dates below a table.
func showEndDates(a *command.App, dates enddate.Dates) {
	if !a.ShowsTable() || len(dates) == 0 {
		return
	}
	a.Print("\nEnd dates:\n")
	for _, line := range endDateLines(dates) {
		a.Print("  %s\n", line)
	}
}
