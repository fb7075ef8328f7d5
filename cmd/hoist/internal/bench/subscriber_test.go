package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestSubscriber_TracksPositionOfDecodedFrames_Long(t *testing.T) {
	snapshot := encodeChunk(&hoistv1.FollowResponse{
		Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: &hoistv1.SnapshotPart{Epoch: "e", Revision: 5}},
	})
	progress := encodeChunk(&hoistv1.FollowResponse{
		Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: "e", Revision: 5}},
	})
	delta := func(from, to uint64, more bool) []byte {
		return encodeChunk(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Difference{
			Difference: &hoistv1.Difference{Epoch: "e", From: from, To: to, More: more}}})
	}
	end := withEnvelope([]byte(`{"error":{"code":"resource_exhausted"}}`))
	end[0] = endOfStreamFlag
	rejection := fmt.Appendf(nil, "%x\r\n%s\r\n", len(end), end)
	for name, c := range map[string]struct {
		decode   decodeMode
		chunks   [][]byte
		revision uint64
		err      error
	}{
		"nothing decoded":  {decodeNone, [][]byte{snapshot, progress, delta(5, 6, false)}, 0, io.EOF},
		"snapshot skipped": {decodeUpdates, [][]byte{snapshot}, 0, io.EOF},
		"snapshot decoded": {decodeAll, [][]byte{snapshot}, 5, io.EOF},
		"complete delta":   {decodeUpdates, [][]byte{snapshot, progress, delta(5, 6, false)}, 6, io.EOF},
		"partial delta":    {decodeUpdates, [][]byte{progress, delta(5, 6, true)}, 5, io.EOF},
		"gap":              {decodeUpdates, [][]byte{progress, delta(6, 7, false)}, 5, errStreamGap},
		"rejected":         {decodeNone, [][]byte{rejection}, 0, errStreamRejected},
	} {
		t.Run(name, func(t *testing.T) {
			response := "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + string(bytes.Join(c.chunks, nil)) + "0\r\n\r\n"
			s := newSubscriber(target{}, c.decode)
			s.frames, s.disconnect = bufio.NewReader(strings.NewReader(response)), func() {}
			require.ErrorIs(t, s.read(func(frame) (bool, error) { return false, nil }), c.err)
			require.Equal(t, c.revision, s.position.revision)
		})
	}
}
