package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/examples"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// proxiedResult is the result of `hoist demo --traffic`.
type proxiedResult struct {
	Broken   release `json:"broken"`
	Repaired release `json:"repaired"`
}

// release describes a rollout as clients saw it, from its start until one second after the proxy applied its final state.
type release struct {
	Phase       string  `json:"phase"`
	StepPct     float64 `json:"stepPercent"` // highest weight reached
	Requests    int64   `json:"requests"`
	ServedByNew int64   `json:"metNewVersion"` // requests served by the new version, including errors
	Lost        int64   `json:"lost"`          // requests that reached neither version
}

func (r release) sharePct() float64 {
	return 100 * float64(r.ServedByNew) / float64(max(r.Requests, 1))
}

// runProxied rolls out a broken version behind a real proxy, and then a repaired one.
func runProxied(ctx context.Context, a *command.App, r *demonstration, dir string) error {
	ctx, fail := context.WithCancelCause(ctx)
	s := &site{app: a, node: r.children[0].Node, dir: dir, fail: fail}
	defer s.running.Wait()
	defer fail(nil)
	ctx, stop := context.WithTimeoutCause(ctx, 3*time.Minute, errors.New("the rollouts did not finish within three minutes"))
	defer stop()
	var result proxiedResult
	err := s.open(ctx, r.tokens.Admin)
	if err == nil {
		a.Notef("\nshop-v2 fails every third request")
		s.broken.Store(true)
		result.Broken, err = s.release(ctx, r.rate)
	}
	if err == nil {
		a.Notef("\nshop-v2 is repaired")
		s.broken.Store(false)
		result.Repaired, err = s.release(ctx, r.rate)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	return result.show(a)
}

// release runs the example plan to its end while sending requests.
func (s *site) release(ctx context.Context, rate int) (out release, err error) {
	plan, err := fs.ReadFile(examples.Files(), "proxies/plan.yaml")
	if err != nil {
		return out, err
	}
	started, err := command.Send(ctx, s.app, &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.StartRolloutResponse, error) {
			return s.node.Rollouts.Start(ctx, &hoistv1.StartRolloutRequest{Environment: s.node.Environment, Plan: string(plan), Write: o})
		})
	if err != nil {
		return out, err
	}
	stop, lastSeq := s.sendRequests(ctx, rate), uint64(0)
	err = s.app.FollowRollout(ctx, s.node, started.GetRollout().GetId(), false, func(r *hoistv1.Rollout) bool {
		out.Phase = r.GetPhase()
		for _, e := range r.GetEvents() {
			if e.GetSeq() > lastSeq {
				lastSeq, out.StepPct = e.GetSeq(), max(out.StepPct, e.GetWeight())
				s.app.Notef("  %s: %s at %s%s", r.GetId(), e.GetKind(), sentence.PercentCell(e.GetWeight()), rollbackReason(e))
			}
		}
		return true
	})
	err = errors.Join(err, s.awaitProxy(ctx))
	timing.SleepUntil(ctx, time.Now().Add(time.Second))
	out.Requests, out.ServedByNew, out.Lost = stop()
	return out, err
}

func rollbackReason(e *hoistv1.RolloutEvent) string {
	if e.GetKind() == "rolled_back" {
		return ": " + e.GetWhy()
	}
	return ""
}

// sendRequests sends requests for different users through the proxy until stop is called.
func (s *site) sendRequests(ctx context.Context, rate int) (stop func() (requests, metNew, lost int64)) {
	visiting, cancel := context.WithCancel(ctx)
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: canaryWorkers}}
	var requests, metNew, lost atomic.Int64
	var visitors sync.WaitGroup
	for range canaryWorkers {
		visitors.Go(func() {
			for next := time.Now(); visiting.Err() == nil &&
				timing.SleepUntil(visiting, next); next = next.Add(canaryWorkers * time.Second / time.Duration(rate)) {
				switch version, err := s.get(ctx, client, requests.Add(1)%canaryUsers); {
				case version == newVersion:
					metNew.Add(1)
				case err != nil || version != oldVersion:
					lost.Add(1)
				}
			}
		})
	}
	return func() (int64, int64, int64) {
		cancel()
		visitors.Wait()
		client.CloseIdleConnections()
		return requests.Load(), metNew.Load(), lost.Load()
	}
}

// get returns the name of the version that serves a user.
func (s *site) get(ctx context.Context, client *http.Client, user int64) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.front, nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("Cookie", fmt.Sprint("uid=customer-", user))
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(response.Body)
	return string(body), errors.Join(err, response.Body.Close())
}

// violations describes the failed checks, or returns "".
func (r proxiedResult) violations() string {
	var problems []string
	if r.Broken.Phase != "rolled_back" {
		problems = append(problems, "the broken version is "+r.Broken.Phase+" instead of rolled back")
	}
	if r.Repaired.Phase != "completed" {
		problems = append(problems, "the repaired version is "+r.Repaired.Phase+" instead of completed")
	}
	if r.Broken.sharePct() > r.Broken.StepPct+canaryTolerance {
		problems = append(problems,
			fmt.Sprintf("%.1f %% of requests reached the broken version, whose weight was %g %%", r.Broken.sharePct(), r.Broken.StepPct))
	}
	if lost := r.Broken.Lost + r.Repaired.Lost; lost > 0 {
		problems = append(problems, fmt.Sprintf("%s reached no version", english.Plural(int(lost), "request", "")))
	}
	return strings.Join(problems, "; ")
}

// show prints the result and returns an error if a check failed.
func (r proxiedResult) show(a *command.App) error {
	if a.Output != "json" {
		a.Print(
			"\nbroken    %s at %g %%; it received %d of %d requests (%.1f %%), counted until 1 s after the end\nrepaired  %s, %d requests\nlost      %d\n",
			r.Broken.Phase,
			r.Broken.StepPct,
			r.Broken.ServedByNew,
			r.Broken.Requests,
			r.Broken.sharePct(),
			r.Repaired.Phase,
			r.Repaired.Requests,
			r.Broken.Lost+r.Repaired.Lost,
		)
	} else if err := a.ShowJSON(r); err != nil {
		return err
	}
	if problems := r.violations(); problems != "" {
		return failure.New("check the servers' logs in the directory named above", "%s", problems)
	}
	return nil
}
