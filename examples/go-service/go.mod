// A small service on the Go SDK. It imports the client from hoist's module, so that it builds from a clone. Your application imports
// github.com/hoistflags/hoist-go instead, as docs/guides/sdk-go.md shows.
module github.com/hoistflags/hoist/examples/go-service

go 1.27.0

require github.com/hoistflags/hoist v0.0.0

require (
	connectrpc.com/connect v1.21.1 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/hoistflags/hoist => ../..
