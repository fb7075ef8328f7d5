package gate

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	killRequest   = "POST /hoist.v1.FlagService/Kill HTTP/1.1\r\n"
	subscription  = "POST /hoist.v1.SyncService/Follow HTTP/1.1\r\n"
	reportRequest = "POST /hoist.v1.SyncService/ReportUse HTTP/1.1\r\n"
)

// backlog is a listener whose connections have all arrived, with all their bytes.
type backlog struct {
	net.Listener
	conns []net.Conn
}

func (b *backlog) Accept() (net.Conn, error) {
	if len(b.conns) == 0 {
		return nil, net.ErrClosed
	}
	conn := b.conns[0]
	b.conns = b.conns[1:]
	return conn, nil
}

// arrive returns the server's side of a connection whose client has sent the request and may have left.
func arrive(t *testing.T, request string, leaves bool) net.Conn {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer socket.Close()
	client, err := net.Dial("tcp", socket.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	conn, err := socket.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	_, err = io.WriteString(client, request)
	require.NoError(t, err)
	if leaves {
		require.NoError(t, client.Close())
		require.Eventually(t, func() bool { return hasLeft(conn) }, time.Minute, time.Millisecond)
	}
	return conn
}

// handshake returns the first message of a TLS client that offers some protocols.
func handshake(t *testing.T, protocols ...string) string {
	client, server := net.Pipe()
	defer server.Close()
	go tls.Client(client, &tls.Config{ServerName: "hoist.example", NextProtos: protocols}).Handshake()
	message := make([]byte, 1<<14)
	n, err := server.Read(message)
	require.NoError(t, err)
	return string(message[:n])
}

// subscriberHandshake has no random bytes, which could look like a protocol.
const subscriberHandshake = "\x16\x03\x01\x08http/1.1"

func TestListener_DelaysOnlySubscribersAndHandshakes(t *testing.T) {
	for name, c := range map[string]struct {
		request            string
		leaves, isIdle     bool
		isDelayed, dropped bool
	}{
		"subscription":              {request: subscription, isDelayed: true},
		"subscription, idle server": {request: subscription, isIdle: true},
		"report":                    {request: reportRequest, isDelayed: true},
		"handshake":                 {request: subscriberHandshake, isDelayed: true},
		"handshake of a browser":    {request: handshake(t, "h2", "http/1.1"), isDelayed: true},
		"nothing has arrived":       {isDelayed: true},
		"kill":                      {request: killRequest},
		"abandoned kill":            {request: killRequest, leaves: true},
		"abandoned report":          {request: reportRequest, leaves: true, isDelayed: true},
		"abandoned subscription":    {request: subscription, leaves: true, dropped: true},
		"abandoned handshake":       {request: subscriberHandshake, leaves: true, dropped: true},
	} {
		t.Run(name, func(t *testing.T) {
			lastPause.Store(nil)
			l := &listener{isBusy: func() bool { return !c.isIdle }, results: make(chan result, 1)}
			l.admit(arrive(t, c.request, c.leaves))
			require.Equal(t, c.isDelayed, lastPause.Load() != nil)
			if c.dropped {
				require.Empty(t, l.results)
				return
			}
			conn, err := l.Accept()
			require.NoError(t, err, "a server that stays busy still accepts")
			received := make([]byte, len(c.request))
			_, err = io.ReadFull(conn, received)
			require.NoError(t, err)
			require.Equal(t, c.request, string(received))
		})
	}
}

func TestListener_KillOvertakesSubscribers(t *testing.T) {
	for name, request := range map[string]string{
		"without TLS": killRequest,
		"CLI":         handshake(t, "http/1.1", Protocol),
		"browser":     handshake(t, "h2", "http/1.1"),
	} {
		t.Run(name, func(t *testing.T) {
			first, second, kill := arrive(t, subscription, false), arrive(t, subscriberHandshake, false), arrive(t, request, false)
			l := newListener(&backlog{conns: []net.Conn{first, second, kill}}, func() bool { return true })
			defer l.stop()
			accept := func() net.Conn {
				conn, err := l.Accept()
				require.NoError(t, err)
				return conn
			}
			l.subscribers.Lock() // an earlier subscriber is pausing
			go l.acceptAll()
			require.Same(t, kill, accept())
			l.subscribers.Unlock()
			require.ElementsMatch(t, []net.Conn{first, second}, []net.Conn{accept(), accept()})
		})
	}
}

func TestListener_CloseEndsWaitingConnections(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l, conn := newListener(socket, func() bool { return true }), arrive(t, subscription, false)
	require.NoError(t, l.Close())

	l.admit(conn)
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, net.ErrClosed)
	_, err = l.Accept()
	require.ErrorIs(t, err, net.ErrClosed)
}
