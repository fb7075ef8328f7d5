package service

import (
	"bytes"
	"errors"
	"io"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/limit"
)

func TestClaimingBody_ReportsNeedOfWholeBody(t *testing.T) {
	previous := debug.SetMemoryLimit(8 << 20)
	memory := limit.NewMemory()
	debug.SetMemoryLimit(previous)
	body := &claimingBody{
		from:      bytes.NewReader(make([]byte, 6<<20)),
		claim:     memory.Claim(),
		wrapError: func(err error) error { return err },
	}
	_, err := io.Copy(io.Discard, body)
	short, ok := errors.AsType[*limit.MemoryError](err)
	require.True(t, ok, err)
	require.EqualValues(t, 24<<20, short.Needs)
}
