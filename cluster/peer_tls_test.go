package cluster_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
)

// With a gossip key, the peer port, which carries forwarded writes and the log, accepts only clients that have the key.
func TestPeerPort_RejectsClientsWithoutKey(t *testing.T) {
	t.Parallel()
	key := []byte("0123456789abcdef0123456789abcdef")
	nodes, _ := startThreeNodesWithStores(t, func(c *cluster.Config) { c.GossipKey = key })
	for _, n := range nodes {
		_, err := n.Propose(t.Context(), putFlagProposal(t, "through-"+n.Status().NodeName))
		require.NoError(t, err)
	}
	address := nodes[0].Status().PeerAddr

	plain, err := net.Dial("tcp", address)
	require.NoError(t, err)
	require.NotContains(t, sendHello(t, plain), "cluster", "no word to who speaks in the clear")

	_, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	own, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	require.NoError(t, err)
	for _, certificates := range [][]tls.Certificate{nil, {{Certificate: [][]byte{own}, PrivateKey: private}}} {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, Certificates: certificates})
		require.NoError(t, err, "the client's handshake ends before the server has verified its certificate")
		require.Empty(t, sendHello(t, conn))
	}
}

// sendHello sends a hello and returns what the peer port sends until it closes the connection or one second passes.
func sendHello(t *testing.T, conn net.Conn) string {
	t.Helper()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Second)))
	hello := `{"cluster":"hoist","from":"a stranger"}`
	_, _ = io.WriteString(conn, "p\x00"+string(rune(len(hello)))+hello) // the connection may already be closed
	response, _ := io.ReadAll(conn)                                     // any error ends the response
	_ = conn.Close()                                                    // the error is irrelevant
	return string(response)
}
