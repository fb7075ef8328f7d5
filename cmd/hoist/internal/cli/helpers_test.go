package cli

import "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"

// Short names for the hoisttest helpers.
var (
	isolateConfig         = hoisttest.IsolateConfig
	startDevServer        = hoisttest.StartDevServer
	mustRun               = hoisttest.MustRun
	mustRunWithStderr     = hoisttest.MustRunWithStderr
	writeTempFile         = hoisttest.WriteTempFile
	runHoist              = hoisttest.Run
	jsonField             = hoisttest.JSONField
	writeBetaPlanFile     = hoisttest.WriteBetaPlanFile
	mustFail              = hoisttest.MustFail
	createToken           = hoisttest.CreateToken
	startStreamingCommand = hoisttest.StartStreamingCommand
	useToken              = hoisttest.UseToken
	writeFileInDir        = hoisttest.WriteFileInDir
)

const shopExampleDir = hoisttest.ShopExampleDir
