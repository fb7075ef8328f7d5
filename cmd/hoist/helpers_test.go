package main

import "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"

// Short names for the hoisttest helpers.
var (
	isolateConfig  = hoisttest.IsolateConfig
	startDevServer = hoisttest.StartDevServer
	mustRun        = hoisttest.MustRun
	startEdge      = hoisttest.StartEdge
)
