package command

import (
	"errors"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/transport/client"
)

// HistoryPoint is the value of an option that selects a point in the history: a revision, or else a time.
type HistoryPoint struct {
	Revision uint64
	Time     time.Time
}

// RequestValue returns the point in the format of HistoryService.
func (p HistoryPoint) RequestValue() string {
	if p.Revision > 0 {
		return strconv.FormatUint(p.Revision, 10)
	}
	return p.Time.UTC().Format(time.RFC3339Nano)
}

// Describe returns the point for output. selected is the revision that the server found for a time, or 0 if the time precedes all
// writes.
func (p HistoryPoint) Describe(selected uint64) string {
	if p.Revision > 0 {
		return "revision " + p.RequestValue()
	}
	if selected == 0 {
		return output.LocalTime(p.Time)
	}
	return output.LocalTime(p.Time) + " (revision " + strconv.FormatUint(selected, 10) + ")"
}

const HistoryPointHelp = "a time such as 14:00 or 2026-11-21T14:00:00Z, a duration ago such as 2h, or a revision"

// TimeSyntaxHint is for a caller who may have meant a number as a time.
const TimeSyntaxHint = "a number is a revision, so write a time as 14:00, or a duration ago as 2h"

// ParseHistoryPoint reads a bare integer as a revision, and anything else as a time.
func (a *App) ParseHistoryPoint(cmd *cobra.Command, option, text string) (HistoryPoint, error) {
	revision, err := strconv.ParseUint(text, 0, 64)
	if err == nil && revision > 0 {
		return HistoryPoint{Revision: revision}, nil
	}
	if at, timeErr := a.ReadTime(cmd, option, text, input.PastTime); err != nil && !errors.Is(timeErr, input.ErrTimeSyntax) {
		return HistoryPoint{Time: at}, timeErr
	}
	return HistoryPoint{}, failure.Usage(cmd, "invalid --%s %q: expected %s", option, text, HistoryPointHelp)
}

// HistoryError adds the remedy to the error of a call for a point in the history.
func HistoryError(err error, at HistoryPoint) error {
	if LacksHistoryService(err) {
		return failure.New("the address of a server, with --addr", "this address has no history, because it is an edge")
	}
	rejection := failure.From(err)
	if connect.CodeOf(err) == connect.CodeNotFound {
		rejection.Try = "hoist audit list, which shows the retained history"
	} else if client.Info(err).GetCode() != "BEHIND" {
		return err
	}
	if at.Revision > 0 {
		rejection.Try += "; " + TimeSyntaxHint
	}
	return rejection
}

// LacksHistoryService reports whether the call reached an edge.
func LacksHistoryService(err error) bool { return connect.CodeOf(err) == connect.CodeUnimplemented }
