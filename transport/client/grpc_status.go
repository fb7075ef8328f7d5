package client

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
)

// CountGRPCCall runs a unary gRPC call as one request, for an interceptor of grpc-go. call returns the gRPC status code, which counts as
// its HTTP equivalent. method names the call in the log. A server that runs on net/http, such as Connect, needs only Middleware.
func (c *Client) CountGRPCCall(ctx context.Context, method string, call func(ctx context.Context) (code uint32)) {
	c = c.orEmpty()
	c.reports.AnnounceRequestCounting()
	running, status := &requestContext{Context: ctx}, http.StatusInternalServerError // if call panics
	running.request.Begin(c.reports.Requests(), "", method)
	defer func() {
		running.respond(status)
		if ctx.Err() != nil {
			running.request.Abandon()
		}
		running.request.End("")
	}()
	status = httpStatusOfGRPC(uint64(call(running)))
}

// httpStatusOfGRPC returns the HTTP equivalent of a gRPC status code, as google/rpc/code.proto defines it.
func httpStatusOfGRPC(code uint64) int {
	statuses := [...]int{200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401}
	if code >= uint64(len(statuses)) {
		return http.StatusInternalServerError
	}
	return statuses[code]
}

func isGRPC(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// readGRPCStatus returns the HTTP equivalent of the gRPC status in a response's headers or trailers, or 0 if there is none.
func readGRPCStatus(header http.Header) int {
	text := cmp.Or(header.Get("Grpc-Status"), header.Get(http.TrailerPrefix+"Grpc-Status"), header.Get(http.TrailerPrefix+"grpc-status"))
	if text == "" {
		return 0
	}
	code, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return http.StatusInternalServerError
	}
	return httpStatusOfGRPC(code)
}
