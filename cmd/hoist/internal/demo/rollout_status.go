package demo

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const rolloutStatusInterval = 400 * time.Millisecond

// rolloutStatus reports the latest event of a flag's rollouts in production. It polls, because a watch ends with its rollout, and the
// visitor can then retry the rollout or start another.
type rolloutStatus struct {
	flag string
	node *remote.Node
	logf func(string, ...any)

	revision uint64 // of the rollout at the previous poll
	reported uint64 // revision of the last reported event
}

// poll logs the latest event that has a summary, unless it was logged before.
func (s *rolloutStatus) poll(ctx context.Context) error {
	listed, err := s.node.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: production, Flag: s.flag})
	if err != nil {
		return fmt.Errorf("listing the rollouts of %s: %w", s.flag, err)
	}
	var latest *hoistv1.Rollout
	for _, r := range listed.GetRollouts() {
		if r.GetRevision() > max(s.revision, latest.GetRevision()) {
			latest = r
		}
	}
	if latest == nil {
		return nil
	}
	got, err := s.node.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: production, Id: latest.GetId(), Read: linearizable()})
	if err != nil {
		return fmt.Errorf("getting the rollout of %s: %w", s.flag, err)
	}
	s.revision = got.GetRollout().GetRevision()
	summary, reported := "", s.reported
	for _, e := range got.GetRollout().GetEvents() {
		if e.GetRevision() > reported {
			s.reported, summary = e.GetRevision(), cmp.Or(e.GetSummary(), summary)
		}
	}
	if summary != "" {
		s.logf("rollout %s: %s", s.flag, summary)
	}
	return nil
}
