package cluster

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReserveHeap_StaysBelowMemoryLimit(t *testing.T) {
	require.Equal(t, 4<<20, reserveHeap(4<<20))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(16 << 20))
	require.LessOrEqual(t, reserveHeap(1<<30), 8<<20)
}
