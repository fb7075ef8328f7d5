//go:build !linux

package gate

import (
	"net"
	"time"
)

// peek knows nothing about a connection on this system, so every connection may be that of a subscriber.
func peek(net.Conn, time.Time) []byte { return nil }

func hasLeft(net.Conn) bool { return false }
