package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// Shape of the event load.
const (
	batchEvents  = 100
	batchUsers   = 90 // the remaining events are purchases
	eventSenders = 3  // connections; below the server's limit on concurrent batches, so that none is rejected
)

// eventServer is a server process with a running experiment.
type eventServer struct {
	*processes.Server
	evaluations target // evaluates a flag outside the experiment
	assignments *evaluator.Snapshot
	batchCount  int // batches generated so far; each has new users
}

func startEventServer(ctx context.Context, a *command.App) (_ *eventServer, stop func() error, err error) {
	dir, err := os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return nil, nil, fmt.Errorf("creating the server's directory: %w", err)
	}
	all, err := processes.New(dir, 1)
	stop = func() error { return errors.Join(processes.StopAll(all), os.RemoveAll(dir)) }
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	s := &eventServer{Server: all[0]}
	if err := s.startExperiment(ctx, a); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return s, stop, nil
}

// startExperiment starts the process and the experiment. Requests carry tokens, as in production.
func (s *eventServer) startExperiment(ctx context.Context, a *command.App) error {
	s.NeedsTokens = true
	if err := s.Start(); err != nil {
		return err
	}
	if _, err := processes.MakeTokens(ctx, []*processes.Server{s.Server}); err != nil {
		return err
	}
	if err := loadContent(ctx, a, s.Node, fsm.Content{Flags: workloads()}); err != nil {
		return err
	}
	users := &evaluationOptions{users: 1000, context: `{"country":"NL"}`}
	s.evaluations = endpoint{addr: s.HTTP, header: bearerLine(s.EvaluationToken)}.target("evaluations",
		"/ofrep/v1/evaluate/flags/five-rules", "application/json", "", users.bodies())
	api, env := s.Node.Experiments, s.Node.Environment
	if _, err := api.PutMetric(ctx, &hoistv1.PutMetricRequest{Environment: env,
		Metric: &hoistv1.Metric{Key: "sales", Kind: "rate", Event: "purchase", Good: "up", Window: "168h"}}); err != nil {
		return err
	}
	experiment := &hoistv1.Experiment{
		Key: "bench", Flag: "static", Metric: "sales",
		Arms: []*hoistv1.ExperimentArm{{Variant: "on", Weight: 50}, {Variant: "off", Weight: 50}},
	}
	if _, err := api.Put(ctx, &hoistv1.PutExperimentRequest{Environment: env, Experiment: experiment}); err != nil {
		return err
	}
	if _, err := api.Move(ctx, &hoistv1.MoveExperimentRequest{Environment: env, Key: "bench", Move: "start"}); err != nil {
		return err
	}
	sdk, err := client.Open(ctx, client.Config{Addr: "http://" + s.HTTP, Token: s.EvaluationToken, Environment: env, NoUseReport: true})
	if err != nil {
		return err
	}
	s.assignments = sdk.Snapshot()
	return sdk.Close()
}

// batches builds requests for users that the server has not seen.
func (s *eventServer) batches(count int) (requests [][]byte) {
	for range count {
		s.batchCount++
		var exposures, outcomes []string
		for i := range batchUsers {
			user := fmt.Sprintf("user-%d-%d", s.batchCount, i)
			variant := s.assignments.Evaluate("static", evaluator.NewContext(user)).Variant
			exposures = append(exposures,
				fmt.Sprintf(`{"flag":"static","variant":%q,"label":"experiment/bench","units":{"targetingKey":%q}}`, variant, user))
			if i < batchEvents-batchUsers {
				outcomes = append(outcomes, fmt.Sprintf(`{"event":"purchase","value":20,"id":%q,"units":{"targetingKey":%[1]q}}`, user))
			}
		}
		body := fmt.Appendf(nil, `{"exposures":[%s],"outcomes":[%s]}`, strings.Join(exposures, ","), strings.Join(outcomes, ","))
		requests = append(requests, rawPostWithHeader(bearerLine(s.EvaluationToken), "/api/v1/events", "application/json", body))
	}
	return requests
}

// send sends each request once and returns the total duration.
func (s *eventServer) send(ctx context.Context, requests [][]byte, interval time.Duration) (time.Duration, error) {
	t := target{addr: s.HTTP}
	var connections [eventSenders]net.Conn
	var readers [eventSenders]*bufio.Reader
	for i := range eventSenders {
		connection, err := t.dial(ctx)
		if err != nil {
			return 0, err
		}
		defer func() { _ = connection.Close() }() // all responses have been read
		connections[i], readers[i] = connection, bufio.NewReader(connection)
	}
	began := time.Now()
	err := runOnSchedule(ctx, len(requests), interval, func(sender, batch int) error {
		if _, err := connections[sender].Write(requests[batch]); err != nil {
			return err
		}
		_, err := t.readResponse(readers[sender], io.Discard)
		return err
	})
	return time.Since(began), err
}

// fill sends users at the maximum rate. All of them remain within their metric window, so the server keeps each in memory.
func (s *eventServer) fill(ctx context.Context, users int) (perSecond, bytesEach float64, err error) {
	requests := s.batches(users / batchUsers)
	before, err := s.liveHeap(ctx)
	if err != nil {
		return 0, 0, err
	}
	elapsed, err := s.send(ctx, requests, 0)
	if err != nil {
		return 0, 0, err
	}
	after, err := s.liveHeap(ctx)
	return float64(len(requests)*batchEvents) / elapsed.Seconds(), (after - before) / float64(len(requests)*batchUsers), err
}

// checkAllCounted returns an error if the server skipped events, which would inflate the measured throughput.
func (s *eventServer) checkAllCounted(ctx context.Context) error {
	counted, err := s.metric(ctx, `hoist_events_total{result="counted"}`)
	if sent := s.batchCount * batchEvents; err == nil && int(counted) != sent {
		return fmt.Errorf("the server counted %.0f of %d events", counted, sent)
	}
	return err
}

// liveHeap returns the server's heap size after two garbage collections. A sync.Pool keeps its objects through the first.
func (s *eventServer) liveHeap(ctx context.Context) (float64, error) {
	for range 2 {
		if _, err := s.get(ctx, "/debug/pprof/heap?gc=1"); err != nil {
			return 0, err
		}
	}
	return s.metric(ctx, "go_memstats_heap_alloc_bytes")
}

// metric reads one series from the server's /metrics endpoint.
func (s *eventServer) metric(ctx context.Context, series string) (float64, error) {
	page, err := s.get(ctx, "/metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(page) {
		if value, ok := strings.CutPrefix(line, series+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("the server does not export the metric %s on this system", series)
}

func (s *eventServer) get(ctx context.Context, path string) (string, error) {
	request := fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: localhost\r\n%s\r\n", path, bearerLine(s.Node.Target.Token))
	response, err := target{addr: s.HTTP, requests: func(int) [][]byte { return [][]byte{request} }}.sendOnce(ctx)
	return string(response.body), err
}
