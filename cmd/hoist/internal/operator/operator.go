package operator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// operator applies FlagSets to hoist and reports the results in their status.
type operator struct {
	store store
	app   *command.App
	hoist *remote.Node
	log   *slog.Logger

	deletions deletionTimes
}

const (
	// firstPause is the delay after an edit. It doubles up to the interval, so a FlagSet that depends on another's segment is retried soon.
	firstPause = 500 * time.Millisecond
	// maxBackoff bounds the delay after a failed list or watch, during which edits go unnoticed.
	maxBackoff = 30 * time.Second
)

// run reconciles all FlagSets after each edit and each pause, until ctx ends. It is sequential on purpose: two FlagSets cannot claim the
// same flag at once.
func (o *operator) run(ctx context.Context, interval time.Duration) {
	for pause, backoff := firstPause, firstPause; ctx.Err() == nil; {
		pause, backoff = min(pause, interval), min(backoff, interval, maxBackoff)
		started := time.Now()
		switch edited, err := o.pass(ctx, pause); {
		case err != nil:
			if !errors.Is(err, errWatchEnded) {
				o.log.Warn("cannot watch FlagSets; flags are unchanged, retrying", "error", err)
			}
			timing.SleepUntil(ctx, started.Add(backoff)) // no delay after a watch that lasted long enough
			backoff *= 2
		case edited:
			pause, backoff = firstPause, firstPause
		default:
			pause, backoff = 2*pause, firstPause
		}
	}
}

// pass reconciles every FlagSet and then watches for at most pause. It reports whether a FlagSet was edited. An error means that the list
// or the watch failed, so an edit may have been missed.
func (o *operator) pass(ctx context.Context, pause time.Duration) (edited bool, err error) {
	sets, version, err := o.store.list(ctx)
	o.deletions = o.deletions.update(sets)
	for _, set := range sets {
		if err := o.reconcile(ctx, set, sets); err != nil && ctx.Err() == nil {
			o.log.Warn("cannot update "+set.String()+"; retrying", "error", err)
		}
	}
	watching, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	if err == nil {
		err = o.store.awaitEdit(watching, version)
	}
	if err != nil && watching.Err() != nil {
		return false, nil
	}
	return err == nil, err
}

// reconcile applies one FlagSet and records the result. It returns Kubernetes errors, and writes hoist errors to the status.
func (o *operator) reconcile(ctx context.Context, set *flagSet, all []*flagSet) error {
	if !set.deleted() || !set.Spec.Prune {
		if err := o.store.setFinalizer(ctx, set, set.Spec.Prune); err != nil || set.deleted() {
			return err
		}
	} else if !slices.Contains(set.Finalizers, finalizer) {
		return nil // already pruned; another controller's finalizer remains
	} else if mayPrune, err := o.checkDeletion(ctx, set); !mayPrune {
		return err
	}
	before := set.Status
	message, err := o.apply(ctx, set, all)
	if err == nil && set.deleted() {
		return o.store.setFinalizer(ctx, set, false)
	}
	if ctx.Err() != nil && set.Status.Change == before.Change {
		return nil // a shutdown of the operator must not mark the FlagSet as failed
	}
	ready := condition(message, err)
	ready.ObservedGeneration, set.Status.ObservedGeneration = set.Generation, set.Generation
	if !meta.SetStatusCondition(&set.Status.Conditions, ready) && set.Status.Change == before.Change &&
		slices.Equal(set.Status.Managed, before.Managed) {
		return nil
	}
	o.log.Info(set.String(), "ready", ready.Status, "reason", ready.Reason, "message", ready.Message)
	return o.store.saveStatus(context.WithoutCancel(ctx), set)
}

func condition(message string, err error) metav1.Condition {
	if err == nil {
		return metav1.Condition{Type: conditionReady, Status: metav1.ConditionTrue, Reason: "Applied", Message: message}
	}
	why, known := errors.AsType[notReady](err)
	if !known {
		why = notReady{"Failed", failure.From(err).Message}
	}
	return metav1.Condition{Type: conditionReady, Status: metav1.ConditionFalse, Reason: why.reason, Message: why.message}
}
