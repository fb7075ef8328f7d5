package contract

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"regexp"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/encoding/protojson"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	bulkRoute   = "/ofrep/v1/evaluate/flags"
	usageRoute  = "/ofrep/v1/usage"
	eventsRoute = "/api/v1/events"
)

// numericUnitPattern matches the unit account with a number, which REST accepts and the protobuf message holds as a string.
var numericUnitPattern = regexp.MustCompile(`("account":)(\d+)`)

// serveRemote serves a remotely evaluating client. It records each request as the message that other SDKs send for the same purpose, and
// applies the faults of that procedure. A bulk evaluation counts as Follow.
func (p *faultProxy) serveRemote(w http.ResponseWriter, r *http.Request, body []byte) {
	f := p.faults.Load()
	var procedure string
	switch r.URL.Path {
	case bulkRoute:
		procedure = "Follow"
		p.record(&hoistv1.FollowRequest{})
	case usageRoute:
		procedure = "ReportUse"
		p.record(&hoistv1.ReportUseRequest{Usage: &hoistv1.UsageBatch{}})
		assert.NotContains(p.t, string(body), privateValue)
	case eventsRoute:
		procedure = "Record"
		request := &hoistv1.RecordEventsRequest{}
		assert.NoError(p.t, protojson.Unmarshal(numericUnitPattern.ReplaceAll(body, []byte(`$1"$2"`)), request))
		p.record(request)
	}
	switch {
	case f.respond != nil && (f.onlyProcedure == "" || f.onlyProcedure == procedure):
		f.respond(w, r)
	case procedure == "Record":
		p.forwardCall(w, r, body, &hoistv1.RecordEventsResponse{}, f.loseResponse == procedure)
	case r.Method == http.MethodGet && f.bufferStream: // the change events
		neverRespond(w, r)
	default:
		p.forwardUnchanged(w, r, body)
	}
}

func (p *faultProxy) forwardUnchanged(w http.ResponseWriter, r *http.Request, body []byte) {
	response, err := p.sendUpstream(r.Context(), r, body)
	if err != nil {
		respondUnavailable(w, r)
		return
	}
	defer response.Body.Close()
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if _, err := io.Copy(flushingWriter{w}, response.Body); err != nil {
		panic(http.ErrAbortHandler) // breaks the client's connection too
	}
}

type flushingWriter struct{ http.ResponseWriter }

func (w flushingWriter) Write(p []byte) (int, error) {
	defer w.ResponseWriter.(http.Flusher).Flush()
	return w.ResponseWriter.Write(p)
}

// withClientVisible returns a flag's definition with clientVisible set.
func withClientVisible(flag json.RawMessage) json.RawMessage {
	if bytes.Contains(flag, []byte(`"clientVisible"`)) {
		return flag
	}
	return append([]byte(`{"clientVisible":true,`), flag[1:]...)
}
