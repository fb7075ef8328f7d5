package demo

import "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"

// Short names for the shared test helpers.
var (
	isolateConfig  = hoisttest.IsolateConfig
	startDevServer = hoisttest.StartDevServer
	mustRun        = hoisttest.MustRun
)

const shopExampleDir = hoisttest.ShopExampleDir
