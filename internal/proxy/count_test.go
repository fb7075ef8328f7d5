package proxy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestHAProxyStats_CountsRequestsWithoutResponse(t *testing.T) {
	const header = "# pxname,svname,type,scur,hrsp_2xx,hrsp_4xx,hrsp_5xx,hrsp_other,cli_abrt,srv_abrt\n"
	for name, c := range map[string]struct {
		server, backend string
		want            Count
	}{
		"client gives up":           {"0,6,0,0,0,4,0", "0,6,4,0,0,4,0", Count{Requests: 10, Errors: 4}},
		"client gives up in queue":  {"0,6,0,0,0,0,0", "0,6,0,0,4,4,0", Count{Requests: 10, Errors: 4}},
		"truncated body":            {"0,10,0,0,0,0,3", "0,10,0,0,0,0,3", Count{Requests: 10, Errors: 3}},
		"no server":                 {"0,0,0,0,0,0,0", "0,0,0,10,0,0,0", Count{Requests: 10, Errors: 10}},
		"still waiting":             {"4,6,0,0,0,0,0", "4,6,0,0,0,0,0", Count{Requests: 6, Pending: 4}},
		"streams, some closed, 404": {"4,10,2,0,0,6,0", "4,6,2,0,0,6,0", Count{Requests: 8}},
		"denied by HAProxy":         {"0,6,0,0,0,0,0", "0,6,4,0,0,0,0", Count{Requests: 10}},
		"mode tcp":                  {"0,,,,,0,0", "0,,,,,0,0", Count{}},
	} {
		totals, err := parseHAProxyStats(header + "v2,one,2," + c.server + "\nv2,BACKEND,1," + c.backend + "\n")
		require.NoError(t, err, name)
		require.Equal(t, map[string]Count{"v2": c.want}, totals, name)
	}
}

func TestWindow_ReportsMissingRequests(t *testing.T) {
	for name, c := range map[string]struct {
		share   model.Percent
		stable  uint64 // requests per second
		canary  func(second uint64) Count
		problem string
	}{
		"healthy":        {model.All / 2, 100, func(s uint64) Count { return Count{Requests: 100 * s, Pending: min(s, 1) * 15} }, ""},
		"steady backlog": {model.All / 2, 100, func(s uint64) Count { return Count{Requests: 100 * s, Pending: 500} }, ""},
		"every tenth hangs": {model.All / 2, 100, func(s uint64) Count { return Count{Requests: 90 * s, Pending: 10 * s} },
			"the backlog of v2 grew by 100 requests"},
		"dies at 50 %": {model.All / 2, 100, func(s uint64) Count {
			return Count{Requests: 100 * min(s, 9)}
		}, "no requests reach v2"},
		"dies at 100 %":      {model.All, 0, func(s uint64) Count { return Count{Requests: 100 * min(s, 7)} }, "no requests reach v2"},
		"late load report":   {model.All, 0, func(s uint64) Count { return Count{Requests: 100 * min(s, 9)} }, ""},
		"gap in low traffic": {model.All / 2, 1, func(s uint64) Count { return Count{Requests: min(s, 5)} }, ""},
	} {
		w := &window{targets: []string{"v1", "v2"}}
		var counts []model.RouteCount
		for s := range uint64(11) {
			counts = w.add(time.Unix(int64(s), 0), map[string]Count{"v1": {Requests: c.stable * s}, "v2": c.canary(s)})
		}
		got := w.problem(counts, State{Undercounts: true, Shares: []model.RouteShare{{Target: "v2", Share: c.share}}})
		require.Equal(t, c.problem == "", got == "", "%s: %s", name, got)
		require.Contains(t, got, c.problem, name)
	}
}

func TestWindow_FallingErrorsAreNotARestart(t *testing.T) {
	w := &window{targets: []string{"v2"}}
	w.add(time.Unix(0, 0), map[string]Count{"v2": {Requests: 1000, Errors: 500}})
	got := w.add(time.Unix(1, 0), map[string]Count{"v2": {Requests: 1100, Errors: 499}})
	require.Equal(t, []model.RouteCount{{Target: "v2", Requests: 100}}, got)
}
