package service_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// gappedLedger is a ledger that lacks some events.
type gappedLedger struct {
	memoryLedger
	isMissing func(seq uint64) bool
}

func (l *gappedLedger) AuditEvents(after uint64, limit, _ int) ([]model.Written, error) {
	for l.isMissing(after + 1) {
		after++
	}
	rows, err := l.memoryLedger.AuditEvents(after, limit, 0)
	return slices.DeleteFunc(slices.Clone(rows), func(w model.Written) bool { return l.isMissing(w.Seq) }), err
}

type exportPart struct{ CSV, NextPageToken, Warning string }

func exportParts(t *testing.T, url string) (parts []exportPart, failure apitest.Response) {
	for token := ""; ; {
		response := apitest.Post(t, url+"/hoist.v1.AuditService/Export", `{"pageToken":"`+token+`"}`)
		if response.Status != http.StatusOK {
			return parts, response
		}
		var part exportPart
		require.NoError(t, json.Unmarshal([]byte(response.Body), &part))
		if parts, token = append(parts, part), part.NextPageToken; token == "" {
			return parts, failure
		}
	}
}

func TestAuditExport_WritesEachEventOnceOrReportsWhatIsMissing(t *testing.T) {
	n, ledger := apitest.NewNodeAtNewestVersion(t), &gappedLedger{isMissing: func(uint64) bool { return false }}
	const flags, writes = 3000, 4
	for write := range writes {
		batch := fsm.Batch{Scope: model.Scope{Tenant: "default", Environment: "dev"}}
		for i := range flags {
			flag, err := evaluator.DecodeFlag([]byte(apitest.CheckoutFlagJSON))
			require.NoError(t, err)
			flag.Key, flag.Owner = fmt.Sprint("flag-", i), fmt.Sprint("team-", write)
			batch.Commands = append(batch.Commands, fsm.PutFlag{Flag: flag})
		}
		n.Write(t, batch)
		ledger.copyEventsFrom(n)
	}
	web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.Ledger = ledger })

	parts, failure := exportParts(t, web.URL)
	require.Zero(t, failure.Status, failure.Body)
	require.Greater(t, len(parts), 2)
	var file strings.Builder
	for _, part := range parts {
		require.Less(t, len(part.CSV), 1<<20+1<<16)
		require.Empty(t, part.Warning)
		file.WriteString(part.CSV)
	}
	lines, err := csv.NewReader(strings.NewReader(file.String())).ReadAll()
	require.NoError(t, err)
	require.Len(t, lines, 1+flags*writes)
	changes := slices.Index(lines[0], "changes")
	for i, line := range lines[1+flags:] {
		require.Equal(t, []string{fmt.Sprint(flags + i + 1), fmt.Sprintf("owner team-%d → team-%d", i/flags, i/flags+1)},
			[]string{line[0], line[changes]})
	}

	ledger.isMissing = func(seq uint64) bool { return seq <= 100 }
	parts, failure = exportParts(t, web.URL)
	require.Zero(t, failure.Status, failure.Body)
	require.Contains(t, parts[0].Warning, "with event 101, so the file lacks earlier events")

	ledger.isMissing = func(seq uint64) bool { return seq == 200 }
	_, failure = exportParts(t, web.URL)
	require.Contains(t, failure.Body, "audit event 200 is missing on this server")
}

func TestAuditExport_NeedsAQuorum(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	n.NoLeader = true
	web, _ := apitest.StartServer(t, n)
	_, failure := exportParts(t, web.URL)
	require.Equal(t, http.StatusServiceUnavailable, failure.Status, "the server may lack the newest events")
	require.Contains(t, apitest.Post(t, web.URL+"/hoist.v1.AuditService/List", `{"evidence":true}`).Body, "flag/checkout")
}
