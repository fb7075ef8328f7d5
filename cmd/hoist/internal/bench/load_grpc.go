// This file is the gRPC client of the load generator. It has one call in flight per connection, and only checks its status.

package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	maxWindow     = 1<<31 - 1
	initialWindow = 65_535
	maxDataFrame  = 16 << 10 // the size that every HTTP/2 server accepts
	hpackTable    = 4096
)

// grpcFields returns the headers of a gRPC call.
func grpcFields(at endpoint, path string) []hpack.HeaderField {
	scheme := "http"
	if at.tls != nil {
		scheme = "https"
	}
	fields := []hpack.HeaderField{{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: scheme}, {Name: ":authority", Value: at.addr},
		{Name: ":path", Value: at.prefix + path}, {Name: "content-type", Value: "application/grpc"}, {Name: "te", Value: "trailers"}}
	for line := range strings.Lines(at.header) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		fields = append(fields, hpack.HeaderField{Name: strings.ToLower(name), Value: value})
	}
	return fields
}

// grpcConn is an HTTP/2 connection for unary calls.
type grpcConn struct {
	out     *bufio.Writer
	frames  *http2.Framer
	fields  []hpack.HeaderField
	block   bytes.Buffer // the encoded fields
	encoder *hpack.Encoder
	decoder *hpack.Decoder

	stream          uint32 // the ID of the next call
	received        uint32 // bytes of the connection's window that were not returned yet
	status, message string // of the current call
}

func newGRPCConn(conn net.Conn, fields []hpack.HeaderField) (*grpcConn, error) {
	c := &grpcConn{out: bufio.NewWriter(conn), fields: fields, stream: 1}
	c.frames, c.encoder = http2.NewFramer(c.out, bufio.NewReader(conn)), hpack.NewEncoder(&c.block)
	c.frames.SetReuseFrames()
	c.decoder = hpack.NewDecoder(hpackTable, func(f hpack.HeaderField) {
		switch f.Name {
		case "grpc-status":
			c.status = f.Value
		case "grpc-message":
			c.message = f.Value
		}
	})
	_, err := c.out.WriteString(http2.ClientPreface)
	return c, errors.Join(err, c.frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: maxWindow}),
		c.frames.WriteWindowUpdate(0, maxWindow-initialWindow))
}

// call sends a length-prefixed message, and copies the response's to body.
func (c *grpcConn) call(request []byte, body io.Writer) error {
	if len(request) > maxDataFrame {
		return fmt.Errorf("a gRPC request of this benchmark may have %d bytes: use a smaller --context-json", maxDataFrame)
	}
	if c.stream <= 3 { // the first call fills the server's HPACK table, and all later ones have the same block
		c.block.Reset()
		for _, f := range c.fields {
			if err := c.encoder.WriteField(f); err != nil {
				return err
			}
		}
	}
	if c.received > maxWindow/2 {
		if err := c.frames.WriteWindowUpdate(0, c.received); err != nil {
			return err
		}
		c.received = 0
	}
	headers := http2.HeadersFrameParam{StreamID: c.stream, BlockFragment: c.block.Bytes(), EndHeaders: true}
	if err := errors.Join(c.frames.WriteHeaders(headers), c.frames.WriteData(c.stream, true, request), c.out.Flush()); err != nil {
		return err
	}
	c.stream, c.status, c.message = c.stream+2, "", ""
	if err := c.readResponse(body); err != nil || c.status == "0" {
		return err
	}
	return fmt.Errorf("the server responded with gRPC status %q: %s", c.status, c.message)
}

func (c *grpcConn) readResponse(body io.Writer) error {
	for ended := false; !ended; {
		frame, err := c.frames.ReadFrame()
		switch f := frame.(type) {
		case *http2.HeadersFrame:
			_, err = c.decoder.Write(f.HeaderBlockFragment())
			ended = f.StreamEnded()
		case *http2.DataFrame:
			_, err = body.Write(f.Data())
			c.received, ended = c.received+f.Length, f.StreamEnded()
		case *http2.SettingsFrame:
			if !f.IsAck() {
				err = c.frames.WriteSettingsAck() // sent with the next call
			}
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			err = fmt.Errorf("the server ended the call with %v", frame.Header().Type)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
