// Package failure defines the errors of commands: an exit code, a message, and a suggested next step. The last two are printed:
//
//	hoist: cannot listen on 127.0.0.1:7700: the address is in use
//	  try: --http 127.0.0.1:0 for any free port
package failure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// Exit codes. They are part of the interface: scripts branch on them.
const (
	ExitDone        = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitDenied      = 4
	ExitConflict    = 5  // the revision changed, or the current state forbids the action
	ExitRolledBack  = 6  // the rollout was aborted or rolled back, or a guard reverted the write
	ExitTimeout     = 7  // a wait timed out
	ExitDifferent   = 8  // diff found differences
	ExitUnavailable = 9  // no server is reachable, or there is no quorum
	ExitPaused      = 10 // a rollout or promotion waits for an operator, or a guard has no result
)

// Error is the error of a command: an exit code, a message, and a suggested next step. An empty Message prints nothing, as when diff has
// already shown its differences. Line breaks in Message are printed, so user text in it must be escaped, as New and Usage do.
type Error struct {
	Code    int
	Message string
	Try     string
	Cause   error // the error of the call, if callers inspect it, as after a lost connection; nil otherwise
}

func (e *Error) Error() string { return e.Message }

// Lines returns the message for printing with its line breaks.
func (e *Error) Lines() output.Lines { return output.Lines(e.Message) }

func (e *Error) Unwrap() error { return e.Cause }

// Usage returns a usage error that points to the command's help.
func Usage(cmd *cobra.Command, format string, args ...any) error {
	return &Error{Code: ExitUsage, Message: output.Sprintf(format, args...), Try: cmd.CommandPath() + " --help"}
}

// New returns an error with exit code 1. try is the suggested remedy: a command, an option, or a short phrase.
func New(try, format string, args ...any) error {
	return &Error{Code: ExitFailed, Message: output.Sprintf(format, args...), Try: try}
}

// Step returns a hint with a command and its purpose. The command has a line of its own, so that it can be pasted into any shell.
func Step(command, purpose string) string {
	return output.Escaped(command, "") + StepBreak + output.Escaped(purpose, "")
}

// StepBreak starts another line of a hint.
const StepBreak = "\n       "

// DidYouMean returns the end of a message that suggests a name, or "" if the name is empty.
func DidYouMean(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", name)
}

// From converts any error to the message and exit code of the process. A wrapped Error takes precedence at any depth, because it already
// explains its cause.
func From(err error) *Error {
	var f *Error
	if errors.As(err, &f) {
		return f
	}
	if partial, ok := errors.AsType[*PartialResponse](err); ok {
		f = From(partial.Rejection)
		if partial.isQuorumLost() {
			f.Message = "no quorum: " + f.Message
		}
		f.Message += "; " + partial.silence()
		return f
	}
	var exit *storage.ExitError
	if errors.As(err, &exit) {
		return &Error{Code: exit.Code, Message: exit.Detail}
	}
	var remote *connect.Error
	if errors.As(err, &remote) {
		return fromServer(remote)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &Error{Code: ExitTimeout, Message: "timed out", Try: "a longer --timeout, or hoist health"}
	}
	if errors.Is(err, context.Canceled) {
		return &Error{Code: ExitFailed, Message: "interrupted"}
	}
	return &Error{Code: ExitFailed, Message: output.Sprintf("%s", err)}
}

// fromServer maps the server's error code if it is known, and the Connect code otherwise.
func fromServer(err *connect.Error) *Error {
	info := client.Info(err)
	f := &Error{Code: ExitFailed, Message: serverMessage(err.Message(), info)}
	if known, ok := advice[info.GetCode()]; ok {
		f.Code, f.Try = known.code, known.try
	} else {
		f.applyConnectCode(err)
	}
	if slices.ContainsFunc(info.GetProblems(), func(p *hoistv1.Problem) bool { return p.GetCode() == "break-glass.reason" }) {
		f.Try = "the same command with --comment REASON"
	}
	f.Try = cmp.Or(output.Escaped(info.GetHint(), ""), f.Try) // the server's hint is more specific
	return f
}

// PermissionHint is the next step after a denial without a more specific hint. program.Run adapts it to the command and the caller.
const PermissionHint = "another --token, or ask an administrator for the permission"

// checkOutcome is the next step after a write whose outcome is unknown. The audit log lists every kind of write, including kills.
const checkOutcome = "hoist audit list shows whether the write was applied, once the cluster has a leader; " +
	"repeating it is safe for a kill, or with --if-revision"

// UnknownOutcome adds to the error of a write that the write may take effect nevertheless. It keeps the exit code. audited reports whether
// the audit log records the write.
func UnknownOutcome(err error, audited bool) error {
	f := *From(err)
	if f.Code == ExitTimeout {
		f.Message, f.Try = "timed out without a response", "hoist health, and check the current state before repeating the command"
	}
	if audited && f.Code != ExitUnavailable { // the hint of a connection error also covers a wrong address
		f.Try = checkOutcome
	}
	f.Message, f.Cause = f.Message+": the write may or may not take effect", err
	return &f
}

