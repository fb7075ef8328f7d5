// The tests of the SDKs in web frameworks are a separate module, so that hoist does not depend on the frameworks.
module github.com/hoistflags/hoist/sdk/frameworks

go 1.26.0

require (
	connectrpc.com/connect v1.21.1
	github.com/hoistflags/hoist v0.0.0
	github.com/stretchr/testify v1.12.1
	google.golang.org/protobuf v1.36.12
)

require (
	github.com/Masterminds/semver/v3 v3.5.0 // indirect
	github.com/go-json-experiment/json v0.0.0-20260820222146-c27c302e5fc3 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
)

replace github.com/hoistflags/hoist => ../..
