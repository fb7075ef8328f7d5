package limit

import (
	"compress/gzip"
	"fmt"
	"io"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A request must not use much more memory than its size on the wire. Compression and lists of small elements can both amplify it, so both
// are checked before decoding.

const (
	freeSize = 8 << 20 // decompressed size that is always allowed
	// MaxRatio is the largest compression ratio allowed beyond freeSize. A set of similar flags reaches about 150.
	MaxRatio = 500
	// MaxValues limits the values in a message, and allows for a segment's maximum of one million keys. An object counts as ten values, in
	// line with its memory use.
	MaxValues = 1_500_000
	perObject = 10
	// perMessage is the count of a protobuf message that can contain others, except for well-known types. An empty rule or clause has two
	// bytes, and is decoded to two large structs.
	perMessage = 60
)

// ErrTooManyValues rejects a message that would use much more memory than its encoded size.
var ErrTooManyValues = fmt.Errorf("the message has more than %d values; send it in several requests", MaxValues)

// Gunzip is a gzip reader that rejects decompression bombs.
type Gunzip struct {
	gzip.Reader
	from    countingReader
	written int64 // decompressed bytes so far
}

// countingReader counts the bytes read.
type countingReader struct {
	io.Reader
	n int64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n += int64(n)
	return n, err
}

// Reset implements connect.Decompressor.
func (g *Gunzip) Reset(from io.Reader) error {
	g.from, g.written = countingReader{Reader: from}, 0
	return g.Reader.Reset(&g.from)
}

// Read implements connect.Decompressor.
func (g *Gunzip) Read(b []byte) (int, error) {
	n, err := g.Reader.Read(b)
	// Any ratio is allowed up to freeSize. Beyond it, the size must be proportional to the compressed input.
	g.written += int64(n)
	if g.written > freeSize && g.written > MaxRatio*g.from.n {
		return n, connect.NewError(connect.CodeResourceExhausted,
			fmt.Errorf("the compressed message expands to more than %d times its size; send it without compression", MaxRatio))
	}
	return n, err
}

// CountValues counts the values in an encoded message, and stops once they exceed MaxValues. Malformed input is left for the decoder to
// report.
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
			parts += messageWeight(field.Message()) + CountValues(inner, field.Message())
		}
		data = data[n:]
	}
	return parts
}

// messageWeight returns the count of a message without its fields.
func messageWeight(m protoreflect.MessageDescriptor) int {
	if m.IsMapEntry() || m.ParentFile().Package() == "google.protobuf" {
		return perObject
	}
	for i := range m.Fields().Len() {
		if m.Fields().Get(i).Message() != nil {
			return perMessage
		}
	}
	return perObject
}

// CountJSONValues estimates the number of values in a JSON document.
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
