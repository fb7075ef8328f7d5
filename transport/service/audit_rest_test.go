package service_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// memoryLedger is an in-memory service.Ledger. Tests choose which audit events it has.
type memoryLedger struct{ events []model.Written }

func (l *memoryLedger) Head() (uint64, string) {
	if len(l.events) == 0 {
		return 0, ""
	}
	last := l.events[len(l.events)-1]
	return last.Seq, last.Hash
}

func (l *memoryLedger) Find(want model.AuditFilter, before uint64, limit int) (out []model.Written, err error) {
	for i := len(l.events) - 1; i >= 0 && len(out) < limit; i-- {
		if (before == 0 || l.events[i].Seq < before) && want.Matches(&l.events[i].Audit) {
			out = append(out, l.events[i])
		}
	}
	return out, nil
}

// Select makes no progress, so that the caller continues with AuditEvents.
func (*memoryLedger) Select(_ []model.AuditFilter, after uint64, _ int) ([]model.Written, uint64, error) {
	return nil, after, nil
}

func (l *memoryLedger) AuditEvents(after uint64, limit, _ int) ([]model.Written, error) {
	return l.events[min(int(after), len(l.events)):min(int(after)+limit, len(l.events))], nil
}

func (l *memoryLedger) Verify() (model.AuditReport, error) {
	seq, hash := l.Head()
	return model.AuditReport{Events: seq, First: 1, Last: seq, Hash: hash}, nil
}

// copyEventsFrom copies all of the node's current audit events into the ledger.
func (l *memoryLedger) copyEventsFrom(n *apitest.Node) {
	seq, _ := l.Head()
	l.events = append(l.events, n.Store.State().Written(seq, 1<<20)...)
}

func withLedger(k *memoryLedger) func(*transport.Config) {
	return func(c *transport.Config) { c.Ledger = k }
}

func parseAuditSequences(t *testing.T, body string) (out []uint64, next string) {
	t.Helper()
	var list struct {
		Items      []struct{ Seq uint64 }
		NextCursor string
	}
	require.NoError(t, json.Unmarshal([]byte(body), &list), body)
	for _, item := range list.Items {
		out = append(out, item.Seq)
	}
	return out, list.NextCursor
}

// Checks every documented filter on events in the state and in the ledger.
func TestAuditREST_Filters(t *testing.T) {
	for _, inLedger := range []int{0, 3, 100} {
		t.Run(fmt.Sprint(inLedger), func(t *testing.T) {
			n, k := apitest.NewNode(t), &memoryLedger{}
			web, _ := apitest.StartServer(t, n, withLedger(k))
			began := time.Now().Add(-time.Minute).UTC().Format(time.RFC3339)
			write := func(user, correlation, method, path, body string) {
				t.Helper()
				got := apitest.Do(t, method, web.URL+"/api/v1/config/"+path, body, "X-User-ID", user, "X-Correlation-ID", correlation)
				require.Less(t, got.Status, 300, got.Body)
				if head, _ := n.Store.State().AuditHead(); int(head) <= inLedger {
					k.copyEventsFrom(n)
				}
			}
			write("ada", "release-1", "POST", "feature-flags", apitest.CheckoutFlagJSON)                         // 1
			write("ada", "release-1", "POST", "configs", `{"key":"query.timeout","value":"180s"}`)               // 2
			write("bob", "release-2", "PUT", "configs/query.timeout", `{"value":"60s"}`)                         // 3
			write("bob", "", "POST", "feature-flags/checkout/toggle", "")                                        // 4
			write("ada", "", "POST", "feature-flags/checkout/kill?environment=dev", `{"reason":"it is broken"}`) // 5
			write("cy", "", "POST", "configs?environment=staging", `{"key":"querytimeout","value":1}`)           // 6
			for query, want := range map[string][]uint64{
				"":                               {6, 5, 4, 3, 2, 1},
				"?environment=dev":               {5, 4, 3, 2, 1},
				"?flag=checkout":                 {5, 4, 1},
				"/flags/checkout":                {5, 4, 1},
				"/config/query.timeout":          {3, 2},
				"/user/bob":                      {4, 3},
				"?user=bob&verb=flag.put":        {3},
				"/search?key=query.*":            {3, 2},
				"?correlationId=release-1":       {2, 1},
				"/range?start=" + began:          {6, 5, 4, 3, 2, 1},
				"/range?end=" + began:            nil,
				"?verb=flag.kill":                {5},
				"?page=1&size=2":                 {4, 3},
				"?cursor=3":                      {2, 1},
				"/user/" + url.PathEscape("a b"): nil,
			} {
				got := apitest.Do(t, "GET", web.URL+"/api/v1/config/audit"+query, "")
				require.Equal(t, http.StatusOK, got.Status, got.Body)
				found, _ := parseAuditSequences(t, got.Body)
				require.Equal(t, want, found, "%s", query)
			}
			found, next := parseAuditSequences(t, apitest.Do(t, "GET", web.URL+"/api/v1/config/audit?limit=4", "").Body)
			require.Equal(t, []uint64{6, 5, 4, 3}, found)
			found, next = parseAuditSequences(t, apitest.Do(t, "GET", web.URL+"/api/v1/config/audit?limit=4&cursor="+next, "").Body)
			require.Equal(t, []uint64{2, 1}, found)
			require.Empty(t, next)

			other := apitest.Do(t, "GET", web.URL+"/api/v1/config/audit", "", "X-Tenant-ID", "acme")
			found, _ = parseAuditSequences(t, other.Body)
			require.Empty(t, found, "rows of other tenants are not seen")
			row := apitest.JSONField(t, apitest.Do(t, "GET", web.URL+"/api/v1/config/audit?verb=flag.kill", "").Body,
				"items").([]any)[0].(map[string]any)
			require.Equal(t, "it is broken", row["reason"])
			require.Equal(t, map[string]any{"type": "user", "id": "ada"}, row["actor"])
			require.Equal(t, true, apitest.JSONField(t, apitest.Do(t, "GET", web.URL+"/api/v1/config/audit/verify", "").Body, "sound"))
		})
	}
}

