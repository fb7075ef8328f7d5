package service

import (
	"bufio"
	"bytes"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Extracting and restoring the flags must give the same message or error as decoding the whole body. A truncated manifest would prune
// flags.
func FuzzExtractFlags(f *testing.F) {
	m := &hoistv1.Manifest{Flags: [][]byte{[]byte("a"), {}, []byte("bc"), make([]byte, 130), []byte("d")}, Segments: [][]byte{[]byte("s")}}
	requests := []proto.Message{
		&hoistv1.ApplyRequest{Environment: "dev", Manifest: m, Prune: true}, &hoistv1.DiffRequest{Manifest: m},
	}
	for _, request := range requests {
		body, err := proto.Marshal(request)
		require.NoError(f, err)
		taken, _ := extractFlags(bufio.NewReader(bytes.NewReader(body)))
		require.Equal(f, m.GetFlags(), taken)
		for cut := range body {
			f.Add(body[:cut])
			f.Add(append(body[:cut:cut], body...))
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		flags, from := extractFlags(bufio.NewReaderSize(iotest.OneByteReader(bytes.NewReader(body)), 64))
		rest, err := io.ReadAll(from)
		require.NoError(t, err)
		var want, got hoistv1.ApplyRequest
		if proto.Unmarshal(body, &want) != nil {
			require.Error(t, proto.Unmarshal(rest, &got))
			return
		}
		require.NoError(t, proto.Unmarshal(rest, &got))
		if len(flags) > 0 {
			got.Manifest.Flags = append(flags, got.GetManifest().GetFlags()...)
		}
		require.True(t, proto.Equal(&want, &got))
	})
}
