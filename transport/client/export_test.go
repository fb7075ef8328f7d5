package client

import (
	"log/slog"

	"github.com/hoistflags/hoist/transport/internal/counter"
	"github.com/hoistflags/hoist/transport/internal/report"
)

// CountRequests makes a client from Serving count its requests, and returns their counter.
func (c *Client) CountRequests(logger *slog.Logger) *counter.RequestCounter {
	c.reports = report.New(report.Config{Flags: c.evaluated, Logger: logger})
	return c.reports.Requests()
}

// QueueEvents makes a client from Serving queue the exposures of experiments, as a client from Open does. It sends none.
func (c *Client) QueueEvents() {
	c.events = newReporter(c.evaluated, nil, slog.New(slog.DiscardHandler))
}

// CountInto makes a client from Serving count its evaluations, as a client from Open does.
func (c *Client) CountInto(counts *counter.Counter) *Client {
	c.counter = counts
	return c
}
