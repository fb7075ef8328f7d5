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

// nginx writes one file per route. The njs script reads it on every request, so a change needs no reload.
type nginx struct {
	nginxStatus
	folder string
}

//go:embed nginx.js
var nginxScript string

const routeFile = ".route"

// nginxInclude is the format of the included configuration. Its arguments are the folder and the status address.
const nginxInclude = `# Written by hoist. Include it under http: $hoist_target is the target of a request to the route $hoist_route.
js_import hoist from %s/hoist.js;
js_set $hoist_target hoist.target;

server {
	listen %s;
	access_log off;
	location / { js_content hoist.loaded; }
}
`

// nginxStatusTimeout is the timeout of the status request. It is short because a kill waits behind that request without needing its result.
const nginxStatusTimeout = time.Second

// openNginx writes the script and the file that nginx includes.
func openNginx(s Settings) (Output, error) {
	status, err := newNginxStatus(s)
	if err := cmp.Or(err, checkScriptFolder(s.Folder)); err != nil {
		return nil, err
	}
	return nginx{status, s.Folder}, errors.Join(
		writeProxyFile(filepath.Join(s.Folder, "hoist.js"), strings.ReplaceAll(nginxScript, "ROUTES_FOLDER", s.Folder)),
		writeProxyFile(status.include, fmt.Sprintf(nginxInclude, s.Folder, s.Status)))
}

// Read takes the splits from the files, so that they are updated while nginx is down. A split counts as active once nginx reports the same
// one.
func (n nginx) Read(ctx context.Context) (map[string]State, error) {
	lines, err := readAll(n.folder, routeFile)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, nginxStatusTimeout)
	defer cancel()
	loaded, problem := n.loadedSplits(ctx)
	states := statesOf(lines, model.KeepsUsers)
	for route, state := range states {
		if loaded[route] != lines[route] {
			state.Shares, state.Problem =
				nil, cmp.Or(problem, fmt.Errorf("nginx reads another folder; let it include %s, and reload it", n.include))
			states[route] = state
		}
	}
	return states, nil
}

// Write does not verify the targets, because nginx does not expose its upstreams.
func (n nginx) Write(_ context.Context, split *Split) error {
	return writeProxyFile(filepath.Join(n.folder, split.Route+routeFile), split.Line()+"\n")
}
