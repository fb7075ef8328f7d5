package storage

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// BenchmarkPrefill appends to a prefilled and to a plain bolt file in turn, and reports the ratio of their times.
func BenchmarkPrefill(b *testing.B) {
	for _, batch := range []int{1, 16} {
		b.Run(fmt.Sprint(batch, " entries"), func(b *testing.B) {
			open := func(dir string) raft.LogStore {
				bolt, err := openBolt(dir)
				require.NoError(b, err)
				b.Cleanup(func() { require.NoError(b, bolt.Close()) })
				return bolt
			}
			dir := b.TempDir()
			prefilled, closeFile, err := prefill(open(dir), filepath.Join(dir, "raft.db"))
			require.NoError(b, err)
			defer func() { require.NoError(b, closeFile()) }()
			stores := []raft.LogStore{prefilled, open(b.TempDir())}
			var took [2]time.Duration
			for index := uint64(0); b.Loop(); {
				logs := make([]*raft.Log, batch)
				for i := range logs {
					index++
					logs[i] = &raft.Log{Index: index, Term: 1, Data: make([]byte, 200)}
				}
				for i, store := range stores {
					start := time.Now()
					require.NoError(b, store.StoreLogs(logs))
					took[i] += time.Since(start)
				}
			}
			b.ReportMetric(float64(took[0])/float64(took[1]), "prefilled/plain")
		})
	}
}
