package proxy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// Folder is an Output that stores each split as ROUTE.json in a directory. Outputs that cannot read a split back from their proxy also use
// it.
type Folder string

// Read returns the splits in the directory.
func (f Folder) Read(context.Context) (map[string]State, error) {
	texts, err := readAll(string(f), ".json")
	states := map[string]State{}
	for route, text := range texts {
		if split, err := ParseJSON([]byte(text)); err == nil && split.Route == route {
			written, err := split.JSON() // differs if the derived weights were edited
			states[route] = State{Split: split, Shares: split.Shares(), Rewrite: err != nil || string(written) != text}
		}
	}
	return states, err
}

// Write replaces the file of a route.
func (f Folder) Write(_ context.Context, split *Split) error {
	data, err := split.JSON()
	if err != nil {
		return err
	}
	return writeProxyFile(filepath.Join(string(f), split.Route+".json"), string(data)+"\n")
}

// checkScriptFolder rejects a path that would need quoting, which differs between scripts, include directives and socket commands.
func checkScriptFolder(path string) error {
	if strings.ContainsAny(path, " \t\n\"'\\;$#{}") {
		return fmt.Errorf("folder: the proxy cannot load %q; choose a path without spaces, quotes and any of \\ ; $ # { }", path)
	}
	return nil
}

// readAll returns the contents of the files that have a suffix, keyed by the name without it.
func readAll(folder, suffix string) (map[string]string, error) {
	files, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	for _, file := range files {
		if name, ok := strings.CutSuffix(file.Name(), suffix); ok {
			text, err := os.ReadFile(filepath.Join(folder, file.Name()))
			if err != nil {
				return nil, err
			}
			texts[name] = strings.TrimSpace(string(text))
		}
	}
	return texts, nil
}

// writeProxyFile atomically replaces a file. The file is world-readable regardless of the umask, because proxies run as another user.
func writeProxyFile(path, text string) error {
	return atomicfile.WriteFunc(path, atomicfile.Options{TempName: ".hoist-*"}, func(f *os.File) error {
		_, err := f.WriteString(text)
		return errors.Join(err, f.Chmod(0o644))
	})
}
