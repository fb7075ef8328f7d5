package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// writeThroughputGroups returns the group that compares writes with bare Raft.
func writeThroughputGroups() []baselineGroup {
	return []baselineGroup{
		{name: "writes", args: strings.Fields("writes --compare-baseline --rounds 15 --round 700ms"), rows: fromJSON(writeRows)},
	}
}

func writeRows(out throughputOutput) ([]baselineRow, error) {
	limits := map[string]map[int]float64{"bolt": {1: 0.45, 64: 0.2}, "wal": {1: 0.7, 64: 0.24}} // by log store and number of clients
	baselines := map[int]float64{}
	for _, r := range out.Results {
		if strings.HasPrefix(r.Name, "base") {
			baselines[r.Clients] = r.PerSecond
		}
	}
	var rows []baselineRow
	for _, r := range out.Results {
		if _, store, ok := strings.Cut(r.Name, "log in "); ok && baselines[r.Clients] > 0 && limits[store][r.Clients] > 0 {
			rows = append(
				rows,
				baselineRow{
					fmt.Sprintf("writes of %s with the log store `%s`, over bare Raft", english.Plural(r.Clients, "client", ""), store),
					fmt.Sprintf("%.0f per s", r.PerSecond),
					fmt.Sprintf("%.0f per s", baselines[r.Clients]),
					r.RatioToBaseline,
					atLeast(limits[store][r.Clients], "%.2f ×"),
				},
			)
		}
	}
	if len(rows) != 4 {
		return nil, errors.New("expected two log stores and a baseline, each with 1 and 64 clients")
	}
	return rows, nil
}
