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

// operator carries FlagSets from Kubernetes to hoist, and the results back.
type operator struct {
	store store
	app   *command.App
	hoist *remote.Node
	log   *slog.Logger
}

// firstPause follows an edit. Pauses double from there up to the interval, so a FlagSet that needs another one's segment follows soon.
const firstPause = 500 * time.Millisecond

// run reconciles all FlagSets after each edit and each pause, until ctx ends. It is sequential on purpose: two FlagSets cannot claim the
// same flag at once.
func (o *operator) run(ctx context.Context, interval time.Duration) {
	for pause := firstPause; ctx.Err() == nil; {
		pause = min(pause, interval)
		if o.pass(ctx, pause) {
			pause = firstPause
		} else {
			pause *= 2
		}
	}
}

// pass reconciles every FlagSet and then waits. It reports whether an edit ended the pause.
func (o *operator) pass(ctx context.Context, pause time.Duration) (edited bool) {
	sets, version, err := o.store.list(ctx)
	for _, set := range sets {
		if err := o.reconcile(ctx, set, sets); err != nil && ctx.Err() == nil {
			o.log.Warn("cannot update "+set.String()+"; trying again", "error", err)
		}
	}
	until := time.Now().Add(pause)
	waiting, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	if err == nil {
		edited, err = o.store.awaitEdit(waiting, version)
	}
	if err != nil && waiting.Err() == nil {
		o.log.Warn("cannot watch FlagSets; flags stay as they are", "error", err)
	}
	if !edited {
		timing.SleepUntil(ctx, until)
	}
	return edited
}

// reconcile applies one FlagSet and records how it went. It returns errors of Kubernetes; those of hoist go into the status.
func (o *operator) reconcile(ctx context.Context, set *flagSet, all []*flagSet) error {
	if !set.deleted() || !set.Spec.Prune {
		if err := o.store.setFinalizer(ctx, set, set.Spec.Prune); err != nil || set.deleted() {
			return err
		}
	} else if !slices.Contains(set.Finalizers, finalizer) {
		return nil // pruned already; another controller keeps it
	}
	before := set.Status
	message, err := o.apply(ctx, set, all)
	if err == nil && set.deleted() {
		return o.store.setFinalizer(ctx, set, false)
	}
	if ctx.Err() != nil && set.Status.Change == before.Change {
		return nil // that the operator stops says nothing about the FlagSet
	}
	ready := condition(message, err)
	ready.ObservedGeneration, set.Status.ObservedGeneration = set.Generation, set.Generation
	if !meta.SetStatusCondition(&set.Status.Conditions, ready) && set.Status.Change == before.Change && slices.Equal(set.Status.Managed, before.Managed) {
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
