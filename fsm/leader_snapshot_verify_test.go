package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func unlimitedMemory(int64) error { return nil }

func verifySnapshot(r io.Reader, loadedUpTo uint64, reserve func(bytes int64) error) error {
	_, err := fsm.SummarizeSnapshot(r, loadedUpTo, reserve)
	return err
}

// loadAndVerify loads a snapshot into a store. It panics if SummarizeSnapshot has another result.
func loadAndVerify(store *fsm.Store, saved []byte) error {
	loadErr, verifyErr := store.Load(bytes.NewReader(saved)), verifySnapshot(bytes.NewReader(saved), 0, unlimitedMemory)
	if (loadErr == nil) != (verifyErr == nil) {
		panic(fmt.Sprintf("Load returns %v, but SummarizeSnapshot returns %v", loadErr, verifyErr))
	}
	return loadErr
}

func TestSummarizeSnapshot_AcceptsSampleWithoutCompiling(t *testing.T) {
	n := buildSampleLog(t)
	require.NoError(t, verifySnapshot(bytes.NewReader(n.saveSnapshot()), n.store.State().Index(), unlimitedMemory))
}

func TestSummarizeSnapshot_DetectsWrongHash(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	hash := n.store.State().FullHash()
	saved, err := io.ReadAll(withChecksum(bytes.Replace(n.saveSnapshot(), []byte(hash), []byte(strings.Repeat("0", len(hash))), 1)))
	require.NoError(t, err)
	store := fsm.NewStore()
	require.ErrorContains(t, loadAndVerify(store, saved), "the records hash to "+hash)
	require.NoError(t, store.LoadIgnoringHash(bytes.NewReader(saved)))
	require.Equal(t, hash, store.State().FullHash())
}

// heapSampler records the live heap when its reader reaches the last bytes.
type heapSampler struct {
	*bytes.Reader
	live int64
}

func (s *heapSampler) Read(p []byte) (int, error) {
	if s.Len() > 0 && s.Len() <= len(p) {
		s.live = liveHeapBytes()
	}
	return s.Reader.Read(p)
}

func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestSummarizeSnapshot_KeepsLittleMemory(t *testing.T) {
	n := newNode(t)
	for i := range 200 {
		segment := &evaluator.Segment{Key: fmt.Sprint("s", i)}
		for member := range 100 {
			segment.Include = append(segment.Include, fmt.Sprintf("%0500d", member))
		}
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
	}
	saved := n.saveSnapshot()
	input, before, reserved := &heapSampler{Reader: bytes.NewReader(saved)}, liveHeapBytes(), int64(0)
	require.NoError(t, verifySnapshot(input, 0, func(bytes int64) error {
		reserved = bytes
		return nil
	}))
	require.NotZero(t, input.live)
	require.Less(t, input.live-before, int64(len(saved)/10))
	require.Less(t, reserved, int64(len(saved)/10))
	require.Greater(t, reserved, int64(len(saved)/200), "the reservation covers the largest record")
	runtime.KeepAlive(n)

	short := errors.New("no memory")
	require.Same(t, short, verifySnapshot(bytes.NewReader(saved), 0, func(int64) error { return short }))
}

func TestSummarizeSnapshot_CompilesOnlyDefinitionsThatWereNotLoaded(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	saved := bytes.ReplaceAll(n.saveSnapshot(), []byte(`{"variant":"off"}`), []byte(`{"variant":"bad"}`))
	require.ErrorContains(t, verifySnapshot(withChecksum(saved), n.index()-1, unlimitedMemory), `flag "f"`)
	require.ErrorContains(t, verifySnapshot(withChecksum(saved), n.index(), unlimitedMemory), "the records hash to")
}

func TestSummarizeSnapshot_AcceptsUncommittedWrites(t *testing.T) {
	for name, write := range map[string]fsm.Command{
		"parts":     batchOf601FlagsAndBetaSegment(t),
		"fragments": fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: longKeysInRange(0, 2000)}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			proposals := n.proposalsOf(write)
			require.Greater(t, len(proposals), 2)
			for _, p := range proposals[:len(proposals)-1] {
				require.NoError(t, n.apply(p).Err)
				require.NoError(t, verifySnapshot(bytes.NewReader(n.saveSnapshot()), 0, unlimitedMemory))
			}
		})
	}
}

func TestSummarizeSnapshot_ReservesMemoryForTokens(t *testing.T) {
	n := newNode(t)
	empty := len(n.saveSnapshot())
	for i := range 50 {
		n.createToken(fmt.Sprint("t", i, "x"), model.Grant{Role: model.RoleViewer})
	}
	saved, reserved := n.saveSnapshot(), int64(0)
	require.NoError(t, verifySnapshot(bytes.NewReader(saved), 0, func(bytes int64) error {
		reserved = bytes
		return nil
	}))
	require.Greater(t, reserved, int64(len(saved)-empty)/2)
}
