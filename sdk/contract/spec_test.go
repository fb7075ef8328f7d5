package contract

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func readRepoFile(t *testing.T, path string) string {
	text, err := os.ReadFile(filepath.Join(repoRoot, path))
	require.NoError(t, err)
	return string(text)
}

// evaluatorConstants returns the values of the evaluator's string constants whose names have a prefix.
func evaluatorConstants(t *testing.T, prefix string) (values []string) {
	files, err := filepath.Glob(filepath.Join(repoRoot, "evaluator", "*.go"))
	require.NoError(t, err)
	declaration := regexp.MustCompile(`(?m)^\t` + prefix + `[A-Z]\w* += "([^"]+)"`)
	for _, file := range files {
		for _, match := range declaration.FindAllStringSubmatch(readRepoFile(t, "evaluator/"+filepath.Base(file)), -1) {
			values = append(values, match[1])
		}
	}
	require.NotEmpty(t, values)
	return values
}

func TestSpec_VectorsCoverEveryHash(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\| `(.+)` \\| `(\".*\")` \\| `(\".*\")` \\| (\\d+) \\|$")
	var covered []string
	for _, vector := range row.FindAllStringSubmatch(readRepoFile(t, "sdk/spec/hashes.md"), -1) {
		var salt, key string
		require.NoError(t, json.Unmarshal([]byte(vector[2]), &salt))
		require.NoError(t, json.Unmarshal([]byte(vector[3]), &key))
		require.True(t, evaluator.ValidHash(vector[1]), vector[0])
		require.Equal(t, vector[4], strconv.FormatUint(uint64(evaluator.HashPosition(vector[1], salt, key)), 10), vector[0])
		covered = append(covered, vector[1])
	}
	require.Subset(t, covered, evaluatorConstants(t, "Hash"))
}

func TestSpec_DefinesEveryOperatorAndConversion(t *testing.T) {
	text := readRepoFile(t, "sdk/spec/evaluation.md")
	for _, name := range append(evaluatorConstants(t, "Op"), evaluatorConstants(t, "As")...) {
		require.True(t, regexp.MustCompile("(?m)^\\| [^|]*`"+name+"`").MatchString(text), "add %s to sdk/spec/evaluation.md", name)
	}
}
