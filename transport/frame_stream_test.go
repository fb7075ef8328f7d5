package transport_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// stalledReader is the response of a subscriber that stops reading at its first large message.
type stalledReader struct {
	*httptest.ResponseRecorder
	unread chan<- []byte
	left   <-chan struct{}
}

func (r stalledReader) Write(b []byte) (int, error) {
	if len(b) < 10_000 {
		return len(b), nil
	}
	r.unread <- b
	<-r.left
	return 0, io.ErrClosedPipe
}

func TestFollow_SlowReadersHoldNoCopyOfAFrame(t *testing.T) {
	t.Parallel()
	n := apitest.NewNode(t)
	n.PutFlagJSON(
		t,
		`{"key":"a","type":"string","variants":[{"key":"a","value":"`+strings.Repeat("a", 20_000)+`"}],"default":{"variant":"a"}}`,
	)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	for contentType, message := range map[string]string{
		"connect+proto": "", "connect+json": "{}", "connect+json; charset=utf-8": "{}",
		"grpc": "", "grpc+json": "{}", "grpc-web": "", "grpc-web+json": "{}",
	} {
		unread, left := make(chan []byte), make(chan struct{})
		var subscribers sync.WaitGroup
		for range 2 {
			r := httptest.NewRequest(http.MethodPost, "http://localhost"+followPath, strings.NewReader(withEnvelope(message)))
			r.Header.Set("Content-Type", "application/"+contentType)
			r.RemoteAddr = "127.0.0.1:1"
			subscribers.Go(func() { server.ServeHTTP(stalledReader{httptest.NewRecorder(), unread, left}, r) })
		}
		first, second := <-unread, <-unread
		close(left)
		subscribers.Wait()
		require.Same(t, &first[0], &second[0], contentType)
		require.Equal(t, message != "", first[5] == '{', contentType)
	}
}
