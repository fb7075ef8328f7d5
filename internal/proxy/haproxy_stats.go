package proxy

import (
	"context"
	"encoding/csv"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Count implements Counter with the statistics of HAProxy's backends and their servers.
func (h haproxy) Count(ctx context.Context) (map[string]Count, error) {
	response, err := h.runCommand(ctx, "show stat -1 6 -1") // 6: backends and servers
	if err != nil {
		return nil, err
	}
	return parseHAProxyStats(response)
}

// haproxyStats holds the numeric columns of a row by name. A column that is empty, as in mode tcp, reads as 0.
type haproxyStats map[string]uint64

func parseHAProxyStats(text string) (map[string]Count, error) {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(rows) == 0 || !slices.Contains(rows[0], "hrsp_5xx") || !slices.Contains(rows[0], "type") {
		return nil, errors.Join(errors.New("HAProxy's statistics cannot be read"), err)
	}
	const typeBackend = "1"
	typeColumn := slices.Index(rows[0], "type")
	backends, servers := map[string]haproxyStats{}, map[string]haproxyStats{}
	for _, row := range rows[1:] {
		sums := servers
		if row[typeColumn] == typeBackend {
			sums = backends
		}
		if sums[row[0]] == nil {
			sums[row[0]] = haproxyStats{}
		}
		for i, column := range rows[0] {
			if n, err := strconv.ParseUint(row[i], 10, 64); err == nil {
				sums[row[0]][column] += n
			}
		}
	}
	totals := map[string]Count{}
	for name, backend := range backends {
		totals[name] = backendCount(backend, servers[name])
	}
	return totals, nil
}

// backendCount derives the totals of a backend from its row and the sum of its servers' rows. A server counts a response when its headers
// arrive. The backend counts every request when it ends, under the status that is logged, which may be HAProxy's own.
func backendCount(backend, servers haproxyStats) Count {
	good := func(s haproxyStats) uint64 { return s["hrsp_1xx"] + s["hrsp_2xx"] + s["hrsp_3xx"] }
	// A client that gives up before the response is logged as 4xx. cli_abrt alone would include clients that close a stream or a download.
	abandoned := min(backend["cli_abrt"], excess(backend["hrsp_4xx"], servers["hrsp_4xx"]))
	streaming := excess(good(servers), good(backend))
	return Count{
		Requests: good(backend) + backend["hrsp_4xx"] + backend["hrsp_5xx"] + backend["hrsp_other"],
		// hrsp_other has no status, as when the client gives up in the queue or during connection retries. srv_abrt is a truncated body.
		Errors:  backend["hrsp_5xx"] + backend["hrsp_other"] + backend["srv_abrt"] + abandoned,
		Pending: excess(backend["scur"], streaming),
	}
}

// excess returns a - b, or 0 if b is larger.
func excess(a, b uint64) uint64 { return a - min(a, b) }
