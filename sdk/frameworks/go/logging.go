package main

import (
	"context"
	"log/slog"

	hoist "github.com/hoistflags/hoist/transport/client"
)

type failOnError struct{ slog.Handler }

func (f failOnError) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelError {
		hoist.FailRequest(ctx)
	}
	return f.Handler.Handle(ctx, record)
}

func (f failOnError) WithAttrs(attrs []slog.Attr) slog.Handler {
	return failOnError{f.Handler.WithAttrs(attrs)}
}

func (f failOnError) WithGroup(name string) slog.Handler {
	return failOnError{f.Handler.WithGroup(name)}
}
