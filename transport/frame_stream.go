package transport

import (
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/stream"
)

// frameStream writes the frames of a Follow response, whose bytes all subscribers share. It is a ResponseWriter that sends its header only
// once, with the first message.
type frameStream struct {
	http.ResponseWriter
	isJSON  bool
	started bool // the header was sent
}

func newFrameStream(w http.ResponseWriter, r *http.Request) *frameStream {
	return &frameStream{ResponseWriter: w, isJSON: strings.Contains(strings.ToLower(auth.Header(r.Header, "Content-Type", "")), "+json")}
}

// WriteHeader does nothing after the first message, so that an error can follow messages on the same stream.
func (s *frameStream) WriteHeader(status int) {
	if !s.started {
		s.started = true
		s.ResponseWriter.WriteHeader(status)
	}
}

// sendFrame is send for a frame.
func (s *frameStream) sendFrame(f *stream.Frame, more bool) error {
	if !s.isJSON {
		return s.send(f.Envelope(), more)
	}
	envelope, err := f.JSONEnvelope()
	if err != nil {
		return err
	}
	return s.send(envelope, more)
}

// send writes one message and flushes it, unless more follow immediately.
func (s *frameStream) send(envelope []byte, more bool) error {
	s.started = true
	if _, err := s.Write(envelope); err != nil || more {
		return err
	}
	return http.NewResponseController(s.ResponseWriter).Flush()
}
