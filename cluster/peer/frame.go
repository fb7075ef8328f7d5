package peer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// The first byte of a connection to the peer port selects the protocol.
const (
	protocolRaft    byte = 'r'
	protocolPeer    byte = 'p'
	protocolReverse byte = 'o' // see OfferConnection
)

const (
	handshakeTimeout = 5 * time.Second // for the exchange of hellos
	MaxFrame         = 1 << 20         // maximum message size in bytes
	maxHello         = 4096            // maximum hello size in bytes
)

// hello is the handshake message. Each side identifies itself, and the dialer also names the server that it expects. This detects wrong
// addresses and servers of other clusters.
type hello struct {
	Cluster   string `json:"cluster"`              // name of the cluster
	ClusterID string `json:"cluster_id,omitempty"` // empty while unknown
	From      string `json:"from"`                 // server id
	To        string `json:"to,omitempty"`         // server id expected, empty for any
	Rejection string `json:"refusal,omitempty"`    // in a response, why the connection is rejected
}

// writeHello sends prefix and h in a single write.
func writeHello(c net.Conn, prefix []byte, h hello) error {
	body, err := json.Marshal(h)
	if err != nil {
		return err
	}
	frame := binary.BigEndian.AppendUint16(prefix, uint16(len(body)))
	_, err = c.Write(append(frame, body...))
	return err
}

// readHello reads the peer's hello. The size is limited because the peer is not identified yet.
func readHello(c net.Conn) (h hello, err error) {
	var size [2]byte
	if _, err = io.ReadFull(c, size[:]); err != nil {
		return h, err
	}
	length := binary.BigEndian.Uint16(size[:])
	if length > maxHello {
		return h, fmt.Errorf("invalid handshake length of %d bytes", length)
	}
	body := make([]byte, length)
	if _, err = io.ReadFull(c, body); err != nil {
		return h, err
	}
	return h, json.Unmarshal(body, &h)
}

// frame is one message of the peer protocol:
//
//	length   4 bytes: the size of the remaining fields
//	kind     1 byte: the request type
//	call     8 bytes: the request number
//	body
type frame struct {
	kind byte
	call uint64 // request number, echoed by the response
	body []byte
}

// frameHeader is the size of length, kind and call. The length covers kind, call and body, so it is 9 at least.
const frameHeader = 4 + 1 + 8

func (f frame) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(1+8+len(f.body)))
	b = append(b, f.kind)
	b = binary.BigEndian.AppendUint64(b, f.call)
	return append(b, f.body...)
}

// readFrame reads one message. It rejects an oversized frame before allocating memory for it.
func readFrame(r io.Reader) (frame, error) {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	length := binary.BigEndian.Uint32(head[:4])
	if length < 9 || length > MaxFrame {
		return frame{}, fmt.Errorf("invalid frame length of %d bytes", length)
	}
	f := frame{kind: head[4], call: binary.BigEndian.Uint64(head[5:])}
	f.body = make([]byte, length-9)
	_, err := io.ReadFull(r, f.body)
	return f, err
}

// ErrMalformed means that a request or a response could not be decoded.
var ErrMalformed = errors.New("another server sent a message that cannot be read; do all servers run compatible releases?")
