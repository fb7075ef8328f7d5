package frameworks

import (
	"testing"

	"connectrpc.com/connect"
)

const goApplication = "../../../bin/frameworks/go"

var unaryCases = cases{
	"ok":             {status: 200, kind: healthy},
	"not-found":      {status: 404, kind: clientError, logged: `path="/test.Cases/Unary" status=404`},
	"error":          {status: 500, kind: failed, logged: "status=500"},
	"caller-timeout": {status: noResponse, kind: abandoned},
	"server-timeout": {status: 504, kind: failed},
}

var grpcCases = unaryCases.with(cases{
	"stream":       {status: 200, kind: healthy},
	"stream-left":  {status: 200, kind: healthy},
	"stream-error": {status: 500, kind: failed},
})

// A panic would end the process of grpc-go.
var connectCases = grpcCases.with(cases{"exception": {status: noResponse, kind: failed}})

// errorInBody is a limit that the guide names: these protocols send the error of a stream in the body.
var errorInBody = cases{"stream-error": {status: 500, kind: healthy}}

const grpcInterceptor = `grpc.NewServer(grpc.ChainUnaryInterceptor(
	func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (response any, err error) {
		flags.CountGRPCCall(ctx, info.FullMethod, func(ctx context.Context) uint32 {
			response, err = handler(ctx, request)
			return uint32(status.Code(err))
		})
		return response, err
	}))`

func TestGo_CountsRequests(t *testing.T) {
	testFrameworks(t, "go", []framework{
		{
			name: "net-http", command: []string{goApplication, "net-http"}, sources: []string{"http.go", "logging.go", "main.go"},
			guideLines: []string{
				"Handler: flags.Middleware(mux)", "flags.WithContext(r.Context())", "slog.SetDefault(slog.New(failOnError{handler}))",
				guideBlock(t, "go", "type failOnError"), guideBlock(t, "go", "signal.NotifyContext"),
			},
			cases: httpCases.with(errorHandlerCases).with(loggingCases).with(cases{
				"exception":       {status: noResponse, kind: failed},
				"write-timeout":   {status: noResponse, kind: abandoned},
				"without-context": {status: 200, kind: outside},
			}),
		},
		{
			name: "chi", command: []string{goApplication, "chi"}, sources: []string{"chi.go", "http.go"},
			guideLines: []string{"router.Use(flags.Middleware)", "hoist.FailRequest(r.Context())"},
			cases:      httpCases.with(errorHandlerCases),
		},
		{
			name: "echo", command: []string{goApplication, "echo"}, sources: []string{"echo.go"},
			guideLines: []string{
				"e.Use(echo.WrapMiddleware(flags.Middleware))", "flags.WithContext(c.Request().Context())",
				"hoist.FailRequest(c.Request().Context())",
			},
			cases: httpCases.with(errorHandlerCases),
		},
		{
			name: "gin", command: []string{goApplication, "gin"}, sources: []string{"gin.go"},
			guideLines: []string{
				"Handler: flags.Middleware(router)", "flags.WithContext(c.Request.Context())", "hoist.FailRequest(c.Request.Context())",
			},
			cases: httpCases.with(errorHandlerCases).with(cases{"gin-context": {status: 200, kind: outside}}),
		},
		{
			name: "connect", command: []string{goApplication, "connect"}, sources: []string{"connect.go"},
			guideLines: []string{"Handler: flags.Middleware(mux)"},
			call:       rpcCaller(), cases: connectCases.with(errorInBody),
		},
		{
			name: "connect-grpc", command: []string{goApplication, "connect"}, sources: []string{"connect.go"},
			guideLines: []string{"Handler: flags.Middleware(mux)"},
			call:       rpcCaller(connect.WithGRPC()), cases: connectCases,
		},
		{
			name: "connect-grpc-web", command: []string{goApplication, "connect"}, sources: []string{"connect.go"},
			guideLines: []string{"Handler: flags.Middleware(mux)"},
			call:       rpcCaller(connect.WithGRPCWeb()), cases: connectCases.with(errorInBody),
		},
		{
			name: "grpc-go", command: []string{goApplication, "grpc-go"}, sources: []string{"grpc.go"},
			guideLines: []string{grpcInterceptor},
			call:       rpcCaller(connect.WithGRPC()), cases: unaryCases,
		},
		{
			name: "grpc-go-http", command: []string{goApplication, "grpc-go-http"}, sources: []string{"grpc.go"},
			guideLines: []string{"Handler: flags.Middleware(grpcServer)"},
			call:       rpcCaller(connect.WithGRPC()), cases: grpcCases,
		},
	})
}
