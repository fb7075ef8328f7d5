package gateway

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
)

// CheckTargets reports which targets are backends of every rule that hoist manages, and have a Service. It cannot tell for a backend of
// another kind, or for a Service that it cannot read.
func (o *output) CheckTargets(ctx context.Context, split *proxy.Split) (map[string]bool, error) {
	h, err := o.get(ctx, o.names[split.Route])
	if err != nil {
		return nil, err
	}
	has := map[string]bool{}
	for _, target := range split.Targets {
		only := *split
		only.Pieces = []model.RoutePiece{{Target: target}}
		changes, err := h.changes(&only)
		if err != nil {
			has[target] = false
			continue
		}
		named := changes[slices.IndexFunc(changes, func(c change) bool { return c.Name == target })]
		if exists, isKnown := o.findService(ctx, named.backend); isKnown {
			has[target] = exists
		}
	}
	return has, ctx.Err()
}
