package clients

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

const queryTopic = "clients"

// State is the replicated state as one server has applied it.
type State interface {
	Live(tenant, environment string) (*evaluator.Live, bool)
	At(scope model.Scope) (epoch string, revision uint64)
}

// Directory provides the cluster-wide view of clients on a server. It is safe for concurrent use.
type Directory struct {
	registry *Registry
	cluster  peers.Cluster
	roster   *peers.Roster
	state    State
	tokens   func(tenant string) []*fsm.Token
	confirm  func(scope model.Scope, revision uint64)

	isOutOfScope func(scope model.Scope, t *fsm.Token, flag string) bool

	lostEdges      atomic.Pointer[map[model.Scope][]Client] // see WatchEdges
	serverFailedAt atomic.Pointer[time.Time]                // likewise
}

// NewDirectory returns a Directory and serves registry to the other servers. tokens lists a tenant's tokens, including revoked
// ones. confirm puts a confirmation request on an environment's streams. isOutOfScope reports whether a token's scope excludes a flag.
func NewDirectory(registry *Registry, cluster peers.Cluster, roster *peers.Roster, state State,
	tokens func(tenant string) []*fsm.Token, confirm func(scope model.Scope, revision uint64),
	isOutOfScope func(scope model.Scope, t *fsm.Token, flag string) bool,
) *Directory {
	d := &Directory{
		registry: registry, cluster: cluster, roster: roster, state: state, tokens: tokens, confirm: confirm, isOutOfScope: isOutOfScope,
	}
	cluster.HandleQuery(queryTopic, d.serveQuery)
	cluster.HandleQuery(exitsTopic, d.serveExits)
	cluster.HandleQuery(copiesTopic, d.serveCopies)
	cluster.HandleQuery(useCopiesTopic, d.serveUseCopies)
	return d
}

// MarkIncomplete makes the view partial until all clients have had time to report, as after a crash of this server. The uses
// of tokens are partial for a day.
func (d *Directory) MarkIncomplete() {
	d.registry.mu.Lock()
	defer d.registry.mu.Unlock()
	d.registry.lostAt, d.registry.usesLostAt = time.Now(), time.Now()
}

func (r *Registry) lostTime() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lostAt
}

// query requests a server's clients of one environment.
type query struct {
	Scope   model.Scope `json:"scope"`
	Epoch   string      `json:"epoch,omitempty"`
	Confirm uint64      `json:"confirm,omitempty"` // if not 0, the server asks the clients that may lack this revision to report

	OnlyEdges    bool `json:"onlyEdges,omitempty"`
	OnlyCounting bool `json:"onlyCounting,omitempty"`

	ByApplication bool `json:"byApplication,omitempty"` // with OnlyCounting: the uses of tokens instead of processes

	LostWithin time.Duration `json:"lostWithin,omitempty"` // if not 0, only the clients that may have been lost in this period
}

// serveQuery responds with a varint and a ReportUseRequest. The varint is the number of seconds for which the registry may lack clients
// after a crash or a restore. The report has the server's own position as its status.
func (d *Directory) serveQuery(_ context.Context, request []byte) ([]byte, error) {
	var q query
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, errors.New("cannot read the query")
	}
	// The position is read first: a client that subscribes after the list was made gets at least this revision.
	epoch, revision := d.state.At(q.Scope)
	report := &hoistv1.ReportUseRequest{}
	if _, exists := d.state.Live(q.Scope.Tenant, q.Scope.Environment); exists {
		e := d.registry.Environment(q.Scope)
		if q.Confirm > 0 && epoch == q.Epoch && revision >= q.Confirm && e.BeginConfirm(q.Confirm) {
			d.confirm(q.Scope, q.Confirm)
		}
		switch {
		case q.OnlyEdges:
			report.Downstream = e.edges()
		case q.ByApplication:
			report.Downstream = e.recentTokenUses()
			if lostAt := d.registry.usesLostTime(); time.Since(lostAt) <= tokenUseRetention {
				report.Downstream = append(report.Downstream, lostUse.status(false, lostAt))
			}
		case q.OnlyCounting:
			report.Downstream = e.countingClients()
		case q.LostWithin > 0:
			report.Downstream = e.suspectedLosses(q.LostWithin)
		default:
			report = e.asReport()
		}
	}
	report.Status = &hoistv1.ClientStatus{Epoch: epoch, Revision: revision}
	lostFor := max(retention-time.Since(d.registry.lostTime())+time.Second-1, 0) / time.Second
	return proto.MarshalOptions{}.MarshalAppend(binary.AppendUvarint(nil, uint64(lostFor)), report)
}

