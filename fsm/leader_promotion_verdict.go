package fsm

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file gives the leader the merge for the validation of a promotion, and stops the promotions that would run without one.

// PromotionVerdict returns the merge for the validation of an open promotion. It returns nil if the promotion is validated as a copy.
func (s *State) PromotionVerdict(e *Environment, c *Change) *verdict.Promotion {
	if s.version < stateversion.MergedPromotions {
		return nil
	}
	return withinLogLimit(s.mergeOf(e, c))
}

// forcedNote marks a forced promotion under state version 12, whose servers cannot decode OpenPromotion.Force.
const forcedNote = "Forced: the target gets an equal copy, and loses its own edits."

// IsForced reports whether the promotion makes the target's items equal to those of the source.
func (c *Change) IsForced() bool {
	return c.Kind == ChangePromotion && (c.Promotion.Force || strings.Contains(c.Notes, forcedNote))
}

// PreparePromotion returns the command for the active state version. It rejects a promotion that needs the merge before that is active.
func (s *State) PreparePromotion(open OpenPromotion) (OpenPromotion, error) {
	if s.version >= stateversion.MergedPromotions {
		return open, nil
	}
	target, exists := s.Environment(open.Tenant, open.Environment)
	if !exists {
		return open, nil
	}
	if open.Force {
		open.Force, open.OverwritesSegments, open.Notes = false, false, strings.TrimPrefix(open.Notes+"\n"+forcedNote, "\n")
		return open, nil
	}
	open.OverwritesSegments = false // such segments are copied unless that loses something
	return open, s.checkCopy(target, &Change{Kind: ChangePromotion, Promotion: open.selection()})
}

// CheckValidation rejects the validation of a promotion that needs the merge before that is active. It accepts any other encoded command.
func (s *State) CheckValidation(command []byte) error {
	if s.version >= stateversion.MergedPromotions {
		return nil
	}
	action, ok := DecodeChangeAction(command)
	if !ok || action.Action != ChangeActionValidate {
		return nil
	}
	if e, ok := s.Environment(action.Tenant, action.Environment); ok {
		if c, ok := e.Change(action.ID); ok && c.Kind == ChangePromotion && c.Open() {
			return s.checkCopy(e, c)
		}
	}
	return nil
}

func (s *State) checkCopy(target *Environment, c *Change) error {
	loss := s.lossOfCopy(target, c)
	if loss == "" {
		return nil
	}
	return &model.Error{Kind: model.KindConflict, Op: "promote", Target: "environment " + target.key, Detail: loss}
}

// LossWithoutMerge returns why a promotion that was validated as a copy must not be executed, or "".
func (s *State) LossWithoutMerge(target *Environment, c *Change) string {
	if c.Kind != ChangePromotion || !c.Open() || c.Promotion.Validation == nil || c.Promotion.storedMerge() != nil {
		return ""
	}
	return s.lossOfCopy(target, c)
}

func (s *State) lossOfCopy(target *Environment, c *Change) string {
	merge := s.mergeOf(target, c)
	if merge == nil || len(merge.Items) == 0 {
		return ""
	}
	loss := fmt.Sprintf("it would overwrite what %s has changed in %s", target.key, nodeText(merge.Items[0].Node))
	if len(merge.Items) > 1 {
		loss += fmt.Sprintf(" and %d more", len(merge.Items)-1)
	}
	if s.version >= stateversion.MergedPromotions {
		return loss
	}
	return loss + "; to keep that, upgrade all servers and run hoist cluster finalize; for an equal copy, create it with --force"
}
