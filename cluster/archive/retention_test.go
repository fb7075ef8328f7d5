package archive_test

import (
	"archive/tar"
	"bytes"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const eventsPerSegment = 16_384

func TestExpire(t *testing.T) {
	const total = 2*eventsPerSegment + 10
	a, all, dir := archiveWithEvents(t, total)
	first, err := os.ReadFile(filepath.Join(dir, "00000000000000000001.rows"))
	require.NoError(t, err)
	rows, err := filepath.Glob(filepath.Join(dir, "*.rows"))
	require.NoError(t, err)
	var size int64
	for _, path := range rows {
		info, err := os.Stat(path)
		require.NoError(t, err)
		size += info.Size()
	}
	require.Equal(t, size, a.Size())
	expire := func(cutoff int64, keepFrom uint64) int {
		files, err := a.Expire(cutoff, keepFrom)
		require.NoError(t, err)
		return files
	}
	last := all[eventsPerSegment-1]
	require.Zero(t, expire(last.At, total), "one row of the file is not old enough")
	require.Zero(t, expire(math.MaxInt64, eventsPerSegment), "the state still holds one row of the file")
	require.Equal(t, 1, expire(last.At+1, total))

	want := model.AuditReport{
		Events: total - eventsPerSegment, First: eventsPerSegment + 1, Last: total, Hash: all[total-1].Hash,
		Expired: eventsPerSegment, ExpiredAt: last.At,
	}
	verify := func(t *testing.T, dir string) model.AuditReport {
		report, err := archive.Verify(dir)
		require.NoError(t, err)
		report.Complete(total+1, dir)
		return report
	}
	require.Equal(t, want, verify(t, dir))
	kept, err := a.AuditEvents(0, 1, 1)
	require.NoError(t, err)
	require.Equal(t, all[eventsPerSegment], kept[0])

	const oldest, checkpoint = "00000000000000016385.rows", "checkpoint"
	encoded := a.Checkpoint().Encoded
	header := encoded[:len(encoded)-len(archive.Frame(&model.Written{Audit: last.Audit}))]
	backdated := model.Written{Audit: last.Audit}
	backdated.At--
	rehashed := fsm.ChainAuditAfter(eventsPerSegment-1, all[eventsPerSegment-2].Hash, []model.Written{backdated})[0]
	for name, c := range map[string]struct {
		file    string
		content []byte // nil: deleted
		finding string
	}{
		"oldest retained file deleted":      {oldest, nil, "events 16385 to 32768 are missing"},
		"checkpoint deleted":                {checkpoint, nil, "events 1 to 16384 are missing"},
		"checkpoint truncated":              {checkpoint, header, "invalid checkpoint"},
		"checkpoint backdated":              {checkpoint, slices.Concat(header, archive.Frame(&backdated)), "it was altered"},
		"checkpoint backdated and rehashed": {checkpoint, slices.Concat(header, archive.Frame(&rehashed)), "the hash chain is broken"},
		"expired file left by a crash":      {"00000000000000000001.rows", first, ""},
	} {
		t.Run(name, func(t *testing.T) {
			copied := t.TempDir()
			require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
			if c.content == nil {
				require.NoError(t, os.Remove(filepath.Join(copied, c.file)))
			} else {
				require.NoError(t, os.WriteFile(filepath.Join(copied, c.file), c.content, 0o600))
			}
			if report := verify(t, copied); c.finding == "" {
				require.Equal(t, want, report)
			} else {
				require.NotEmpty(t, report.Findings)
				require.Contains(t, report.Findings[0].Why, c.finding)
			}
		})
	}

	require.Equal(t, 1, expire(math.MaxInt64, math.MaxUint64), "the newest file stays")
	require.Empty(t, verify(t, dir).Findings)
	_, err = a.TruncateAfter(5) // a restore of a backup that is older than the checkpoint
	require.NoError(t, err)
	require.NoError(t, a.Append(all[:5]))
	report, err := a.Verify()
	require.NoError(t, err)
	require.Equal(t, model.AuditReport{Events: 5, First: 1, Last: 5, Hash: all[4].Hash}, report)
}

func TestExport_EndsAtHead(t *testing.T) {
	a, all, _ := archiveWithEvents(t, 100)
	var exported bytes.Buffer
	w := tar.NewWriter(&exported)
	require.NoError(t, a.Export(w, "audit", 60))
	require.NoError(t, w.Close())
	dir := t.TempDir()
	r := tar.NewReader(&exported)
	file, err := r.Next()
	require.NoError(t, err)
	require.NoError(t, archive.ImportFile(dir, filepath.Base(file.Name), r))
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
	report, err := archive.Verify(dir)
	require.NoError(t, err)
	require.Equal(t, model.AuditReport{Events: 60, First: 1, Last: 60, Hash: all[59].Hash}, report)
	require.ErrorContains(t, archive.ImportFile(dir, "../checkpoint", r), "unexpected file")
}
