package frameworks

import (
	"context"
	"io"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// caller requests a case from the application at url, and returns the HTTP status or its equivalent. It calls onFirstPart when the first
// part of a stream has arrived, and disconnects when ctx ends.
type caller func(ctx context.Context, url, name string, onFirstPart func()) (status int)

// secretQuery must not appear in the SDK's log lines.
const secretQuery = "token=secret"

func callHTTP(ctx context.Context, url, name string, onFirstPart func()) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/"+name+"?"+secretQuery, nil)
	if err != nil {
		panic(err)
	}
	transport := &http.Transport{DisableCompression: true} // Go would repeat a request that fails on a reused connection
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return noResponse
	}
	defer response.Body.Close()
	io.CopyN(io.Discard, response.Body, 1)
	onFirstPart()
	io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// rpcCaller returns a caller that sends the case's name over HTTP/2 to test.Cases/Unary, or to test.Cases/Stream.
func rpcCaller(options ...connect.ClientOption) caller {
	return func(ctx context.Context, url, name string, onFirstPart func()) int {
		transport := &http.Transport{Protocols: &http.Protocols{}}
		transport.Protocols.SetUnencryptedHTTP2(true)
		defer transport.CloseIdleConnections()
		newClient := connect.NewClient[wrapperspb.StringValue, wrapperspb.StringValue]
		httpClient, request := &http.Client{Transport: transport}, connect.NewRequest(wrapperspb.String(name))
		if !strings.HasPrefix(name, "stream") {
			_, err := newClient(httpClient, url+"/test.Cases/Unary", options...).CallUnary(ctx, request)
			return statusOfRPC(err)
		}
		stream, err := newClient(httpClient, url+"/test.Cases/Stream", options...).CallServerStream(ctx, request)
		if err != nil {
			return statusOfRPC(err)
		}
		defer stream.Close()
		for stream.Receive() {
			if onFirstPart(); ctx.Err() != nil {
				return http.StatusOK
			}
		}
		return statusOfRPC(stream.Err())
	}
}

func statusOfRPC(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if !connect.IsWireError(err) {
		return noResponse
	}
	statuses := map[connect.Code]int{connect.CodeNotFound: 404, connect.CodeInternal: 500, connect.CodeDeadlineExceeded: 504}
	return statuses[connect.CodeOf(err)]
}
