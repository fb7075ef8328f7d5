// A small service on the Go SDK. It imports the client from hoist's module, so that it builds from a clone. Your application imports
// github.com/hoistflags/hoist-go instead, as docs/guides/sdk-go.md shows.
module github.com/hoistflags/hoist/examples/go-service

go 1.26.0

require github.com/hoistflags/hoist v0.0.0

require (
	connectrpc.com/connect v1.21.1 // indirect
	github.com/go-json-experiment/json v0.0.0-20260820222146-c27c302e5fc3 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/hoistflags/hoist => ../..
