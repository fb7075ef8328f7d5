package build

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBuiltFrom_ReadsToolchainBuildInfo(t *testing.T) {
	vcs := []debug.BuildSetting{{Key: "vcs", Value: "git"}, {Key: "vcs.revision", Value: "17a7bf1"}}
	for _, c := range []struct {
		name            string
		info            debug.BuildInfo
		version, commit string
	}{
		{"go install from the module proxy", debug.BuildInfo{Main: debug.Module{Version: "v0.3.1"}}, "v0.3.1", ""},
		{"go install from a clone", debug.BuildInfo{Main: debug.Module{Version: "v0.3.2-0.20261218-17a7bf1"}, Settings: vcs},
			"v0.3.2-0.20261218-17a7bf1", "17a7bf1"},
		{"go run", debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			version, commit := builtFrom(&c.info)
			require.Equal(t, []string{c.version, c.commit}, []string{version, commit})
		})
	}
}