// view is the merged content of all registries.
type view struct {
	clients []*hoistv1.ClientStatus          // without those that have departed
	servers map[string]*hoistv1.ClientStatus // the position of each server that responded, by name
	ended   endedTokens
	partial []string
	absent  []string // the reasons in partial that concern a server which is down or has just come back
	lost    []Client // a placeholder for each server whose clients would still be listed as silent, had it not lost them

	hasMajority bool // most servers are not absent
}

// gather queries all servers. A client can be known to several: it may have moved, or a load balancer may spread its reports.
func (d *Directory) gather(ctx context.Context, q query) view {
	request, _ := json.Marshal(q)           // it has only strings and numbers
	if deadline, ok := ctx.Deadline(); ok { // leave time to report which server hangs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	responses, missing := d.cluster.QueryServers(ctx, queryTopic, request)
	v := view{servers: map[string]*hoistv1.ClientStatus{}, ended: d.findEndedTokens(q.Scope.Tenant)}
	for _, m := range d.roster.Departed(responses, missing, time.Now().Add(-retention)) {
		v.lost = append(v.lost, lostClients(m.Name, "the server was removed or replaced", time.Since(m.Seen)))
	}
	for name, reason := range missing {
		v.absent = append(v.absent, "server "+name+" "+reason)
	}
	var merged map[identity]*hoistv1.ClientStatus
	for name, response := range responses {
		var report hoistv1.ReportUseRequest
		lostFor, n := binary.Uvarint(response)
		if n <= 0 || proto.Unmarshal(response[n:], &report) != nil {
			v.partial = append(v.partial, "server "+name+" sent a response that cannot be read")
			continue
		}
		sinceRestart := retention - time.Duration(lostFor)*time.Second
		if partialFor := (silentAfter - sinceRestart) / time.Second; partialFor > 0 {
			v.absent = append(v.absent, fmt.Sprintf(
				"server %s restarted or was restored without its list of clients, which is complete again in %ds", name, partialFor))
		} else if lostFor > 0 {
			v.lost = append(v.lost, lostClients(name, "the server restarted or was restored without its list of clients", sinceRestart))
		}
		if report.GetDownstreamIncomplete() {
			v.partial = append(v.partial,
				fmt.Sprintf("server %s or one of its edges has reached the limit of %d clients", name, maxClients))
		}
		v.servers[name] = report.GetStatus()
		if merged == nil {
			merged = make(map[identity]*hoistv1.ClientStatus, len(report.GetDownstream()))
		}
		for _, s := range report.GetDownstream() {
			merged[identityOf(s)] = merge(merged[identityOf(s)], s)
		}
	}
	v.clients = d.withoutDeparted(q.Scope, v.ended, slices.AppendSeq(make([]*hoistv1.ClientStatus, 0, len(merged)), maps.Values(merged)))
	v.partial, v.hasMajority = append(v.partial, v.absent...), 2*len(v.absent) < len(responses)+len(missing)
	slices.Sort(v.partial)
	return v
}

// merge combines what two servers know of one client. a may be nil.
func merge(a, b *hoistv1.ClientStatus) *hoistv1.ClientStatus {
	if a == nil {
		return b
	}
	if b.GetSequence() > a.GetSequence() || b.GetSequence() == a.GetSequence() && b.GetAgeMs() < a.GetAgeMs() {
		a, b = b, a
	}
	a.AgeMs, a.KnownMs = min(a.GetAgeMs(), b.GetAgeMs()), max(a.GetKnownMs(), b.GetKnownMs())
	if ms := b.GetDisconnectedMs(); ms > 0 && (ms < a.GetDisconnectedMs() || a.GetDisconnectedMs() == 0) {
		a.DisconnectedMs = ms
	}
	if a.GetVia() == "" && b.GetVia() == "" { // an edge reports the same streams to every server
		a.Connections += b.GetConnections()
	} else { // a server that the edge has left reports none
		a.Connections = max(a.GetConnections(), b.GetConnections())
	}
	return a
}

// List is the cluster-wide list of an environment's clients.
type List struct {
	Clients []Client
	Partial []string // why clients may be missing; empty if the list is complete
}

// Connected returns the clients that were heard from within the last minute, without their states. It waits at most 2 s.
func (d *Directory) Connected(ctx context.Context, scope model.Scope) List {
	v := d.gather(ctx, query{Scope: scope})
	list := List{Partial: v.partial}
	for _, s := range v.clients {
		if c := clientOf(s); c.Heard <= silentAfter {
			list.Clients = append(list.Clients, c)
		}
	}
	sortClients(list.Clients)
	return list
}
