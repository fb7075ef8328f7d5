package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// clientFlag is an element of an OFREP bulk response.
type clientFlag struct {
	Key          string                     `json:"key"`
	Value        *evaluator.Value           `json:"value,omitempty"`
	Reason       evaluator.Reason           `json:"reason,omitempty"`
	Variant      string                     `json:"variant,omitempty"`
	Metadata     map[string]evaluator.Value `json:"metadata,omitzero"`
	ErrorCode    evaluator.ErrorCode        `json:"errorCode,omitempty"`
	ErrorDetails string                     `json:"errorDetails,omitempty"`
}

// ClientFlags evaluates all client-visible flags for server-side rendering. The result is the bootstrap value of the browser SDK: an OFREP
// bulk response, as a client token would receive it. It reveals no rules, and is safe inside a script element.
//
// ClientFlags records no exposures and calls no hooks, because the browser reports the flags that it reads. It fails if no flags have
// arrived, or if they are stale and Config.WhenStale is not ServeStale; render the page without a bootstrap value then.
func (c *Client) ClientFlags(evalContext *evaluator.Context) (json.RawMessage, error) {
	c = c.orEmpty()
	evalContext = cmp.Or(evalContext, &c.emptyContext)
	if c.closed.Load() {
		c.warnIfStale()
	}
	s := c.evaluated.Snapshot()
	if s.Epoch() == "" {
		return nil, errors.New(detailNotReady)
	}
	if c.whenStale != ServeStale && c.stale(c.Status()) {
		return nil, errors.New(detailStale)
	}
	flags := []clientFlag{}
	for _, flag := range s.Flags() {
		if flag.ClientVisible() && !flag.Archived() {
			r := s.Outcome(flag, evalContext)
			c.counter.Evaluated(flag, r.Variant, evalContext)
			flags = append(flags, newClientFlag(flag, r))
		}
	}
	return json.Marshal(map[string]any{
		"flags":    flags,
		"metadata": map[string]any{"hoist.epoch": s.Epoch(), "hoist.revision": s.Revision()},
	})
}

func newClientFlag(flag *evaluator.Compiled, r *evaluator.Result) clientFlag {
	if r.ErrorCode != "" {
		return clientFlag{Key: flag.Key(), ErrorCode: r.ErrorCode, ErrorDetails: errorDetail(r.ErrorCode)}
	}
	out := clientFlag{Key: flag.Key(), Reason: r.Reason, Variant: cmp.Or(r.Variant, "default"), Metadata: map[string]evaluator.Value{}}
	if r.HasValue {
		out.Value = &r.Value
	}
	if r.Reason == evaluator.ReasonPrerequisiteFailed {
		out.Reason = evaluator.ReasonDefault
	}
	for _, m := range flag.Metadata() {
		out.Metadata[m.Name] = m.Value
	}
	if strings.HasPrefix(r.Label, experimentLabelPrefix) {
		out.Metadata["hoist.label"] = evaluator.String(r.Label)
	}
	return out
}
