package clustercmd

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// serverSources holds the names in the metrics_file of each server, by server name.
type serverSources map[string][]string

// listSources returns the metric sources of the addressed server and of the others that can be reached. Any of them may become the leader,
// which takes the measurements. compareServers reports those that cannot be reached.
func (d *diagnosis) listSources(ctx context.Context, n *remote.Node, s *hoistv1.ClusterStatusResponse) serverSources {
	sources := serverSources{}
	list := func(server string, peer *remote.Node) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if response, err := peer.Rollouts.ListMetricSources(ctx, &hoistv1.ListMetricSourcesRequest{}); err == nil {
			sources[server] = response.GetNames()
		} else {
			d.add(cluster.SeverityWarning, "hoist metric sources",
				"the metric sources of %s were not checked: %s", server, failure.From(err).Message)
		}
	}
	list(s.GetNodeName(), n)
	for _, m := range s.GetMembers() {
		if m.GetId() == s.GetNodeId() || m.GetHealth() != "alive" || m.GetApiAddr() == "" {
			continue
		}
		target := n.Target
		target.Addr, target.OnStale = m.GetApiAddr(), nil
		if _, err := remote.FetchMemberStatus(ctx, target, m); err != nil {
			continue
		}
		if peer, err := remote.Dial(target); err == nil { // FetchMemberStatus has dialed the same target
			list(m.GetName(), peer)
		}
	}
	return sources
}

// checkSources reports the templates, live rollouts and error budget of an environment that name a source which a server lacks. That is a
// problem if they are measuring or guard every write, and otherwise a warning.
func (d *diagnosis) checkSources(ctx context.Context, n *remote.Node, env *hoistv1.Environment, sources serverSources) {
	key := env.GetKey()
	check := func(severity, object string, names []string) {
		for _, name := range names {
			missingOn := slices.DeleteFunc(slices.Sorted(maps.Keys(sources)), func(server string) bool {
				return slices.Contains(sources[server], name)
			})
			if len(missingOn) > 0 {
				d.add(severity, "add the source to the metrics_file of every server",
					"%s in %s cannot measure: the metric source %q is missing on %s",
					object, key, name, strings.Join(missingOn, ", "))
			}
		}
	}
	unchecked := func(subject string, err error) {
		if err != nil {
			d.add(cluster.SeverityWarning, "hoist doctor, with a token that may read "+key,
				"the metric sources of the %s of %s were not checked: %s", subject, key, failure.From(err).Message)
		}
	}
	templates, err := n.Templates.List(ctx, &hoistv1.ListTemplatesRequest{Environment: key})
	unchecked("templates", err)
	policy := env.GetPolicy()
	guarded := policy.GetGuard() != "" && policy.GetGuard() != model.GuardOff
	for _, t := range templates.GetTemplates() {
		if guarded && (t.GetKey() == policy.GetGuardTemplate() || t.GetDefault() && policy.GetGuardTemplate() == "") {
			check(cluster.SeverityProblem, "the default guard (template "+t.GetKey()+")", sourceNames(t.GetPlan()))
		} else {
			check(cluster.SeverityWarning, "template "+t.GetKey(), sourceNames(t.GetPlan()))
		}
	}
	rollouts, err := n.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: key, Live: true})
	unchecked("rollouts", err)
	for _, r := range rollouts.GetRollouts() {
		response, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: key, Id: r.GetId()}) // the list has no plans
		unchecked("rollout "+r.GetId(), err)
		check(cluster.SeverityProblem, "rollout "+r.GetId()+" of flag "+r.GetFlag(), sourceNames(response.GetRollout().GetPlan()))
	}
	budget, err := n.Rollouts.GetBudget(ctx, &hoistv1.GetBudgetRequest{Environment: key})
	unchecked("error budget", err)
	if name := budget.GetBudget().GetSource(); name != "" {
		check(cluster.SeverityProblem, "the error budget", []string{name})
	}
}

// sourceNames returns the sorted names of the sources that the metrics and gates of a plan query. It skips the arguments and the
// target, whose field names are the author's.
func sourceNames(plan *structpb.Struct) []string {
	var names []string
	var walk func(v *structpb.Value)
	walk = func(v *structpb.Value) {
		for _, item := range v.GetListValue().GetValues() {
			walk(item)
		}
		for field, value := range v.GetStructValue().GetFields() {
			switch {
			case field == "source" && value.GetStringValue() != "":
				names = append(names, value.GetStringValue())
			case field != "args" && field != "target":
				walk(value)
			}
		}
	}
	walk(structpb.NewStructValue(plan))
	slices.Sort(names)
	return slices.Compact(names)
}
