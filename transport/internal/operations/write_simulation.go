package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/admission/quota"
	"github.com/hoistflags/hoist/transport/internal/changereview"
)

// simulate runs a write against the local state without applying it. Large writes are not split, because only the log limits entry size.
func (wr *writer) simulate(ctx context.Context, p fsm.Proposal, cmd fsm.Command, checked *checkedWrite) (receipt fsm.Receipt, err error) {
	p.Command, err = fsm.EncodeCommand(cmd)
	if err != nil {
		return fsm.Receipt{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, changereview.ValidationTimeout)
	defer cancel()
	before := wr.store.State()
	checked.simulated, receipt, err = changecheck.Simulate(ctx, before, &p)
	if err != nil {
		return receipt, err
	}
	return receipt, wr.stateQuota().CheckDryRun(before, checked.simulated, p.Actor, cmd)
}

// checkQuotaBeforeStaging rejects a write whose commit the leader would reject. Its staged parts would otherwise take memory on every
// server until they expire. A write that is far from the quota is not simulated.
func (wr *writer) checkQuotaBeforeStaging(ctx context.Context, p fsm.Proposal, cmd fsm.Command) error {
	q := wr.stateQuota()
	if q.Bytes == 0 {
		return nil
	}
	var e memoryEstimate
	if e.addCommands(cmd); !q.MayReject(wr.store.State(), p.Actor, cmd, 2*e.total()) {
		return nil
	}
	if _, err := wr.simulate(ctx, p, cmd, &checkedWrite{}); quota.IsRejection(err) { // the leader decides about any other error
		return err
	}
	return nil
}

// stateQuota returns the cluster's quota, if the node has one.
func (wr *writer) stateQuota() quota.Quota {
	if node, ok := wr.node.(interface{ StateQuota() quota.Quota }); ok {
		return node.StateQuota()
	}
	return quota.Quota{}
}
