package apitest

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// EventStream is an open event stream, read line by line.
type EventStream struct {
	t    *testing.T
	Res  *http.Response
	In   *bufio.Scanner
	stop context.CancelFunc
}

// OpenEventStream connects to an OFREP event stream.
func OpenEventStream(t *testing.T, web *http.Client, url string, headers ...string) *EventStream {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := web.Do(req) // sse.close closes it
	require.NoError(t, err)
	return &EventStream{t, res, bufio.NewScanner(res.Body), cancel}
}

func (s *EventStream) Close() {
	s.stop()
	s.Res.Body.Close()
}

// ReadPreamble reads the start of the stream: the retry interval and a comment.
func (s *EventStream) ReadPreamble() *EventStream {
	s.t.Helper()
	require.Equal(s.t, http.StatusOK, s.Res.StatusCode)
	require.Equal(s.t, "text/event-stream", s.Res.Header.Get("Content-Type"))
	require.Equal(s.t, "no-store, no-transform", s.Res.Header.Get("Cache-Control"))
	require.Equal(s.t, "no", s.Res.Header.Get("X-Accel-Buffering"))
	first := s.ReadBlock()
	require.Len(s.t, first, 2)
	require.Regexp(s.t, `^retry: [12]\d{3}$`, first[0])
	require.Equal(s.t, ":", first[1])
	return s
}

// AskedToRetry reads the start of the stream and reports whether it asks the client to reconnect later.
func (s *EventStream) AskedToRetry() bool {
	s.t.Helper()
	require.Equal(s.t, http.StatusOK, s.Res.StatusCode, "any other status ends an EventSource permanently")
	require.Equal(s.t, "text/event-stream", s.Res.Header.Get("Content-Type"))
	later, err := regexp.MatchString(`^retry: (1[0-4]|[5-9])\d{3}$`, s.ReadBlock()[0])
	require.NoError(s.t, err)
	return later
}

// WaitForEnd reads to the end of the stream and returns how long that took.
func (s *EventStream) WaitForEnd() time.Duration {
	s.t.Helper()
	began := time.Now()
	for s.ReadBlock() != nil {
	}
	require.NoError(s.t, s.In.Err(), "an orderly end")
	return time.Since(began)
}

// ReadBlock reads the lines up to the next empty line. It returns nil at the end of the stream.
func (s *EventStream) ReadBlock() []string {
	var lines []string
	for s.In.Scan() {
		if s.In.Text() == "" {
			return lines
		}
		lines = append(lines, s.In.Text())
	}
	return nil
}

// ReadEventPosition reads the next event and returns its position, which is its id without the digest.
func (s *EventStream) ReadEventPosition() string {
	s.t.Helper()
	for {
		lines := s.ReadBlock()
		require.NotNil(s.t, lines, "the stream ended")
		if lines[0] == ":" {
			continue
		}
		require.Len(s.t, lines, 3)
		id := strings.TrimPrefix(lines[0][:strings.LastIndexByte(lines[0], '-')], "id: ")
		require.Equal(s.t, "event: message", lines[1])
		var data struct {
			Type, Etag   string
			LastModified int64
		}
		require.NoError(s.t, json.Unmarshal([]byte(strings.TrimPrefix(lines[2], "data: ")), &data))
		require.Equal(s.t, "refetchEvaluation", data.Type)
		require.Equal(s.t, `"`+id+`"`, data.Etag)
		require.Positive(s.t, data.LastModified)
		return id
	}
}

// EvaluateBulk evaluates all flags in a bubble.
func EvaluateBulk(t *testing.T, web *http.Client, query string, headers ...string) Response {
	t.Helper()
	req, err := http.NewRequest(http.MethodPost, "http://node/ofrep/v1/evaluate/flags"+query,
		strings.NewReader(`{"context":{"targetingKey":"user-1"}}`))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := web.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	var text strings.Builder
	_, err = bufio.NewReader(res.Body).WriteTo(&text)
	require.NoError(t, err)
	return Response{res.StatusCode, res.Header, text.String()}
}

// StreamURI returns the event stream URI of a bulk response.
func StreamURI(t *testing.T, bulk Response) string {
	t.Helper()
	first := JSONField(t, bulk.Body, "eventStreams").([]any)[0].(map[string]any)
	return "http://node" + first["endpoint"].(map[string]any)["requestUri"].(string)
}
