package gate

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peek returns the first bytes that have arrived, without consuming them, and whether the client has closed the connection. It does not
// block. After an error, the connection appears to be open and empty, and its first read reports the error.
func peek(conn net.Conn) (start []byte, hasLeft bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return nil, false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, false
	}
	_ = raw.Control(func(fd uintptr) {
		// The end is checked first, so that all bytes of a client that has left are there.
		ended, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		buffer := make([]byte, len(followRequest))
		if n, _, err := unix.Recvfrom(int(fd), buffer, unix.MSG_PEEK|unix.MSG_DONTWAIT); err == nil {
			start, hasLeft = buffer[:n], ended > 0
		}
	})
	return start, hasLeft
}
