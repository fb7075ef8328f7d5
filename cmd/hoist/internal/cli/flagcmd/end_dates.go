package flagcmd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func addUntilOption(c *cobra.Command) {
	c.Flags().String("until", "",
		"end: a `duration` from now such as 14d, a time, or the last day such as 2030-12-01 (a script needs --timezone); none removes it")
	command.Confirming(c, "an --until in the past removes the users, or before "+holdingPlans)
}

// readUntilOption returns the value of --until as the API expects it, or "" without that option. A time that has passed removes the keys,
// so the caller must confirm it.
func readUntilOption(a *command.App, cmd *cobra.Command, w *command.Writing) (string, error) {
	if !cmd.Flags().Changed("until") {
		return "", nil
	}
	text := cmd.Flag("until").Value.String()
	if text == evaluator.NoEndDate {
		return text, nil
	}
	at, err := a.ReadTime(cmd, "until", text, input.EndTime)
	if err != nil {
		return "", err
	}
	if _, err := duration.Parse(text); err == nil && cmd.Flags().Changed("start-at") {
		a.Notef(
			"warning: --until %s counts from now, not from --start-at, so it means %s; for another end, give a date",
			text,
			output.LocalTime(at),
		)
	}
	if !at.After(time.Now()) {
		risk := output.LocalTime(at) + " has passed, so this command removes the users instead of adding them"
		if err := a.Confirm(cmd.Context(), w, risk); err != nil {
			return "", err
		}
	}
	return enddate.Format(at.UnixMilli()), nil
}

// noteSegmentEndDates lists the end dates of all segments. They are not rows of the schedule list, because they have no ID and no flag.
func noteSegmentEndDates(ctx context.Context, a *command.App, n *remote.Node) {
	const maxKeys = 10_000 // the dates of a segment can be read only together with all its keys
	request := &hoistv1.ListSegmentsRequest{Environment: n.Environment}
	for {
		page, err := n.Segments.List(ctx, request)
		if err != nil {
			a.Notef("note: the end dates of segments are not listed: %s", failure.From(err).Message)
			return
		}
		for _, summary := range page.GetSegments() {
			key, size := summary.GetState().GetSegment().GetKey(), summary.GetIncluded()+summary.GetExcluded()
			if size > maxKeys {
				a.Notef("for the end dates of the large segment %s: hoist segment get %[1]s%[2]s", key, a.ScopedOptions())
			}
			if size == 0 || size > maxKeys {
				continue
			}
			response, err := getSegment(ctx, n, key)
			if err != nil {
				a.Notef("note: the end dates of segment %s are not listed: %s", key, failure.From(err).Message)
			}
			for _, line := range endDateLines(response.GetState().GetSegment().GetUntil()) {
				a.Notef("segment %s lists %s", key, line)
			}
		}
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return
		}
	}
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
