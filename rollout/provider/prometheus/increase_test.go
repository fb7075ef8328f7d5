package prometheus_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

// Each variant models one process lifecycle. A series has one sample per minute, and a dash marks a missing sample.
func TestRealPrometheus_IncreaseCountsEveryRequestOnce(t *testing.T) {
	binary, err := exec.LookPath("prometheus")
	promtool, missing := exec.LookPath("promtool")
	if err != nil || missing != nil {
		t.Skip("there is no prometheus with its promtool on this machine; .ci/run installs Debian's")
	}
	dir, began := t.TempDir(), time.Now().Add(-time.Hour).Truncate(time.Minute)
	minute := func(n int) time.Time { return began.Add(time.Duration(n) * time.Minute) }
	var samples strings.Builder
	for _, line := range []string{
		`all{v="steady",pod="a"}    100 101 103 110 110 111 120 121 130`,
		`all{v="steady",pod="b"}    500 501 502 503 504 505 506 507 508`,
		`all{v="restarts",pod="a"}  100 110 120 5   10  15  20  25  30`,
		`all{v="replaced",pod="a"}  100 110 120 125 -   -   -   -   -`,
		`all{v="replaced",pod="b"}  -   -   -   3   4   5   6   7   8`,
		`all{v="unscraped",pod="a"} 100 101 -   -   -   -   -   -   140`,
		`bad{v="steady",pod="a"}    -   -   -   -   1   1   2   2   2`,
		`seconds{v="steady"}        0.5 0.75`,
		`nothing{v="steady"}        1   NaN`,
		`negative{v="steady"}       1   -1`,
	} {
		fields := strings.Fields(line)
		for i, value := range fields[1:] {
			if value != "-" {
				fmt.Fprintf(&samples, "%s %s %d\n", fields[0], value, minute(i).Unix())
			}
		}
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "samples"), []byte(samples.String()+"# EOF\n"), 0o600))
	output, err := exec.Command(promtool, "tsdb", "create-blocks-from", "openmetrics", filepath.Join(dir, "samples"),
		filepath.Join(dir, "data")).CombinedOutput()
	require.NoError(t, err, "%s", output)
	source := prometheus.New(http.DefaultTransport)
	c := model.Counters{Address: startPrometheus(t, binary, dir, ""), Events: `sum(bad{pod=~"a{1}|\\)"}) by (v)`, Total: "sum by (v) (all)"}
	require.Eventually(t, func() bool { _, _, err := source.Increase(t.Context(), c, minute(0), minute(1)); return err == nil },
		time.Minute, 100*time.Millisecond)

	for _, step := range []int{1, 2} {
		bad, all := int64(0), map[string]int64{}
		for at := -step; at < 10; at += step { // the first scrape includes requests from before the experiment
			events, total, err := source.Increase(t.Context(), c, minute(at), minute(at+step))
			require.NoError(t, err)
			for variant, n := range total {
				all[variant] += n
				bad += events[variant]
			}
		}
		require.Equal(t, map[string]int64{"steady": 38, "restarts": 50, "replaced": 33, "unscraped": 40}, all)
		require.EqualValues(t, 2, bad, "the first error makes its series")
	}
	expectedBySeries := map[model.Counter]string{
		"seconds": "grew by 0.25", "nothing": "grew by NaN", "negative": "grew by -1", "bad{v=}": "parse error",
	}
	for series, want := range expectedBySeries {
		c.Events = "sum by (v) (" + series + ")"
		_, _, err := source.Increase(t.Context(), c, minute(0), minute(1))
		require.ErrorContains(t, err, want)
	}
}