// advice maps each server error code to an exit code and a next step. try is empty if the server's message or hint covers it.
var advice = map[string]struct {
	code int
	try  string
}{
	"NO_QUORUM": {
		ExitUnavailable,
		"hoist doctor, which says how to recover; until then, users keep getting the flags as they were",
	},
	"NOT_LEADER":         {ExitUnavailable, "hoist cluster status; evaluations keep working meanwhile"},
	"READ_ONLY_DISK":     {ExitUnavailable, "free space on the leader's disk (hoist cluster status shows all disks); no restart is needed"},
	"NOT_READY":          {ExitUnavailable, ""},
	"UNKNOWN_OUTCOME":    {ExitFailed, checkOutcome},
	"BEHIND":             {ExitTimeout, "the same command again in a moment, or another server with --addr"},
	"CONFLICT":           {ExitConflict, ""},
	"ILLEGAL":            {ExitConflict, ""},
	"FROZEN":             {ExitConflict, "hoist env budget shows who froze it and until when; aborts and kills still work"},
	"EXISTS":             {ExitConflict, "set instead of create, or another key"},
	"ENV_PROTECTED":      {ExitConflict, "the same command with --change TITLE"},
	"RES_STATE":          {ExitConflict, ""},
	"PROM_STALE":         {ExitConflict, "hoist promotion validate ID, then have it approved again"},
	"PROM_DRIFT":         {ExitConflict, "hoist promotion drift ID shows the edits; rollback --force discards them"},
	"PERM_SELF_APPROVAL": {ExitDenied, "have another user approve it, with their own token"},
	"AUTH_TOKEN":         {ExitDenied, "another --token, or hoist login"},
	"AUTH_REQUIRED": {
		ExitDenied, "hoist login, HOIST_TOKEN=hst_… or --token; the first token of a new cluster comes from hoist token bootstrap",
	},
}

// applyConnectCode sets the exit code and hint from the Connect code. It handles errors whose hoist code is not in advice, or that have
// none, such as those of a proxy.
func (e *Error) applyConnectCode(err *connect.Error) {
	switch err.Code() {
	case connect.CodeNotFound:
		e.Code = ExitNotFound // program.Run adds the matching list command as the hint
	case connect.CodePermissionDenied, connect.CodeUnauthenticated:
		e.Code, e.Try = ExitDenied, PermissionHint
	case connect.CodeAborted, connect.CodeAlreadyExists, connect.CodeFailedPrecondition:
		e.Code, e.Try = ExitConflict, "check the current state, then repeat the command"
	case connect.CodeDeadlineExceeded:
		e.Code, e.Try = ExitTimeout, "a longer --timeout, or hoist health"
	case connect.CodeUnavailable:
		e.Code, e.Try = ExitUnavailable, "hoist health, another --addr, or start a server with: hoist dev"
	case connect.CodeResourceExhausted:
		if strings.HasPrefix(err.Message(), "message size") { // the Connect library rejects it, without a code of hoist
			e.Try = "a smaller request; a context can have 64 KiB, and a flag of over 1 MiB is edited with hoist export and hoist apply"
		}
	case connect.CodeCanceled:
		e.Message = "interrupted"
	}
}

// IsConnectionLost reports whether a connection broke during a request, so that the request may have been executed. A reset arrives with
// the code "canceled", so Lost checks the cause instead of the code.
func IsConnectionLost(err error) bool {
	return client.Info(err) == nil && slices.ContainsFunc([]error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE},
		func(end error) bool { return errors.Is(err, end) })
}

// IsConnectionRefused reports whether no connection could be established, so that the call certainly had no effect.
func IsConnectionRefused(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// HasNetworkOp reports whether err wraps a net.OpError of the operation, at any depth: the error of a proxy wraps that of its connection.
func HasNetworkOp(err error, op string) bool {
	network, ok := errors.AsType[*net.OpError](err)
	return ok && (network.Op == op || HasNetworkOp(network.Err, op))
}

// Unresponsive is the error of a call that was abandoned because its server hangs. If connected, the request may have arrived and Lost
// reports true; otherwise Refused does.
func Unresponsive(addr string, connected bool) error {
	cause := error(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	if connected {
		cause = io.ErrUnexpectedEOF
	}
	return &Error{Code: ExitUnavailable, Message: addr + " does not respond", Try: "hoist health --addr " + addr, Cause: cause}
}

// Unreachable explains the error of a call that never reached a server, or whose connection broke before the response. It returns other
// errors unchanged.
func Unreachable(addr string, err error) error {
	var explained *Error
	if errors.As(err, &explained) {
		return explained
	}
	if IsConnectionLost(err) {
		return &Error{Code: ExitUnavailable, Message: fmt.Sprintf("the connection to %s broke before the response was complete", addr),
			Try:   "the command again, then hoist cluster status; a server or a load balancer closed the connection, or the port is wrong",
			Cause: err}
	}
	var remote *connect.Error
	if errors.As(err, &remote) && remote.Code() == connect.CodeUnavailable && client.Info(err) == nil {
		reason := remote.Message() // keep only the last part of "dial tcp 127.0.0.1:7700: connect: connection refused"
		if i := strings.LastIndex(reason, ": "); i >= 0 {
			reason = reason[i+2:]
		}
		if HasNetworkOp(err, "proxyconnect") {
			return &Error{Code: ExitUnavailable, Message: fmt.Sprintf("cannot reach the proxy for %s: %s", addr, reason),
				Try: "correct HTTP_PROXY or HTTPS_PROXY, or add the host to NO_PROXY", Cause: err}
		}
		return &Error{Code: ExitUnavailable, Message: fmt.Sprintf("cannot reach a server at %s: %s", addr, reason),
			Try:   "check that the server is running and that --addr or HOIST_ADDR is correct, or start a local one with: hoist dev",
			Cause: err}
	}
	return err
}
