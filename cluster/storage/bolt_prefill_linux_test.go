package storage

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPrefill_KeepsEntriesAndBoundsFile(t *testing.T) {
	dir, random := t.TempDir(), rand.New(rand.NewPCG(1, 0))
	stores, _, err := Open(dir, Bolt, hclog.NewNullLogger())
	require.NoError(t, err)
	log := stores.Log.(checksummedLog).LogStore.(*prefilledLog)
	unused := func() int64 {
		used, err := log.usedBytes()
		require.NoError(t, err)
		info, err := os.Stat(filepath.Join(dir, "raft.db"))
		require.NoError(t, err)
		return info.Size() - used
	}
	const terms = 100
	var voting sync.WaitGroup
	voting.Go(func() {
		for term := range uint64(terms) {
			assert.NoError(t, stores.Stable.SetUint64([]byte("CurrentTerm"), term+1))
		}
	})
	var written []*raft.Log
	store := func(size int) {
		entry := &raft.Log{Index: uint64(len(written) + 1), Term: 1, Data: bytes.Repeat([]byte{byte(len(written)) | 1}, size)}
		require.NoError(t, stores.Log.StoreLog(entry))
		written = append(written, entry)
	}
	for range 150 {
		store(random.IntN(20 << 10))
		require.Greater(t, unused(), int64(prefillMargin/4))
		require.Less(t, unused(), int64(3*prefillMargin))
	}
	store(2 * maxPrefill) // bbolt extends the file itself
	store(100)
	voting.Wait()
	require.NoError(t, stores.Close())

	stores, _, err = Open(dir, "", hclog.NewNullLogger())
	require.NoError(t, err)
	defer func() { require.NoError(t, stores.Close()) }()
	for _, want := range written {
		var got raft.Log
		require.NoError(t, stores.Log.GetLog(want.Index, &got))
		require.True(t, bytes.Equal(want.Data, got.Data), "entry %d", want.Index)
	}
	term, err := stores.Stable.GetUint64([]byte("CurrentTerm"))
	require.NoError(t, err)
	require.EqualValues(t, terms, term)
}
