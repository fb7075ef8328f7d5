// hoist's evaluator beside other public Go evaluators; a module of its own, so that none of them becomes a dependency.
module github.com/hoistflags/hoist/bench

go 1.27.0

require (
	github.com/dustin/go-humanize v1.1.0
	github.com/growthbook/growthbook-golang v0.9.0
	github.com/hoistflags/hoist v0.0.0
	github.com/launchdarkly/go-sdk-common/v3 v3.6.0
	github.com/launchdarkly/go-server-sdk-evaluation/v3 v3.2.2
	github.com/launchdarkly/go-server-sdk/v7 v7.15.4
	golang.org/x/sys v0.51.0
)

require (
	connectrpc.com/connect v1.21.1 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/gregjones/httpcache v0.0.0-20171119193500-2bcd89a1743f // indirect
	github.com/josharian/intern v1.0.0 // indirect
	github.com/launchdarkly/ccache v1.1.0 // indirect
	github.com/launchdarkly/eventsource v1.10.0 // indirect
	github.com/launchdarkly/go-jsonstream/v3 v3.1.2 // indirect
	github.com/launchdarkly/go-sdk-events/v3 v3.6.2 // indirect
	github.com/launchdarkly/go-semver v1.0.3 // indirect
	github.com/mailru/easyjson v0.7.7 // indirect
	github.com/patrickmn/go-cache v2.1.0+incompatible // indirect
	github.com/tmaxmax/go-sse v0.10.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/hoistflags/hoist => ../
