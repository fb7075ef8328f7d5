package effect

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/internal/phrase"
)

// followerLine returns the summary's line for a flag whose result depends only on one prerequisite, or "". That prerequisite must be one of
// the flags on the lines above, which name the affected users.
func (c *comparison) followerLine(f *Flag, above []Flag) string {
	if f.Written || len(f.Later) > 0 {
		return ""
	}
	d := c.compareFlag(f.Key, false)
	if len(d.after) != 2 || d.after[0].kind != prerequisiteDecision || d.text() != f.Sentence {
		return ""
	}
	required, rest := d.after[0], d.after[1]
	if _, uniform := uniformResult(
		d.after,
	); uniform || rest.id != "" || !rest.serve.isConstant() ||
		c.after.lacksValue(required.clauses[0]) ||
		!slices.ContainsFunc(above, func(other Flag) bool { return other.Key == required.id }) {
		return ""
	}
	variants := clauseKeys(required.clauses[0])
	for _, s := range []*side{&c.before, &c.after} { // a disabled flag meets no prerequisite, even if it serves a required variant
		if own, _ := s.decisions(required.id, true, nil); !s.meetsPrerequisites(required.id) &&
			slices.Contains(variants, own[0].serve.keyless.variant) {
			return ""
		}
	}
	return phrase.FlagSubject + fmt.Sprintf(
		"%s requires %s, so it changes too: it is %s for users who get %s from %[2]s, and %[5]s for the rest.",
		quote(f.Key),
		quote(required.id),
		d.resultText(rest.serve.keyless),
		quoteList(variants, "or"),
		d.resultText(required.serve.keyless),
	)
}
