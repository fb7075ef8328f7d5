package released

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCLI_RunsScriptOfFirstRelease(t *testing.T) {
	var server, token string
	_, err := fmt.Fscan(startHoist(t, "dev", "--http", "127.0.0.1:0", "--data-dir", t.TempDir()), &server, &token)
	require.NoError(t, err)
	path, err := hoistBinary()
	require.NoError(t, err)
	path, err = filepath.Abs(path)
	require.NoError(t, err)
	script := exec.Command("script/run.sh")
	script.Env = append(isolatedEnv(t), "HOIST="+path, "HOIST_ADDR="+server, "HOIST_TOKEN="+token, "NOBODY="+freeAddress(t))
	out, err := script.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
