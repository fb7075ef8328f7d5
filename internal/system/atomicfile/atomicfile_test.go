package atomicfile_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// readSoleFileInDir checks that the file is alone in its directory, and returns its content.
func readSoleFileInDir(t *testing.T, path string) string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, entries, 1)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func TestWrite_ReusesTemporaryFileOfCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a*b")
	require.NoError(t, os.WriteFile(path+atomicfile.TempSuffix, []byte("the rest of an earlier write"), 0o600))
	require.NoError(t, atomicfile.Write(path, []byte("new"), atomicfile.Options{}))
	require.Equal(t, "new", readSoleFileInDir(t, path))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o600), info.Mode())
}

func TestWriteFunc_KeepsOldFileOnFailure(t *testing.T) {
	path, failed := filepath.Join(t.TempDir(), "file"), errors.New("no space")
	require.NoError(t, atomicfile.Write(path, []byte("old"), atomicfile.Options{}))

	require.ErrorIs(t, atomicfile.WriteFunc(path, atomicfile.Options{}, func(f *os.File) error {
		_, err := f.WriteString("half")
		return errors.Join(err, failed)
	}), failed)
	require.Equal(t, "old", readSoleFileInDir(t, path))

	require.ErrorIs(t, atomicfile.Write(path, []byte("new"), atomicfile.Options{Verify: func(tempPath string) error {
		data, err := os.ReadFile(tempPath)
		require.NoError(t, err)
		require.Equal(t, "new", string(data))
		return failed
	}}), failed)
	require.Equal(t, "old", readSoleFileInDir(t, path))

	require.ErrorIs(t, atomicfile.Write(filepath.Join(path+"-missing", "file"), nil, atomicfile.Options{}), fs.ErrNotExist)
}

func TestWrite_SeparatesConcurrentWritersWithRandomName(t *testing.T) {
	path, contents := filepath.Join(t.TempDir(), "file"), []string{"a", "bb", "ccc", "dddd"}
	var writers sync.WaitGroup
	for _, content := range contents {
		writers.Go(func() {
			for range 5 {
				assert.NoError(t, atomicfile.Write(path, []byte(content), atomicfile.Options{TempName: ".file-*"}))
			}
		})
	}
	writers.Wait()
	require.Contains(t, contents, readSoleFileInDir(t, path))
}

// The test runs itself under strace, because only the system calls show a sync.
func TestWrite_SyncsFileAndDirectories(t *testing.T) {
	const dirVariable = "ATOMICFILE_TRACED_DIR"
	if dir := os.Getenv(dirVariable); dir != "" {
		require.NoError(t, atomicfile.MkdirAll(filepath.Join(dir, "a", "b"), 0o700))
		require.NoError(t, atomicfile.Write(filepath.Join(dir, "a", "b", "file"), []byte("new"), atomicfile.Options{}))
		return
	}
	if err := exec.Command("strace", "-o", os.DevNull, "true").Run(); err != nil {
		t.Skipf("strace does not work here: %v", err)
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	traced := exec.Command("strace", "-f", "-y", "-e", "trace=fsync,/^rename", os.Args[0], "-test.run=^"+t.Name()+"$")
	traced.Env = append(os.Environ(), dirVariable+"="+dir)
	output, err := traced.CombinedOutput()
	require.NoError(t, err, string(output))
	var calls []string
	matches := regexp.MustCompile(`(fsync|rename).*?[<"](DIR[^>"]*)`).
		FindAllStringSubmatch(strings.ReplaceAll(string(output), dir, "DIR"), -1)
	for _, m := range matches {
		calls = append(calls, m[1]+" "+m[2])
	}
	require.Equal(t, []string{"fsync DIR/a", "fsync DIR", "fsync DIR/a/b/file.tmp", "rename DIR/a/b/file.tmp", "fsync DIR/a/b"},
		calls, string(output))
}
