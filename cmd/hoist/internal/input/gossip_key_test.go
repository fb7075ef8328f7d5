package input_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

func TestGossipKey_AcceptsByteOrderMarks(t *testing.T) {
	for _, file := range []string{"\ufeff" + strings.Repeat("ab", 32) + "\r\n", "\xff\xfe" + strings.Repeat("a\x00b\x00", 32)} {
		key, err := input.GossipKey([]byte(file))
		require.NoError(t, err)
		require.Equal(t, bytes.Repeat([]byte{0xab}, 32), key)
	}
	_, err := input.GossipKey([]byte(strings.Repeat("q", 43) + "=\n"))
	require.ErrorContains(t, err, "base64")
}
