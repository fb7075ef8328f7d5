package apitest

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/fasthttp1"
	"github.com/hoistflags/hoist/transport/internal/fastpath"
)

// StartEdge starts an edge for dev and returns its URL once it has caught up with upstream.
func StartEdge(t testing.TB, upstream string) string {
	t.Helper()
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{upstream}, Environment: "dev"})
	require.NoError(t, err)
	require.NoError(t, replica.Ready(t.Context()))
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}},
		NoAuth:   true,
	})
	require.NoError(t, err)
	web := httptest.NewServer(server)
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		web.CloseClientConnections()
		web.Close()
		require.NoError(t, replica.Close())
	})
	return web.URL
}

// StartServer starts a server in front of the node.
func StartServer(t testing.TB, n *Node, edit ...func(*transport.Config)) (*httptest.Server, *transport.Server) {
	t.Helper()
	cfg := transport.Config{Store: n.Store, Node: n, NoAuth: true}
	for _, e := range edit {
		e(&cfg)
	}
	server, err := transport.NewCore(cfg)
	require.NoError(t, err)
	web := httptest.NewUnstartedServer(server)
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetHTTP1(true)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	// as Server.Serve does
	fast := fasthttp1.Listen(web.Listener, fastpath.ListenerConfig(server, cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), false))
	web.Listener = fast
	web.Start()
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		web.CloseClientConnections()
		web.Close()
		require.NoError(t, fast.Shutdown(context.Background()))
	})
	return web, server
}

// PipeListener is a listener whose connections are in memory, for tests in virtual time.
type PipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func NewPipeListener() *PipeListener {
	return &PipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (p *PipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *PipeListener) Close() error { p.once.Do(func() { close(p.closed) }); return nil }

func (p *PipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "memory"} }

// Dial is an http.Transport.DialContext function.
func (p *PipeListener) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// StartInMemoryServer starts a server inside a synctest bubble and returns a client for it. stop shuts down both.
func StartInMemoryServer(t *testing.T, n *Node, edit ...func(*transport.Config)) (web *http.Client, server *transport.Server, stop func()) {
	t.Helper()
	cfg := transport.Config{Store: n.Store, Node: n, NoAuth: true}
	for _, e := range edit {
		e(&cfg)
	}
	server, err := transport.NewCore(cfg)
	require.NoError(t, err)
	listener := NewPipeListener()
	done := make(chan error, 1)
	go func() { done <- server.Serve(listener) }()
	carrier := &http.Transport{DialContext: listener.Dial}
	return &http.Client{Transport: carrier}, server, func() {
		carrier.CloseIdleConnections()
		require.NoError(t, server.Close())
		require.NoError(t, <-done)
	}
}

// WithAuth enables authentication.
func WithAuth(cfg *transport.Config) { cfg.NoAuth = false }
