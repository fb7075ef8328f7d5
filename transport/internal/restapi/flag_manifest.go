package restapi

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/flagmanifest"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// flagManifestRoute serves the OpenFeature CLI's flag manifest. The environment is in the path, because "openfeature pull" reads a
// manifest only from a URL that ends in .json.
func flagManifestRoute() rest.Route {
	return rest.On("GET "+configPath+"/environments/{key}/openfeature.json",
		auth.Permission{Verb: fsm.VerbReadConfig, ByApply: true}, flagManifest)
}

func flagManifest(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, r.Key); err != nil {
		return nil, err
	}
	env, err := source.FindEnvironment(r.State, r.Caller.Scope(r.Key))
	if err != nil {
		return nil, err
	}
	var flags []*evaluator.Flag
	for _, record := range env.Flags() {
		flags = append(flags, record.Flag())
	}
	return &rest.Reply{Value: flagmanifest.Of(flags)}, nil
}
