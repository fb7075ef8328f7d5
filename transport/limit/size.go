package limit

import (
	"compress/gzip"
	"fmt"
	"io"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A request must not take much more memory than it has bytes. Two things multiply them: compression, and lists of things that are shorter
// in the request than in memory. Both are measured before anything is made of them.

const (
	freeSize = 8 << 20 // what a compressed message may always expand to
	// MaxRatio is how many times its size beyond that; flags that resemble each other come to 150.
	MaxRatio = 500
	// MaxValues bounds the values in a message: a segment has a million keys at most. An object counts as ten, it takes as much room.
	MaxValues = 1_500_000
	perObject = 10
)

// ErrTooManyValues refuses a message that would take much more memory than it has bytes.
var ErrTooManyValues = fmt.Errorf("the message has more than %d values; send it in several requests", MaxValues)

// Gunzip is a gzip reader that stops when a small message becomes a large one.
type Gunzip struct {
	gzip.Reader
	from    sized
	written int64 // decompressed bytes so far
}

// sized is a reader that knows how much was read.
type sized struct {
	io.Reader
	n int64
}

func (c *sized) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n += int64(n)
	return n, err
}

// Reset implements connect.Decompressor.
func (g *Gunzip) Reset(from io.Reader) error {
	g.from, g.written = sized{Reader: from}, 0
	return g.Reader.Reset(&g.from)
}

// Read implements connect.Decompressor.
func (g *Gunzip) Read(b []byte) (int, error) {
	n, err := g.Reader.Read(b)
	// Up to freeSize a message may expand as it likes, beyond it only in proportion to what was sent.
	if g.written += int64(n); g.written > freeSize && g.written > MaxRatio*g.from.n {
		return n, connect.NewError(connect.CodeResourceExhausted,
			fmt.Errorf("the compressed message expands to more than %d times its size; send it without compression", MaxRatio))
	}
	return n, err
}

// CountValues counts the values in an encoded message, until there are more than may be. What cannot be read is left to the decoder.
func CountValues(data []byte, of protoreflect.MessageDescriptor) (parts int) {
	for len(data) > 0 && parts <= MaxValues {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return parts
		}
		data = data[n:]
		if n = protowire.ConsumeFieldValue(number, kind, data); n < 0 {
			return parts
		}
		parts++
		if field := of.Fields().ByNumber(number); kind == protowire.BytesType && field != nil && field.Message() != nil {
			inner, _ := protowire.ConsumeBytes(data)
			parts += perObject + CountValues(inner, field.Message())
		}
		data = data[n:]
	}
	return parts
}

// CountJSONValues counts the values in a text of JSON.
func CountJSONValues(data []byte) (parts int) {
	quoted := false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == ',':
			parts++
		case c == '{' || c == '[':
			parts += perObject
		}
	}
	return parts
}
