package proxy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Folder is the output that keeps each split as ROUTE.json. Outputs whose proxy cannot be asked for its split keep theirs in one too.
type Folder string

// Read returns the splits of the files.
func (f Folder) Read(context.Context) (map[string]State, error) {
	texts, err := readAll(string(f), ".json")
	states := map[string]State{}
	for route, text := range texts {
		if split, err := ParseJSON([]byte(text)); err == nil && split.Route == route {
			written, err := split.JSON() // differs if somebody edited the weights, which are derived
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
	return replace(filepath.Join(string(f), split.Route+".json"), string(data)+"\n")
}

// checkScriptFolder refuses a path that scripts, includes and commands of a socket would each have to quote in their own way.
func checkScriptFolder(path string) error {
	if strings.ContainsAny(path, " \t\n\"'\\;$#{}") {
		return fmt.Errorf("folder: the proxy cannot load %q; choose a path without spaces, quotes and any of \\ ; $ # { }", path)
	}
	return nil
}

// readAll returns the texts of the files whose names have a suffix, by the rest of the name.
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

// replace writes a file as a whole: whoever reads it sees the old text or the new one. Proxies read it as another user.
func replace(path, text string) error {
	beside, err := os.CreateTemp(filepath.Dir(path), ".hoist-*")
	if err != nil {
		return err
	}
	_, err = beside.WriteString(text)
	for _, step := range []func() error{func() error { return beside.Chmod(0o644) }, beside.Sync, beside.Close, func() error { return os.Rename(beside.Name(), path) }} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		_ = beside.Close()           // it may be closed
		_ = os.Remove(beside.Name()) // what matters is told
	}
	return err
}
