package client

import (
	"context"
	"errors"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

// WithContext returns a view of the client whose getters attribute their evaluations to the request of ctx; see Middleware and
// CountRequest. The view shares everything else with c. If ctx has no request, its evaluations belong to none.
//
//	on := flags.WithContext(r.Context()).Bool("new-checkout", false, user)
func (c *Client) WithContext(ctx context.Context) *Client {
	if request := requestOf(ctx); c != nil && request != c.request {
		return &Client{c.clientState, request}
	}
	return c
}

// CountRequest runs a job as one request, and returns the job's error. The job must pass its own ctx to WithContext. If it returns an
// error or panics, it has failed, or is abandoned if ctx was canceled. For HTTP handlers use Middleware, which also sees their status.
func (c *Client) CountRequest(ctx context.Context, job func(ctx context.Context) error) error {
	c = c.orEmpty()
	c.reports.AnnounceRequestCounting()
	running, failed := &requestContext{Context: ctx}, true
	running.request.BeginJob(c.reports.Requests(), requestOf(ctx))
	defer func() {
		if failed && running.canceled() {
			running.request.Abandon()
		} else if failed {
			running.request.Fail()
		}
		running.request.End("")
	}()
	err := job(running)
	failed = err != nil
	return err
}

// FailRequest marks the request of ctx as failed, such as one that reports an error with status 200. It does nothing if ctx has no request.
func FailRequest(ctx context.Context) {
	if request := requestOf(ctx); request != nil {
		request.Fail()
	}
}

// assignRequest attributes an evaluation, and those of its prerequisites, to c.request.
func (c *Client) assignRequest(s *evaluator.Snapshot, flag *evaluator.Compiled, r *evaluator.Result, evalContext *evaluator.Context) {
	request, counts := c.request, c.reports.Requests()
	if counts == nil || !counts.Needed() {
		return
	}
	request.Evaluated(counts, flag, r, evalContext)
	s.VisitPrerequisites(flag, evalContext, func(prerequisite *evaluator.Compiled, r *evaluator.Result) {
		request.Evaluated(counts, prerequisite, r, evalContext)
	})
}

// requestContext is a context with a request. Unlike context.WithValue, it needs no allocation of its own.
type requestContext struct {
	context.Context
	request counter.Request
}

type requestContextKey struct{}

// Value implements context.Context.
func (c *requestContext) Value(key any) any {
	if key == (requestContextKey{}) {
		return &c.request
	}
	return c.Context.Value(key)
}

// requestOf returns the request of ctx, or nil.
func requestOf(ctx context.Context) *counter.Request {
	if ctx == nil {
		return nil
	}
	request, _ := ctx.Value(requestContextKey{}).(*counter.Request)
	return request
}

// canceled reports whether the caller has left. An error is then no failure, because handlers report the cancellation as an error.
func (c *requestContext) canceled() bool { return errors.Is(c.Err(), context.Canceled) }

func (c *requestContext) respond(status int) {
	c.request.Respond(status)
	if status/100 == 5 && !c.canceled() {
		c.request.Fail()
	}
}