func TestAuditREST_NamesInvalidParameter(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	parameterByQuery := map[string]string{
		"?page=x": "page", "?size=0": "size", "?limit=1001": "limit", "?cursor=x": "cursor", "?start=yesterday": "start",
		"/range?start=2026-01-02T00:00:00Z&end=2026-01-01T00:00:00Z": "end", "?page=1000&size=1000": "page",
		"/versions/none/diff?from=x&to=1": "from",
	}
	for query, name := range parameterByQuery {
		got := apitest.Do(t, "GET", web.URL+"/api/v1/config/audit"+query, "")
		require.Equal(t, http.StatusBadRequest, got.Status, got.Body)
		require.Contains(t, apitest.JSONField(t, got.Body, "detail"), name)
	}
}

// Versions that the state has dropped can still be listed, compared and restored.
func TestVersions_ReadsOlderVersionsFromLedger(t *testing.T) {
	n, k := apitest.NewNode(t), &memoryLedger{}
	web, _ := apitest.StartServer(t, n, withLedger(k))
	configs := web.URL + "/api/v1/config/configs"
	require.Equal(t, http.StatusCreated, apitest.Post(t, configs, `{"key":"c","value":0}`).Status)
	for i := 1; i < 50; i++ {
		require.Equal(t, http.StatusOK, apitest.Do(t, "PUT", configs+"/c", fmt.Sprintf(`{"value":%d}`, i)).Status)
		k.copyEventsFrom(n)
	}
	env, _ := n.Store.State().Environment("default", "dev")
	require.Len(t, env.History(model.ObjectFlag, "c"), 20, "the state keeps the last ones")

	versions := func(query string) (out []float64, next string) {
		t.Helper()
		var list struct {
			Items []struct {
				Version float64
				Value   struct{ Value float64 }
			}
			NextCursor string
		}
		got := apitest.Do(t, "GET", configs+"/c/versions"+query, "")
		require.NoError(t, json.Unmarshal([]byte(got.Body), &list), got.Body)
		for _, v := range list.Items {
			out = append(out, v.Value.Value)
		}
		return out, list.NextCursor
	}
	found, next := versions("?limit=30")
	require.Len(t, found, 30)
	require.Equal(t, 49.0, found[0])
	require.Equal(t, 20.0, found[29])
	found, next = versions("?limit=30&cursor=" + next)
	require.Equal(t, 19.0, found[0])
	require.Len(t, found, 20)
	require.Empty(t, next)

	first := fmt.Sprint(k.events[0].Index)
	diff := apitest.Do(t, "GET", web.URL+"/api/v1/config/audit/versions/c/diff?from="+first+"&to="+fmt.Sprint(k.events[40].Index), "")
	require.Equal(t, 0.0, apitest.JSONField(t, diff.Body, "fromValue", "value"), diff.Body)
	require.Equal(t, 40.0, apitest.JSONField(t, diff.Body, "toValue", "value"))
	require.Equal(t, []any{"flag c: value 0 → 40"}, apitest.JSONField(t, diff.Body, "changes"))

	back := apitest.Post(t, configs+"/c/rollback", `{"version":`+first+`}`)
	require.Equal(t, http.StatusOK, back.Status, back.Body)
	require.Equal(t, 0.0, apitest.JSONField(t, back.Body, "value"))
	newest := env.History(model.ObjectFlag, "c")
	env, _ = n.Store.State().Environment("default", "dev")
	require.Greater(t, env.History(model.ObjectFlag, "c")[0].Revision, newest[0].Revision, "a new version")
	record, _ := env.Flag("c")
	require.Equal(t, evaluator.Number(0), *record.Flag().Value)
	require.Equal(t, http.StatusNotFound, apitest.Post(t, configs+"/c/rollback", `{"version":99999}`).Status)
	require.Equal(t, http.StatusUnprocessableEntity, apitest.Post(t, configs+"/c/rollback", `{}`).Status)
}
