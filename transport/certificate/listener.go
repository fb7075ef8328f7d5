package certificate

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"
)

// Listen takes connections from inner and speaks TLS on them. The handshake happens with the first read, so Accept never waits for a
// client.
func (k *Keeper) Listen(inner net.Listener) net.Listener {
	return &listener{Listener: inner, logger: k.logger, config: &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: k.config}}
}

type listener struct {
	net.Listener
	config *tls.Config
	logger *slog.Logger
}

func (l *listener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: tls.Server(inner, l.config), logger: l.logger}, nil
}

type conn struct {
	*tls.Conn
	logger *slog.Logger
}

// inClear answers a request without TLS. It is an error as Connect writes them, so that commands show the words; a person with curl
// reads them too.
const inClear = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n" +
	`{"code":"unknown","message":"this port speaks TLS: begin the address with https://"}` + "\n"

// Read tells why there is no connection, where anybody can be told.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil || errors.Is(err, io.EOF) || c.ConnectionState().HandshakeComplete {
		return n, err
	}
	// What arrived is no TLS. Its first five bytes tell whether it is a request in plain HTTP, which is the usual mistake and
	// deserves an answer.
	var other tls.RecordHeaderError
	if errors.As(err, &other) && other.Conn != nil && slices.Contains([]string{"GET /", "HEAD ", "POST ", "PUT /", "PATCH", "DELET", "OPTIO", "PRI *"}, string(other.RecordHeader[:])) {
		answerInClear(other.Conn)
	}
	c.logger.Debug("the TLS handshake failed", "client", c.RemoteAddr().String(), "error", err)
	return n, err
}

// answerInClear reads what the client still sends: to close a connection with something unread in it can take the answer away
// from the client again. The client may be gone, which ends it too.
func answerInClear(c net.Conn) {
	_, _ = io.WriteString(c, inClear)
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
	_, _ = io.CopyN(io.Discard, c, 64<<10)
}
