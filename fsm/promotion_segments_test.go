package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The flag f uses the segments shared and fresh. In dev, shared refers to inner. Staging has its own shared, and local.
func TestPromotion_KeepSegments(t *testing.T) {
	for name, c := range map[string]struct {
		kind    fsm.PromotionType
		keep    bool
		replace []string
		want    []string
	}{
		"default":          {fsm.PromotionSelective, false, nil, []string{"f", "fresh", "inner", "shared"}},
		"kept":             {fsm.PromotionSelective, true, nil, []string{"f", "fresh"}},
		"exception":        {fsm.PromotionSelective, true, []string{"shared"}, []string{"f", "fresh", "inner", "shared"}},
		"nested exception": {fsm.PromotionSelective, true, []string{"inner"}, []string{"f", "fresh", "inner"}},
		"pattern":          {fsm.PromotionPattern, true, nil, []string{"f", "fresh"}},
		"full by default":  {fsm.PromotionFull, false, nil, []string{"f", "fresh", "inner", "local", "shared"}},
		"full":             {fsm.PromotionFull, true, nil, []string{"f", "fresh", "inner"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			for _, definition := range []string{segmentJSON("inner"), segmentJSON("fresh"), segmentJSON("shared", "inner")} {
				n.mustApply(putSegmentCommand(t, definition))
			}
			n.putFlags(flagServingOffToSegments("f", "shared", "fresh"))
			for _, definition := range []string{`{"key":"shared","include":["customer"]}`, segmentJSON("local")} {
				n.mustApply(fsm.PutSegment{Scope: staging, Segment: putSegmentCommand(t, definition).(fsm.PutSegment).Segment})
			}
			open := promotionCommand(dev, staging, c.kind, "f")
			open.KeepSegments, open.ReplaceSegments = c.keep, c.replace
			id := n.openApproveAndApplyPromotion(open)
			var written []string
			for _, item := range n.store.State().Items(n.envAt(staging), n.changeRequest(staging, id)) {
				written = append(written, item.Key)
			}
			require.Equal(t, c.want, written)
		})
	}
}

func TestPromotion_RejectsInvalidSegmentOptions(t *testing.T) {
	n := newNode(t)
	open := promotionCommand(dev, staging, fsm.PromotionFull)
	open.ReplaceSegments = []string{"missing"}
	open.KeepSegments, open.OverwritesSegments = true, true
	n.requireRejected(model.KindInvalid, open)
	open.OverwritesSegments = false
	id := n.openChangeAsUser("ann", staging, open)
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionValidate))
	require.Equal(t, fsm.ChangeInvalid, n.changeRequest(staging, id).Status)
}
