package demo

import "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"

// Short names for the shared test helpers.
var (
	isolate = hoisttest.IsolateConfig
	dev     = hoisttest.StartDevServer
	mustRun = hoisttest.MustRun
)

const shop = hoisttest.ShopExampleDir
