package export

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

var (
	devScope = model.Scope{Tenant: "default", Environment: "dev"}
	noon     = time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
)

// uploadFunc is a Destination.
type uploadFunc func(ctx context.Context, name string, content []byte) error

func (uploadFunc) String() string { return "test" }

func (f uploadFunc) Upload(ctx context.Context, name string, content []byte) error {
	return f(ctx, name, content)
}

func testConfig(t *testing.T, to Destination) Config {
	return Config{Destination: to, Every: time.Minute, BufferDir: t.TempDir(), BufferBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)}
}

func startExporter(t *testing.T, cfg Config) *Exporter {
	cfg.Registry = prometheus.NewRegistry()
	e, err := Start(cfg)
	require.NoError(t, err)
	return e
}

func metricSum(t *testing.T, e *Exporter, name string) (sum float64) {
	families, err := e.cfg.Registry.(*prometheus.Registry).Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func purchaseEvent(id string) *collector.Events {
	return &collector.Events{
		Outcomes: []collector.Outcome{{Event: "purchase", ID: id, Value: 2.5, At: noon, Units: map[string]string{"targetingKey": "ann"}}},
	}
}

// readPartitions returns the content of each partition.
func readPartitions(t *testing.T, dir string) map[string]string {
	paths, err := filepath.Glob(filepath.Join(dir, "*", "*", "*", "*"))
	require.NoError(t, err)
	partitions := map[string]string{}
	for _, path := range paths {
		require.True(t, strings.HasSuffix(path, ".jsonl.gz"), path)
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		r, err := gzip.NewReader(bytes.NewReader(data))
		require.NoError(t, err)
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		partition, err := filepath.Rel(dir, filepath.Dir(path))
		require.NoError(t, err)
		partitions[filepath.ToSlash(partition)] += string(text)
	}
	return partitions
}

func exportedIDs(t *testing.T, dir string) (ids []string) {
	for line := range strings.Lines(readPartitions(t, dir)["outcomes/date=2026-05-04/hour=12"]) {
		var row struct{ ID string }
		require.NoError(t, json.Unmarshal([]byte(line), &row))
		ids = append(ids, row.ID)
	}
	return ids
}

func TestExporter_PartitionsByUTCHourOfReceipt(t *testing.T) {
	dir := t.TempDir()
	e := startExporter(t, testConfig(t, Folder(dir)))
	exposure := collector.Exposure{
		Flag: "button", Variant: "blue", Label: "experiment/colour", At: noon, Units: map[string]string{"account": "a\n\"<ü>"},
	}
	require.True(t, e.Append(devScope, noon, &collector.Events{Exposures: []collector.Exposure{exposure}}))
	require.True(t, e.Append(devScope, noon.Add(time.Hour-time.Millisecond), purchaseEvent("1")))
	require.True(t, e.Append(devScope, noon.Add(12*time.Hour).In(time.FixedZone("", 19800)), purchaseEvent("2")))
	require.NoError(t, e.Close())
	const row = `{"time":"2026-05-04T12:00:00.000Z","received_at":"%s","tenant":"default","environment":"dev",%s}` + "\n"
	require.Equal(t, map[string]string{
		"exposures/date=2026-05-04/hour=12": fmt.Sprintf(row, "2026-05-04T12:00:00.000Z",
			`"experiment":"colour","flag":"button","variant":"blue","units":{"account":"a\n\"<ü>"}`),
		"outcomes/date=2026-05-04/hour=12": fmt.Sprintf(row, "2026-05-04T12:59:59.999Z",
			`"event":"purchase","id":"1","value":2.5,"units":{"targetingKey":"ann"}`),
		"outcomes/date=2026-05-05/hour=00": fmt.Sprintf(row, "2026-05-05T00:00:00.000Z",
			`"event":"purchase","id":"2","value":2.5,"units":{"targetingKey":"ann"}`),
	}, readPartitions(t, dir))
	require.Equal(t, 3.0, metricSum(t, e, "hoist_export_events_total"))
	require.Zero(t, metricSum(t, e, "hoist_export_buffer_bytes"))
}

func TestExporter_RetryAfterLostResponseReplacesObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, attempts := t.TempDir(), 0
		e := startExporter(t, testConfig(t, uploadFunc(func(ctx context.Context, name string, content []byte) error {
			err := Folder(dir).Upload(ctx, name, content)
			if attempts++; attempts == 1 {
				return errors.New("connection reset")
			}
			return err
		})))
		e.Append(devScope, noon, purchaseEvent("1"))
		time.Sleep(90 * time.Second)
		require.Contains(t, e.Problem(), "uploads fail")
		e.Append(devScope, noon, purchaseEvent("2"))
		time.Sleep(time.Minute)
		require.Empty(t, e.Problem())
		require.ElementsMatch(t, []string{"1", "2"}, exportedIDs(t, dir))
		require.Equal(t, 1.0, metricSum(t, e, "hoist_export_failures_total"))
		require.NoError(t, e.Close())
	})
}

func TestExporter_HangingDestinationDropsOnlyWhatExceedsBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, uploadFunc(func(ctx context.Context, _ string, _ []byte) error {
			<-ctx.Done()
			return ctx.Err()
		}))
		cfg.BufferBytes = 2000
		e := startExporter(t, cfg)
		e.Append(devScope, noon, purchaseEvent("first"))
		time.Sleep(90 * time.Second) // the upload is in progress
		began, buffered := time.Now(), []string{"first"}
		for i := range 50 {
			if e.Append(devScope, noon, purchaseEvent(fmt.Sprint(i))) {
				buffered = append(buffered, fmt.Sprint(i))
			}
		}
		require.Zero(t, time.Since(began))
		require.Len(t, buffered, 10)
		require.Equal(t, 41.0, metricSum(t, e, "hoist_export_dropped_events_total"))
		require.Contains(t, e.Problem(), "41 events were dropped")
		require.NoError(t, e.Close())
		require.Equal(t, closeTimeout, time.Since(began))

		// A restart finds the buffer full, and skips a line that a crash has torn.
		files, err := filepath.Glob(filepath.Join(cfg.BufferDir, "*"))
		require.NoError(t, err)
		content, err := os.ReadFile(files[0])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(files[0], append(content, "\x00\x00\n{\"time\":"...), 0o600))
		dir := t.TempDir()
		cfg.Destination = Folder(dir)
		e = startExporter(t, cfg)
		require.False(t, e.Append(devScope, noon, purchaseEvent("too much")))
		time.Sleep(90 * time.Second)
		require.True(t, e.Append(devScope, noon, purchaseEvent("last")))
		require.NoError(t, e.Close())
		require.ElementsMatch(t, append(buffered, "last"), exportedIDs(t, dir))
		require.Equal(t, 3.0, metricSum(t, e, "hoist_export_dropped_events_total"))
	})
}

func TestExporter_LeavesDiskSpaceForRaft(t *testing.T) {
	cfg := testConfig(t, Folder(t.TempDir()))
	cfg.DiskSpare = func() int64 { return 1 << 20 }
	e := startExporter(t, cfg)
	require.False(t, e.Append(devScope, noon, purchaseEvent("1")))
	require.Equal(t, 1.0, metricSum(t, e, "hoist_export_dropped_events_total"))
	require.NoError(t, e.Close())
}
