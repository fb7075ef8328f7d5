package proxy

import (
	"context"

	"github.com/hoistflags/hoist/fsm/model"
)

// Output is the driver of one proxy. A Keeper calls it from a single goroutine and decides which split is newer. An Output may also
// implement Counter and io.Closer.
type Output interface {
	// Read returns the proxy's state by route. After an error nothing is written, because the proxy may have a newer split.
	Read(ctx context.Context) (map[string]State, error)
	// Write activates a split so that it also survives a restart of the proxy. It is idempotent.
	Write(ctx context.Context, split *Split) error
}

// State is the state of one route on a proxy.
type State struct {
	Split      *Split             // the split that was written last, or nil
	Shares     []model.RouteShare // the active percentages; nil if unknown
	Stickiness string             // the stickiness of the split, as in model.RouteOutput
	Note       string             // describes features of the split that the proxy does not support
	Problem    error              // why the split is not active, if writing it again would not help
	Rewrite    bool               // the split has to be written again
	Editor     string             // who changed the weights after the split was written, if known

	Undercounts bool // its counts omit the requests for which it finds no usable host
}

// Counter is an Output whose proxy counts requests.
type Counter interface {
	// Count returns totals by target. Requests only decreases when the proxy restarts.
	Count(ctx context.Context) (map[string]Count, error)
}

// Count holds the request totals of one target.
type Count struct {
	Requests uint64 // completed requests
	Errors   uint64 // completed requests with an error response or without a response
	Pending  uint64 // a gauge: requests that are still waiting for the target's response
}

// Kind describes one type of proxy and creates its outputs.
type Kind struct {
	Needs []string // required settings
	Takes []string // optional settings, in addition to environment and routes
	// Open creates the files and servers that the proxy needs in order to start.
	Open func(Settings) (Output, error)
}

// Builtin returns this package's kinds by name. Kinds that need large libraries are in subpackages.
func Builtin() map[string]Kind {
	return map[string]Kind{
		"haproxy":             {Needs: []string{"folder", "socket"}, Open: openHAProxy},
		"nginx":               {Needs: []string{"folder", "status"}, Open: openNginx},
		"nginx-split-clients": {Needs: []string{"folder", "routes", "reload", "status"}, Open: openSplitClients},
		"file":                {Needs: []string{"folder"}, Open: func(s Settings) (Output, error) { return Folder(s.Folder), nil }},
		"webhook":             {Needs: []string{"folder", "url"}, Takes: []string{"secret_file", "secret_env"}, Open: openWebhook},
	}
}

// statesOf parses a proxy's split lines, by route. An invalid line counts as missing, so it is replaced.
func statesOf(lines map[string]string, keeps string) map[string]State {
	states := map[string]State{}
	for route, line := range lines {
		if split, err := ParseLine(route, line); err == nil {
			states[route] = State{Split: split, Shares: split.Shares(), Stickiness: keeps}
		}
	}
	return states
}
