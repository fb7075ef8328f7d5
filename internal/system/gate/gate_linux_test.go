package gate

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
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

// arrive returns a backlog with one connection, whose client has sent the request and may have left.
func arrive(t *testing.T, request string, leaves bool) *backlog {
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
	}
	for start, hasLeft := peek(conn); hasLeft != leaves || len(start) == 0 && request != ""; {
		start, hasLeft = peek(conn)
	}
	return &backlog{conns: []net.Conn{conn}}
}

func TestListener_DelaysOnlySubscribers(t *testing.T) {
	const (
		kill   = "POST /hoist.v1.FlagService/Kill HTTP/1.1\r\n"
		follow = "POST /hoist.v1.SyncService/Follow HTTP/1.1\r\n"
		report = "POST /hoist.v1.SyncService/ReportUse HTTP/1.1\r\n"
		hello  = "\x16\x03\x01"
	)
	for name, c := range map[string]struct {
		request            string
		leaves, isIdle     bool
		isDelayed, dropped bool
	}{
		"subscription":                {request: follow, isDelayed: true},
		"subscription, idle server":   {request: follow, isIdle: true},
		"report":                      {request: report, isDelayed: true},
		"handshake":                   {request: hello, isDelayed: true},
		"nothing has arrived":         {isDelayed: true},
		"kill":                        {request: kill},
		"abandoned kill":              {request: kill, leaves: true},
		"abandoned report":            {request: report, leaves: true, isDelayed: true},
		"abandoned subscription":      {request: follow, leaves: true, dropped: true},
		"abandoned handshake":         {request: hello, leaves: true, dropped: true},
		"abandoned without a request": {leaves: true, dropped: true},
	} {
		t.Run(name, func(t *testing.T) {
			lastPause.Store(nil)
			conn, err := listener{arrive(t, c.request, c.leaves), func() bool { return !c.isIdle }}.Accept()
			require.Equal(t, c.isDelayed, lastPause.Load() != nil)
			if c.dropped {
				require.ErrorIs(t, err, net.ErrClosed)
				return
			}
			require.NoError(t, err, "a server that stays busy still accepts")
			received := make([]byte, len(c.request))
			_, err = io.ReadFull(conn, received)
			require.NoError(t, err)
			require.Equal(t, c.request, string(received))
		})
	}
}
