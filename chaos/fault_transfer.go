package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// transferrer is a World in which an operator can transfer leadership.
type transferrer interface {
	transfer(ctx context.Context, via, to string) error
}

func (v *Virtual) transfer(ctx context.Context, via, to string) error {
	for _, m := range v.cluster.Members() {
		if n := m.Node(); m.Name == via && n != nil {
			return n.Transfer(ctx, to)
		}
	}
	return fmt.Errorf("%s is not running", via)
}

func (ps *Processes) transfer(ctx context.Context, via, to string) error {
	_, err := hoistv1connect.NewClusterServiceClient(ps.http, ps.Address(via)).Transfer(ctx, &hoistv1.TransferRequest{To: to})
	return err
}

// transferRepeatedly impairs a follower, and requests transfers of leadership to it until the fault ends.
func transferRepeatedly(impair func(w World, node string) error) func(context.Context, World, *rand.Rand) error {
	return func(ctx context.Context, w World, rng *rand.Rand) error {
		operator, ok := w.(transferrer)
		target := randomFollower(w, rng)
		if !ok || target == "" {
			return errors.ErrUnsupported
		}
		if err := impair(w, target); err != nil {
			return err
		}
		for pause(ctx, time.Duration(50+rng.IntN(300))*time.Millisecond) {
			if via := leaderOrRandom(w, rng); via != "" {
				_ = operator.transfer(ctx, via, target) // it may fail; the checkers require that the cluster accepts writes afterwards
			}
		}
		return nil
	}
}

// delayInbound makes a node slow, but not so slow that it fails the polls of the other servers.
func delayInbound(w World, node string) error {
	var errs []error
	for _, from := range w.Nodes() {
		if from != node {
			errs = append(errs, w.Line(from, node, Line{Delay: 400 * time.Millisecond}))
		}
	}
	return errors.Join(errs...)
}
