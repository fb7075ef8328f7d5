// This file implements "hoist bench fanout --confirm".

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// meanReportInterval is the mean time between two periodic reports of an SDK.
const meanReportInterval = 22500 * time.Millisecond

// confirmOptions holds the options of the benchmark.
type confirmOptions struct {
	flags, rounds, edges int
	reportConnections    int // shared by the clients of a server or edge; 0: one for each client
}

// confirmResult holds the results for one client count. The costs are those of the server.
type confirmResult struct {
	Subscribers int     `json:"subscribers"`
	Edges       int     `json:"edges"`
	P50         float64 `json:"confirmP50Ms"` // from before the kill until the wait returns
	P99         float64 `json:"confirmP99Ms"`
	CPU         float64 `json:"reportCpuPercent"` // of one core
	Memory      float64 `json:"reportBytesPerSubscriber"`
}

func benchConfirm(ctx context.Context, a *command.App, sizes []int, o confirmOptions) error {
	var all []confirmResult
	v := output.View{Header: []string{"SUBSCRIBERS", "EDGES", "CONFIRM P50 MS", "CONFIRM P99 MS", "REPORTS % OF A CORE", "REPORTS KB EACH"}}
	for _, size := range sizes {
		a.Notef("%s …", english.Plural(size, "subscriber", ""))
		m, err := measureConfirm(ctx, a, size, o)
		if err != nil {
			return err
		}
		cost := []string{"-", "-"} // too noisy to report for few subscribers
		if size >= 1000 {
			cost = []string{fmt.Sprintf("%.1f", m.CPU), fmt.Sprintf("%.1f", m.Memory/1000)}
		}
		all = append(all, m)
		v.Rows = append(v.Rows,
			append([]string{fmt.Sprint(size), fmt.Sprint(o.edges), fmt.Sprintf("%.0f", m.P50), fmt.Sprintf("%.0f", m.P99)}, cost...))
	}
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	return a.Show(v)
}

// measureConfirm measures one client count. The baseline for memory, subscribers that do not report, gets a
// server of its own: the Go runtime sizes new goroutine stacks by those it
// has seen, so a second set of subscribers on one server needs more memory whether or not it reports.
func measureConfirm(ctx context.Context, a *command.App, size int, o confirmOptions) (confirmResult, error) {
	baseline, err := runSubscribers(ctx, a, size, o, false)
	if err != nil {
		return confirmResult{}, err
	}
	m, err := runSubscribers(ctx, a, size, o, true)
	if err != nil {
		return confirmResult{}, err
	}
	q := timing.QuantilesOf(m.times)
	return confirmResult{Subscribers: size, Edges: o.edges, P50: q.P50, P99: q.P99,
		CPU: 100 * m.cost.cpu / meanReportInterval.Seconds(), Memory: (m.cost.heap - baseline.cost.heap) / float64(size)}, nil
}

// subscriberRun holds the measurements of one server.
type subscriberRun struct {
	cost  resourceUsage   // see measureReports and liveHeap
	times []time.Duration // from each kill to its confirmation; empty if the subscribers do not report
}

// runSubscribers starts a server and its edges, and measures them with size subscribers.
func runSubscribers(ctx context.Context, a *command.App, size int, o confirmOptions, reporting bool) (m subscriberRun, err error) {
	children, stop, err := processes.Start(1, "")
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	server := children[0]
	content := generateFlags(o.flags)
	if err := loadContent(ctx, a, server.Node, content); err != nil {
		return m, err
	}
	addresses := []string{server.HTTP}
	if o.edges > 0 {
		addresses = nil
	}
	for i := range o.edges {
		edge, startErr := server.StartEdge(fmt.Sprint("edge-", i+1), "")
		if startErr != nil {
			return m, startErr
		}
		defer func() { err = errors.Join(err, edge.Kill()) }()
		addresses = append(addresses, edge.HTTP)
	}
	if err := awaitClients(ctx, server, o.edges); err != nil { // the edges have their flags
		return m, err
	}
	clients := newReportingClients(addresses, o.reportConnections, content.Flags)
	defer clients.closeAll()
	if err := clients.subscribe(ctx, size, reporting); err != nil {
		return m, err
	}
	if reporting {
		m.cost.cpu, err = measureReports(ctx, server, clients)
		if err != nil {
			return m, errors.Join(err, clients.failure())
		}
	}
	m.cost.heap, err = liveHeap(ctx, server)
	if err != nil || !reporting {
		return m, errors.Join(err, clients.failure())
	}
	for _, client := range clients.clients { // the measurement took so long that the first clients could count as silent
		if err := client.report(nil); err != nil {
			return m, err
		}
	}
	if err := awaitClients(ctx, server, size+o.edges); err != nil {
		return m, err
	}
	for range o.rounds {
		elapsed, err := killAndConfirm(ctx, server, content.Flags[0].Key, size+o.edges)
		if err != nil {
			return m, errors.Join(err, clients.failure())
		}
		m.times = append(m.times, elapsed)
	}
	return m, clients.failure()
}

