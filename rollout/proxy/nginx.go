package proxy

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// nginx has a file for each route, which its script reads at each request. So a change needs no reload.
type nginx struct {
	nginxStatus
	folder string
}

//go:embed nginx.js
var nginxScript string

const routeFile = ".route"

// nginxInclude has the places for the folder and the address of the status.
const nginxInclude = `# Written by hoist. Include it under http: $hoist_target is the target of a request to the route $hoist_route.
js_import hoist from %s/hoist.js;
js_set $hoist_target hoist.target;

server {
	listen %s;
	access_log off;
	location / { js_content hoist.loaded; }
}
`

// nginxPatience bounds the question to nginx. A kill waits behind it, and does not need the answer.
const nginxPatience = time.Second

// openNginx writes the script and the file that nginx includes.
func openNginx(s Settings) (Output, error) {
	status, err := newNginxStatus(s)
	if err := cmp.Or(err, checkScriptFolder(s.Folder)); err != nil {
		return nil, err
	}
	return nginx{status, s.Folder}, errors.Join(
		replace(filepath.Join(s.Folder, "hoist.js"), strings.ReplaceAll(nginxScript, "ROUTES_FOLDER", s.Folder)),
		replace(status.include, fmt.Sprintf(nginxInclude, s.Folder, s.Status)))
}

// Read takes the splits from the files, so that they are written while nginx is down. They are in effect when nginx reads the same.
func (n nginx) Read(ctx context.Context) (map[string]State, error) {
	lines, err := readAll(n.folder, routeFile)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, nginxPatience)
	defer cancel()
	loaded, problem := n.loaded(ctx)
	states := statesOf(lines, model.KeepsPeople)
	for route, state := range states {
		if loaded[route] != lines[route] {
			state.Shares, state.Problem = nil, cmp.Or(problem, fmt.Errorf("nginx reads another folder; let it include %s, and reload it", n.include))
			states[route] = state
		}
	}
	return states, nil
}

// Write does not look for the targets: nginx tells nobody which upstreams it has.
func (n nginx) Write(_ context.Context, split *Split) error {
	return replace(filepath.Join(n.folder, split.Route+routeFile), split.Line()+"\n")
}
