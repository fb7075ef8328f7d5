package wire

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeRoute converts a route's definition to a message.
func EncodeRoute(env *fsm.Environment, r *model.Route) *hoistv1.Route {
	m := &hoistv1.Route{
		Key:         r.Key,
		Flag:        r.Flag,
		User:        r.User,
		Environment: env.Key(),
		UpdatedBy:   EncodeActor(r.UpdatedBy),
		UpdatedAt:   millis(r.UpdatedAt),
		Revision:    r.Revision,
	}
	for _, t := range r.Targets {
		m.Targets = append(m.Targets, &hoistv1.RouteTarget{Variant: t.Variant, Target: t.Target})
	}
	for _, x := range r.Matches {
		m.Matches = append(m.Matches, &hoistv1.RouteMatch{On: x.On, Value: x.Value, Variant: x.Variant})
	}
	return m
}

// EncodeRouteStatus is like EncodeRoute but adds the desired split and the status of each proxy.
func EncodeRouteStatus(env *fsm.Environment, r *model.Route) *hoistv1.Route {
	m := EncodeRoute(env, r)
	m.FallbackTargets = r.Fallbacks
	split, since, err := r.DesiredSplit(env.Snapshot())
	if err != nil {
		m.Problem = err.Error()
	} else {
		m.Wanted, m.WantedSince, m.AnonymousTarget = encodeShares(split.Shares()), since, split.Nobody
	}
	if every := r.CountEvery(env.LiveRollouts()); every > 0 {
		m.CountEvery = durationpb.New(every.Of())
	}
	for i := range r.Outputs {
		o := &r.Outputs[i]
		m.Outputs = append(m.Outputs, &hoistv1.RouteOutput{
			Name:       o.Name,
			Kind:       o.Kind,
			Revision:   o.Revision,
			Applied:    encodeShares(o.Shares),
			Problem:    o.Lacks(m.GetWantedSince()),
			Note:       o.Note,
			ReportedAt: timestampOrNil(o.At),

			Keeps:     o.Stickiness,
			HasTarget: o.HasTarget,
			Traffic:   encodeTraffic(o.Traffic),
		})
	}
	return m
}

func encodeShares(shares []model.RouteShare) (out []*hoistv1.RouteShare) {
	for _, s := range shares {
		out = append(out, &hoistv1.RouteShare{Target: s.Target, Percent: float64(s.Share) / 1000})
	}
	return out
}

// DecodeRoute converts the operator-defined fields of a route, and ignores server-set fields.
func DecodeRoute(m *hoistv1.Route) *model.RoutePlan {
	p := &model.RoutePlan{Key: m.GetKey(), Flag: m.GetFlag(), User: m.GetUser()}
	for _, t := range m.GetTargets() {
		p.Targets = append(p.Targets, model.RouteTarget{Variant: t.GetVariant(), Target: t.GetTarget()})
	}
	for _, x := range m.GetMatches() {
		p.Matches = append(p.Matches, model.RouteMatch{On: x.GetOn(), Value: x.GetValue(), Variant: x.GetVariant()})
	}
	return p
}

// EncodeRouteReport converts a proxy's route status to a message.
func EncodeRouteReport(r fsm.RouteReport) *hoistv1.RouteReport {
	return &hoistv1.RouteReport{
		Route: r.Route,
		Output: &hoistv1.RouteOutput{Name: r.Name, Kind: r.Kind, Revision: r.Revision, Applied: encodeShares(r.Shares),
			Problem: r.Problem, Note: r.Note, Keeps: r.Stickiness, Traffic: encodeTraffic(r.Traffic), HasTarget: r.HasTarget},
	}
}

// DecodeRouteReport converts an edge's report of a proxy's route status.
func DecodeRouteReport(m *hoistv1.RouteReport) (fsm.RouteReport, error) {
	o := m.GetOutput()
	r := fsm.RouteReport{
		Route: m.GetRoute(),
		RouteOutput: model.RouteOutput{Name: o.GetName(), Kind: o.GetKind(), Revision: o.GetRevision(), Problem: o.GetProblem(),
			Note: o.GetNote(), Stickiness: o.GetKeeps(), Traffic: decodeTraffic(o.GetTraffic()), HasTarget: o.GetHasTarget()},
	}
	for _, s := range o.GetApplied() {
		share, err := decodePercent("/output/applied", s.GetPercent())
		if err != nil {
			return r, err
		}
		r.Shares = append(r.Shares, model.RouteShare{Target: s.GetTarget(), Share: share})
	}
	return r, nil
}

func encodeTraffic(t *model.RouteTraffic) *hoistv1.RouteTraffic {
	if t == nil {
		return nil
	}
	m := &hoistv1.RouteTraffic{Until: millis(t.Until), Problem: t.Problem}
	for _, c := range t.Counts {
		m.Counts = append(m.Counts, &hoistv1.RouteCount{Target: c.Target, Requests: c.Requests, Errors: c.Errors})
	}
	return m
}

func decodeTraffic(m *hoistv1.RouteTraffic) *model.RouteTraffic {
	if m == nil {
		return nil
	}
	t := &model.RouteTraffic{Until: m.GetUntil().AsTime().UnixMilli(), Problem: m.GetProblem()}
	for _, c := range m.GetCounts() {
		t.Counts = append(t.Counts, model.RouteCount{Target: c.GetTarget(), Requests: c.GetRequests(), Errors: c.GetErrors()})
	}
	return t
}
