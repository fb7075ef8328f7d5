package gate

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// peekSize covers the first message of a TLS handshake, which has about 1,800 bytes with post-quantum keys.
const peekSize = 2048

// peek returns the first bytes of a connection without consuming them. It waits for them until a deadline. After an error, the connection
// appears to be empty, and its first read reports the error.
func peek(conn net.Conn, deadline time.Time) (start []byte) {
	raw := rawConn(conn)
	if raw == nil || conn.SetReadDeadline(deadline) != nil {
		return nil
	}
	_ = raw.Read(func(fd uintptr) (isDone bool) {
		buffer := make([]byte, peekSize)
		n, _, err := unix.Recvfrom(int(fd), buffer, unix.MSG_PEEK|unix.MSG_DONTWAIT)
		start = buffer[:max(n, 0)]
		return !errors.Is(err, unix.EAGAIN)
	})
	_ = conn.SetReadDeadline(time.Time{}) // it fails only for a closed connection
	return start
}

// hasLeft reports whether the client has closed the connection. It does not block.
func hasLeft(conn net.Conn) bool {
	ended := 0
	if raw := rawConn(conn); raw != nil {
		_ = raw.Control(func(fd uintptr) { ended, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) })
	}
	return ended > 0
}

// rawConn returns the socket of a connection, or nil if it has none.
func rawConn(conn net.Conn) (raw syscall.RawConn) {
	if socket, ok := conn.(syscall.Conn); ok {
		raw, _ = socket.SyscallConn()
	}
	return raw
}
