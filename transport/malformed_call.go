package transport

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Connect rejects a call with the wrong path, HTTP method or content type by a status alone. Generated clients never send such a call, but
// a first attempt with curl often does. This file keeps those statuses, and adds the remedy.

const (
	unknownMethodDetail = "service or method not found in hoist.v1; gRPC reflection lists the available ones"
	streamRemedy        = "call it with a generated client or grpcurl, or send Content-Type: application/connect+json and put five bytes " +
		"before the message: a zero byte, and the message's length as a big-endian 32-bit integer"
)

// explainMalformedCalls responds to the calls that the Connect handler h would reject without an explanation.
func explainMalformedCalls(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		contentType := strings.ToLower(r.Header.Get("Content-Type"))
		hasType := func(prefix string) bool { return strings.HasPrefix(contentType, "application/"+prefix) }
		if hasType("grpc") || hasType("proto") || hasType("connect+proto") {
			h.ServeHTTP(w, r)
			return
		}
		method := findMethod(r.URL.Path)
		streams := method != nil && (method.IsStreamingServer() || method.IsStreamingClient())
		switch {
		case method == nil:
			writeCallError(w, http.StatusNotFound, connect.CodeUnimplemented, unknownMethodDetail)
		case r.Method != http.MethodPost:
			w.Header().Set("Allow", http.MethodPost)
			writeCallError(w, http.StatusMethodNotAllowed, connect.CodeUnimplemented,
				r.Method+" is not allowed; send a POST request with the message in its body")
		case streams && !hasType("connect+json"):
			writeCallError(w, http.StatusUnsupportedMediaType, connect.CodeInvalidArgument, "this method is a stream; "+streamRemedy)
		case streams:
			checked := *r
			checked.Body = &envelopedBody{ReadCloser: r.Body}
			h.ServeHTTP(w, &checked)
		case !hasType("json"):
			writeCallError(w, http.StatusUnsupportedMediaType, connect.CodeInvalidArgument,
				"unsupported Content-Type; send Content-Type: application/json, or application/proto")
		default:
			h.ServeHTTP(w, r)
		}
	})
}

// findMethod returns the method that a path such as /hoist.v1.FlagService/Get names, or nil.
func findMethod(path string) protoreflect.MethodDescriptor {
	name := strings.Replace(strings.TrimPrefix(path, "/"), "/", ".", 1)
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return nil
	}
	method, _ := found.(protoreflect.MethodDescriptor)
	return method
}

// writeCallError writes an error in Connect's format, with a status that Connect does not derive from any code.
func writeCallError(w http.ResponseWriter, status int, code connect.Code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"code": code.String(), "message": message}) // the client may have disconnected
}

// envelopedBody is the request body of a JSON stream. It fails if the body begins with bare JSON, which Connect would read as the length of
// a huge message.
type envelopedBody struct {
	io.ReadCloser
	started bool
}

func (b *envelopedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 && !b.started {
		b.started = true
		if p[0] == '{' {
			return 0, connect.NewError(connect.CodeInvalidArgument, errors.New("the request of this stream has no envelope; "+streamRemedy))
		}
	}
	return n, err
}
