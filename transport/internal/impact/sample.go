package impact

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/source"
)

const contextsTopic = "contexts"

// Sample holds the recent contexts of a whole cluster.
type Sample struct {
	Contexts []source.RecentContext
	Gaps     []string // why contexts are missing
}

// serverSample is one server's response.
type serverSample struct {
	Contexts []source.RecentContext
	Skipped  bool
}

// ServeContexts lets the other servers read this server's recent contexts.
func ServeContexts(cluster peers.Cluster, places *source.ServedEnvironments) {
	cluster.HandleQuery(contextsTopic, func(_ context.Context, request []byte) ([]byte, error) {
		tenant, environment, _ := strings.Cut(string(request), "/")
		var sample serverSample
		if p := places.Find(model.Scope{Tenant: tenant, Environment: environment}); p != nil {
			if p.RecentContexts == nil {
				return nil, errors.New("keeps no contexts, because no_preview is set")
			}
			sample.Contexts, sample.Skipped = p.RecentContexts.Recent()
		}
		var response bytes.Buffer
		err := gob.NewEncoder(&response).Encode(sample)
		return response.Bytes(), err
	})
}

// GatherContexts merges the recent contexts of all servers. The result depends only on their responses, so every server computes the same.
// A user counts once, with the latest context. Contexts from client tokens come last, and never replace or displace the others.
func GatherContexts(ctx context.Context, cluster peers.Cluster, scope model.Scope) (out Sample) {
	responses, missing := cluster.QueryServers(ctx, contextsTopic, []byte(scope.Tenant+"/"+scope.Environment))
	for name, reason := range missing {
		out.Gaps = append(out.Gaps, "server "+name+" "+reason)
	}
	var all []source.RecentContext
	for name, response := range responses {
		var sample serverSample
		if gob.NewDecoder(bytes.NewReader(response)).Decode(&sample) != nil {
			out.Gaps = append(out.Gaps, "server "+name+" sent a response that cannot be read")
		} else if all = append(all, sample.Contexts...); sample.Skipped {
			out.Gaps = append(out.Gaps, "contexts that were invalid or larger than 2 KiB were skipped")
		}
	}
	slices.Sort(out.Gaps)
	out.Gaps = slices.Compact(out.Gaps)
	slices.SortFunc(all, func(a, b source.RecentContext) int {
		return cmp.Or(cmp.Compare(b.Seen, a.Seen), bytes.Compare(a.JSON, b.JSON), cmp.Compare(a.Application, b.Application))
	})
	users := make(map[string]bool, len(all))
	for _, clientToken := range []bool{false, true} {
		limit := len(out.Contexts) + source.MaxContexts
		for _, c := range all {
			if c.ClientToken == clientToken && !users[c.User] && len(out.Contexts) < limit {
				users[c.User], out.Contexts = true, append(out.Contexts, c)
			}
		}
	}
	return out
}
