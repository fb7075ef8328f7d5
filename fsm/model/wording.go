package model

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
)

// These helpers match those of fsm/wording.go. See "Message text" in fsm/DESIGN.md.

type origin = message.Origin

func textf(format string, args ...any) message.Text { return message.Format(format, args...) }

func recordf(format string, args ...any) string { return message.Record(format, args...) }

func withDetail[S message.Source](e *Error, detail S) *Error {
	e.Detail = message.Attach(e, message.Of(detail))
	return e
}

func problem[S message.Source](field, code string, text S) evaluator.Problems {
	p := evaluator.Problem{Field: field, Code: code}
	p.Message = message.Attach(&p, message.Of(text))
	return evaluator.Problems{p}
}
