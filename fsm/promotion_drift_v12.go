package fsm

import "slices"

// This file has the finding "drift" of the validations up to state version 12, whose promotions overwrote the edits of the target.

// checkDrift warns about items that were edited in the target after the last promotion, because those edits will be overwritten. Both lists
// are sorted by promotionStep.compare, so one merge pass finds the common items.
func (p *promotionPlan) checkDrift() {
	last := p.target.lastPromotion()
	if last == nil {
		return
	}
	images := last.detail.images // sorted like the steps that created them
	for i := range p.steps {
		s := &p.steps[i]
		for len(images) > 0 && (promotionStep{kind: images[0].kind, key: images[0].key}).compare(*s) < 0 {
			images = images[1:]
		}
		if len(images) > 0 && images[0].kind == s.kind && images[0].key == s.key && s.targetDigest() != images[0].after {
			p.addFinding(SeverityWarning, "drift", p.steps[i].itemDiff().Kind, s.key,
				"%s was edited in %s after promotion %s", s.key, p.target.key, last.ID)
		}
	}
}

// lastPromotion returns the newest completed promotion that still has its images.
func (l *changeList) lastPromotion() *Change {
	for _, id := range slices.Backward(l.changes.allIDs) {
		if c, _ := registryGet(&l.changes, id); c.Kind == ChangePromotion && c.Status == ChangeCompleted && c.detail != nil {
			return c
		}
	}
	return nil
}

// targetDigest returns the digest of the target's item, or zero if there is none.
func (s *promotionStep) targetDigest() (d digest) {
	if s.target != nil {
		d = s.target.digest()
	}
	return d
}
