//go:build !linux

package gate

import "net"

// peek knows nothing about a connection on this system, so every connection may be that of a subscriber.
func peek(net.Conn) (start []byte, hasLeft bool) { return nil, false }