// awaitClients waits until the server lists count clients as current.
func awaitClients(ctx context.Context, server *processes.Server, count int) error {
	for deadline := time.Now().Add(time.Minute); ; {
		response, err := server.Node.Delivery.ListClients(ctx, &hoistv1.ListClientsRequest{Limit: 1})
		if err != nil || int(response.GetCounts().GetCurrent()) == count {
			return err
		}
		if time.Now().After(deadline) || !timing.SleepUntil(ctx, time.Now().Add(20*time.Millisecond)) {
			return fmt.Errorf("expected %d current clients, but the server has %v", count, response.GetCounts())
		}
	}
}

// reportWindow is the interval of progress marks, so every window of this length contains the same background work.
const reportWindow = 2 * time.Second

// measureReports returns the server's CPU seconds for one periodic report of each client, sent at the rate of 10,000 SDKs. Windows with
// reports alternate with windows without, whose CPU time is subtracted.
func measureReports(ctx context.Context, server *processes.Server, clients *reportingClients) (cpu float64, err error) {
	const pause = meanReportInterval / 10_000
	last, err := readUsage(ctx, server)
	if err != nil {
		return 0, err
	}
	window := func(senders []*subscriber) (float64, error) {
		end := time.Now().Add(reportWindow)
		if err := clients.reportEach(ctx, senders, pause); err != nil {
			return 0, err
		}
		if !timing.SleepUntil(ctx, end) {
			return 0, ctx.Err()
		}
		before := last
		last, err = readUsage(ctx, server)
		return last.cpu - before.cpu, err
	}
	for senders := range slices.Chunk(clients.clients, int(reportWindow/pause)) {
		withReports, err := window(senders)
		if err != nil {
			return 0, err
		}
		withoutReports, err := window(nil)
		if err != nil {
			return 0, err
		}
		cpu += withReports - withoutReports
	}
	return cpu, nil
}

// liveHeap returns the bytes on the server's heap after a garbage collection.
func liveHeap(ctx context.Context, server *processes.Server) (float64, error) {
	for range 2 { // a sync.Pool releases its objects only in the second collection
		response, err := server.Node.Get(ctx, "/debug/pprof/heap?gc=1")
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			return 0, err
		}
	}
	collected, err := readUsage(ctx, server)
	return collected.heap, err
}

// killAndConfirm kills a flag, waits for count clients to confirm, and undoes the kill.
func killAndConfirm(ctx context.Context, server *processes.Server, key string, count int) (time.Duration, error) {
	var elapsed time.Duration
	for _, kill := range []bool{true, false} {
		began := time.Now()
		var written *hoistv1.FlagReceipt
		var err error
		if kill {
			written, err = server.Node.Flags.Kill(ctx, &hoistv1.KillRequest{Key: key})
		} else {
			written, err = server.Node.Flags.Unkill(ctx, &hoistv1.UnkillRequest{Key: key})
		}
		if err != nil {
			return 0, err
		}
		response, err := server.Node.Delivery.Wait(ctx, &hoistv1.WaitForDeliveryRequest{
			Epoch:     written.GetReceipt().GetEpoch(),
			Revision:  written.GetReceipt().GetRevision(),
			Flags:     []string{key},
			TimeoutMs: 30_000,
		})
		if err != nil {
			return 0, err
		}
		if !response.GetConfirmed() || int(response.GetCounts().GetCurrent()) != count {
			return 0, fmt.Errorf("expected %d confirmations within 30 s, but the server has %v", count, response.GetCounts())
		}
		if kill {
			elapsed = time.Since(began)
		}
	}
	return elapsed, nil
}
