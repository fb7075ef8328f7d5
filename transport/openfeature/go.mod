// The OpenFeature provider. A module of its own, so that the OpenFeature SDK never becomes a dependency of hoist.
module github.com/hoistflags/hoist/transport/openfeature

go 1.27.0

require (
	github.com/hoistflags/hoist v0.0.0-20270109220749-931dbec2233d
	github.com/open-feature/go-sdk v1.21.0
	github.com/stretchr/testify v1.12.1
	google.golang.org/protobuf v1.36.12
)

require (
	connectrpc.com/connect v1.21.1 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	go.uber.org/mock v0.6.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
)

replace github.com/hoistflags/hoist => ../..
