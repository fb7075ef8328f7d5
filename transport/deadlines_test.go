package transport_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// slowReader is a slow reader that returns at most part bytes per read, after a pause.
type slowReader struct {
	io.Reader
	chunkSize int
	pause     time.Duration
}

func (r slowReader) Read(b []byte) (int, error) {
	time.Sleep(r.pause)
	n, err := io.ReadFull(r.Reader, b[:min(len(b), r.chunkSize)])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

// Requests and responses can take minutes as long as they make progress. A client that sends almost nothing is disconnected.
func TestDeadlines_AllowSlowTransfers(t *testing.T) {
	segment := func(members int) string {
		var list strings.Builder
		for i := range members {
			fmt.Fprintf(&list, `"customer-%012d",`, i)
		}
		return `{"key":"staff","include":[` + list.String() + `"last"]}`
	}
	const url = "http://node/api/v1/config/segments/staff"
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		put := func(l slowReader) (*http.Response, error) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, l)
			require.NoError(t, err)
			return web.Do(r)
		}
		began := time.Now()
		got, err := put(slowReader{strings.NewReader(segment(30_000)), 50_000, 20 * time.Second})
		require.NoError(t, err)
		require.Equal(t, http.StatusCreated, got.StatusCode)
		require.Greater(t, time.Since(began), 4*time.Minute)
		var body bytes.Buffer
		_, err = io.CopyBuffer(struct{ io.Writer }{&body}, slowReader{got.Body, 50_000, 20 * time.Second}, make([]byte, 50_000))
		require.NoError(t, err)
		require.NoError(t, got.Body.Close())
		require.Contains(t, body.String(), `"last"`)
		require.Greater(t, time.Since(began), 8*time.Minute)

		began = time.Now()
		if got, err = put(slowReader{strings.NewReader(segment(100)), 10, 10 * time.Second}); err == nil {
			require.Equal(t, http.StatusBadRequest, got.StatusCode)
			require.NoError(t, got.Body.Close())
		}
		require.Less(t, time.Since(began), 2*time.Minute)
		time.Sleep(10 * time.Second) // the client is still waiting for its body, and must exit before the bubble ends
	})
}
