package flagcmd

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addSegment adds the rules of a segment, its first members, and the flags and segments that use it.
func addSegment(p *output.Page, environment string, state *hoistv1.SegmentState, s *evaluator.Segment) {
	p.Title(s.Key+" in "+environment, output.Plain.Of("segment"), ownerFact(s.Owner))
	p.Text(output.Plain.Of(s.Name))
	p.Text(output.Faint.Of(s.Description))
	p.Gap()
	var rows [][]output.Cell
	for i, rule := range s.Rules {
		rows = append(rows, []output.Cell{output.Faint.Of(strconv.Itoa(i + 1)), output.Plain.Of(conditionText(rule.If))})
	}
	p.Rows(rows)
	if len(s.Rules)+len(s.Include) == 0 {
		p.Text(output.Plain.Of("The segment has no members."))
	}
	p.Gap()
	p.Field("Included", output.Enumerate(s.Include, maxListed))
	p.Field("Excluded", output.Enumerate(s.Exclude, maxListed))
	p.Field("End dates", endDateLines(s.Until)...)
	p.Field("Listed by", s.By)
	p.Field("Used by", cmp.Or(output.Enumerate(state.GetReferrers(), maxListed), "No flag or segment"))
	p.Field("Changed", fmt.Sprintf("%s at revision %d", output.Ago(state.GetUpdatedAt(), time.Now()), state.GetRevision()))
}
