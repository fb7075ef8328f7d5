package server

import "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"

// Short names for the shared test helpers.
var (
	isolateConfig      = hoisttest.IsolateConfig
	createCertificates = hoisttest.CreateCertificates
	startDevServer     = hoisttest.StartDevServer
	mustRun            = hoisttest.MustRun
	waitFor            = hoisttest.WaitFor
	writeTempFile      = hoisttest.WriteTempFile
	runHoist           = hoisttest.Run
	runProgram         = hoisttest.RunProgram
	mustFail           = hoisttest.MustFail
	startEdge          = hoisttest.StartEdge
	startServer        = hoisttest.StartServer
	writeFileInDir     = hoisttest.WriteFileInDir
)

type syncBuffer = hoisttest.SyncBuffer
