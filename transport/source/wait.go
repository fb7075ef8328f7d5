package source

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// MinRevisionWait is how long a read waits for its minimum revision.
const MinRevisionWait = 2 * time.Second

// Await blocks until this server satisfies the read options, or returns an error with its current revision.
func Await(ctx context.Context, from Source, scope model.Scope, opts *hoistv1.ReadOptions) error {
	if opts == nil {
		return nil
	}
	if opts.GetConsistency() == hoistv1.Consistency_CONSISTENCY_LINEARIZABLE {
		if err := from.Current(ctx); err != nil {
			return err
		}
	}
	if epoch, revision := from.At(scope); opts.GetEpoch() != "" && opts.GetEpoch() != epoch {
		return RestoredError(opts.GetEpoch(), epoch, revision)
	}
	return AwaitRevision(ctx, from, scope, opts.GetMinRevision(), MinRevisionWait)
}

// AwaitRevision waits until the node has applied revision, at most for the given time.
func AwaitRevision(ctx context.Context, from Source, scope model.Scope, revision uint64, limit time.Duration) error {
	if _, applied := from.At(scope); applied >= revision {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := from.Await(bounded, scope, revision)
	// Report the caller's own deadline as such. BEHIND means that only this wait's limit expired.
	if err == nil || ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	_, applied := from.At(scope)
	return &model.Error{Kind: model.KindBehind, Op: "wait for revision", Target: FormatRevision(revision), Revision: applied, Err: err,
		Detail: "this server has applied " + FormatRevision(applied) + " so far; retry, or use another server"}
}

// FormatRevision formats a revision for an error or a header.
func FormatRevision(revision uint64) string { return strconv.FormatUint(revision, 10) }

// RestoredError returns the error for a request that specifies an epoch from before a restore.
func RestoredError(epoch, now string, revision uint64) *model.Error {
	return &model.Error{Kind: model.KindRestored, Op: "read epoch", Target: epoch, Revision: revision,
		Detail: "the cluster was restored from a backup and has epoch " + now + " now; discard cached data and read again"}
}

// FindEnvironment returns an environment, or a NOT_FOUND or NOT_READY error.
func FindEnvironment(state *fsm.State, scope model.Scope) (*fsm.Environment, error) {
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if ok {
		return env, nil
	}
	if state.Epoch() == "" {
		return nil, NotReadyError("")
	}
	return nil, problem.WithAdvice(
		problem.Lookup(model.ObjectEnvironment, scope.Environment, &model.Error{Kind: model.KindNotFound, Op: "find environment",
			Code: phrase.CodeUnknownEnvironment, Detail: "tenant " + scope.Tenant + " has " + phrase.UnknownEnvironment}),
		"`hoist env list` shows its environments",
	)
}

// ParsePosition reads "<epoch>.<revision>". Epochs hold no dot; the last one separates.
func ParsePosition(text string) (epoch string, revision uint64, ok bool) {
	dot := strings.LastIndexByte(text, '.')
	if dot <= 0 {
		return "", 0, false
	}
	revision, err := strconv.ParseUint(text[dot+1:], 10, 64)
	return text[:dot], revision, err == nil
}

// CaughtUp blocks until the source has caught up with its cluster, and returns NOT_READY if that takes too long.
func CaughtUp(ctx context.Context, from Source) *model.Error {
	if !from.Behind() {
		return nil
	}
	if err := from.CaughtUp(ctx); err != nil {
		return &model.Error{
			Kind:   apierror.KindNotReady,
			Err:    err,
			Detail: "this server is catching up with its cluster: retry in a moment, or use another server",
		}
	}
	return nil
}
