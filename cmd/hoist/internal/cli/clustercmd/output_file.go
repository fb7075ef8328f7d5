package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// writeOutputFile writes binary data to the FILE of a command, and prints what it holds. Only its owner may read a new file. If FILE is
// standard output, the description goes to standard error.
func writeOutputFile(a *command.App, path string, data []byte, format string, args ...any) error {
	if isStdout(path) {
		if output.IsTerminal(a.Stdout) {
			return errors.New("standard output is a terminal; redirect it to a file or a pipe")
		}
		if _, err := a.Stdout.Write(data); err != nil {
			return err
		}
		a.Notef("standard output holds "+format, args...)
		return nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a folder; specify a file in it", path)
	}
	err := output.WriteFile(path, data, atomicfile.Options{Mode: 0o600, TempName: filepath.Base(path) + ".*"})
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("folder %s not found; create it first", filepath.Dir(path))
	}
	if err != nil {
		return err
	}
	a.Print("%s holds "+format+"\n", append([]any{path}, args...)...)
	return nil
}

// isStdout reports whether path is "-" or another name of standard output, such as /dev/stdout.
func isStdout(path string) bool {
	if path == "-" {
		return true
	}
	opened, err := os.Stdout.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(opened, named)
}
