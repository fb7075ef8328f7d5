package cloudbees_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// sharedDataPath returns a path under the directory of real trees, and skips the test if it does not exist. HOIST_SHARED overrides the
// default location next to the module.
func sharedDataPath(t testing.TB, parts ...string) string {
	t.Helper()
	root := os.Getenv("HOIST_SHARED")
	if root == "" {
		dir, err := os.Getwd()
		require.NoError(t, err)
		for {
			if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
				break
			}
			require.NotEqual(t, dir, filepath.Dir(dir), "no module root above the test")
			dir = filepath.Dir(dir)
		}
		root = filepath.Join(dir, "..", "shared")
	}
	path := filepath.Join(append([]string{root, "data", "cloudbees"}, parts...)...)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("the real trees are not here (%s); HOIST_SHARED names their folder", path)
	}
	return path
}

func readJSON(t testing.TB, path string, into any) {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, into))
}
