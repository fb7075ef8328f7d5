package proxy

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify/webhook"
)

const (
	quarterSplitLine = "7|one|cookie:uid|6869|v1|0,v1,3221225472,v2|X-Canary,always,v2"
	quarterSplitJSON = `{"route": "shop", "epoch": "one", "revision": 7, "targets": ["v1", "v2"], "weights": {"v1": 75000, "v2": 25000},
		"user": "cookie:uid", "salt": "hi", "anonymous": "v1", "ranges": [{"from": 0, "target": "v1"}, {"from": 3221225472, "target": "v2"}],
		"matches": [{"on": "X-Canary", "value": "always", "target": "v2"}]}`
)

func TestParseLine_RejectsDamagedLine(t *testing.T) {
	require.Equal(t, quarterSplitLine, mustParseShopSplit(t, quarterSplitLine).Line())
	inputs := []string{
		"", quarterSplitLine + ",x", quarterSplitLine + "|x", "7|one|u||v1|5,v1",
		"7|one|u||v1|0,v1,0,v2", "7|one|u||v1|0,", "7|one|u|z|v1|0,v1",
	}
	for _, text := range inputs {
		_, err := ParseLine("shop", text)
		require.Error(t, err, text)
	}
}

func TestFolder_StoresAndCorrectsSplit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shop.json")
	r := newTestReconciler(Folder(filepath.Dir(path)))
	for _, corrected := range []bool{false, true} {
		require.Equal(t, corrected, strings.Contains(r.reconcileSplit(t, mustParseShopSplit(t, quarterSplitLine)).Note, "corrected"))
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.JSONEq(t, quarterSplitJSON, string(text))
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), "25000", "1", 1)), 0o600))
	}
}

func TestWebhook_SendsSignedSplitUntilAccepted(t *testing.T) {
	const secret = "sixteen bytes or more"
	t.Setenv("SPLIT_SECRET", secret)
	var calls atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		assert.NoError(t, webhook.Verify([][]byte{[]byte(secret)}, r.Header, body, time.Now()))
		assert.JSONEq(t, quarterSplitJSON, string(body))
		assert.Regexp(t, "^one-7-shop-[0-9a-f]{8}$", r.Header.Get(webhook.HeaderID), "two splits of one revision have two ids")
		if calls.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer receiver.Close()
	settings := Settings{Folder: t.TempDir(), URL: receiver.URL, SecretEnv: "SPLIT_SECRET"}
	start := func() *reconciler {
		output, err := openWebhook(settings)
		require.NoError(t, err)
		return newTestReconciler(output)
	}
	r := start()
	require.Equal(t, "the webhook failed: the receiver returned 503", r.reconcileSplit(t, mustParseShopSplit(t, quarterSplitLine)).Problem)
	for range 2 {
		require.Equal(t, "v1 75%, v2 25%", sharesText(r.reconcileSplit(t, mustParseShopSplit(t, quarterSplitLine)).Shares))
		require.EqualValues(t, 2, calls.Load())
	}
	r = start()
	require.Contains(t, r.reconcileSplit(t, mustParseShopSplit(t, "6|one|cookie:uid||v1|0,v1")).Problem, "revision 7 already")
	require.Empty(t, r.reconcileSplit(t, mustParseShopSplit(t, quarterSplitLine)).Problem)
	require.EqualValues(t, 3, calls.Load(), "once more after a restart, since the receiver may be another one")
}

func TestWindow_CoversOneMinuteAcrossProxyRestart(t *testing.T) {
	w := &window{targets: []string{"v2"}}
	for _, step := range []struct {
		second      int64
		total, want Count
	}{
		{0, Count{Requests: 1000, Errors: 500}, Count{}},
		{30, Count{Requests: 1100, Errors: 510}, Count{Requests: 100, Errors: 10}},
		{60, Count{Requests: 40, Errors: 1}, Count{Requests: 140, Errors: 11}},
		{90, Count{Requests: 50, Errors: 1}, Count{Requests: 50, Errors: 1}},
	} {
		got := w.add(time.Unix(step.second, 0), map[string]Count{"v2": step.total})
		require.Equal(t, []model.RouteCount{{Target: "v2", Requests: step.want.Requests, Errors: step.want.Errors}}, got, step.second)
	}
}

func TestMapKeys_MatchQuotedCookieValue(t *testing.T) {
	require.Equal(t, []string{`'=beta'`, `'="beta"'`}, mapKeys("cookie:group", "beta"))
	require.Equal(t, []string{`'=beta'`}, mapKeys("X-Group", "beta"))
}
