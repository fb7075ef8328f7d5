package proxy

import (
	"context"
	_ "embed"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// nginx has a file for each route, which its script reads at each request. So a file that was renamed into its place is in effect.
type nginx struct{ folder string }

//go:embed nginx.js
var nginxScript string

const routeFile = ".route"

// openNginx writes the script that nginx imports.
func openNginx(s Settings) (Output, error) {
	return nginx{s.Folder}, replace(filepath.Join(s.Folder, "hoist.js"), strings.ReplaceAll(nginxScript, "ROUTES_FOLDER", s.Folder))
}

// Read reads the files, as the script does.
func (n nginx) Read(context.Context) (map[string]State, error) {
	lines, err := readAll(n.folder, routeFile)
	return statesOf(lines, model.KeepsPeople), err
}

// Write does not look for the targets: nginx tells nobody which upstreams it has.
func (n nginx) Write(_ context.Context, split *Split) error {
	return replace(filepath.Join(n.folder, split.Route+routeFile), split.Line()+"\n")
}
