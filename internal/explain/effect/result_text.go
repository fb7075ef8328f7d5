package effect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// share is the part of the hash space that gets a result.
type share struct {
	result result
	size   uint64
}

// shares lists the results of a serve in the order of their first ranges. It omits the users who continue with the next rule.
func shares(s serve) (list []share) {
	for _, r := range s.ranges {
		if !r.result.next && !slices.ContainsFunc(list, func(x share) bool { return x.result == r.result }) {
			list = append(list, share{r.result, s.sizeOf(r.result)})
		}
	}
	return list
}

// namedShares returns the shares that a row states. It omits the off variant beside a single other variant, unless it gains users and is
// not simply false. before may be nil.
func (d *difference) namedShares(s serve, before *serve) []share {
	list := shares(s)
	if len(list) > 2 || s.skipsBuckets() || before != nil && s.sizeOf(d.off) > before.sizeOf(d.off) && d.off.value != "false" {
		return list
	}
	return slices.DeleteFunc(list, func(x share) bool { return x.result == d.off })
}

// serveText returns words such as "`on`" or "10 % `on`".
func (d *difference) serveText(s serve) string { return d.changedServeText(s, nil) }

// changedServeText is serveText for a serve that replaces another, which may be nil.
func (d *difference) changedServeText(s serve, before *serve) string {
	if len(s.ranges) == 1 {
		return d.resultText(s.ranges[0].result)
	}
	var parts []string
	for _, x := range d.namedShares(s, before) {
		parts = append(parts, percentText(x.size)+" "+d.resultText(x.result))
	}
	return choose(len(parts) > maxNamed, joinFirst(parts, "and"), strings.Join(parts, ", ")) + bucketingText(s)
}

// bucketingText states how a split assigns users, if that is not the usual way.
func bucketingText(s serve) string {
	return ifTrue(s.bucketing.by != targetingKey, ", assigned by "+quote(s.bucketing.by)) +
		ifTrue(s.skipsBuckets(), " (later rules serve the rest)")
}

// reassigns reports whether more users change their result than the percentages of two serves suggest.
func reassigns(from, to serve) bool {
	if from.isConstant() || to.isConstant() {
		return false
	}
	var grown uint64
	for _, x := range append(shares(to), share{result{next: true}, to.sizeOf(result{next: true})}) {
		grown += x.size - min(x.size, from.sizeOf(x.result))
	}
	return assignsAnew(from, to) || movedSize(from, to) > grown+hashSpace/10_000 || grown == 0
}

// percentText formats a part of the hash space with the precision of a weight.
func percentText(size uint64) string {
	return sentence.Percent(sentence.PercentOf(float64(size), hashSpace, 3))
}

// resultText adds the value to a variant whose value the write changes. Of an object or a long value, it names the parts that differ.
func (d *difference) resultText(r result) string {
	other, isEdited := d.otherValueOf(r)
	if !isEdited {
		return r.text(false)
	}
	if fields := editedFields(other, r); len(fields) > 0 {
		return ifTrue(r.variant != "", quote(r.variant)+" with ") + fieldsText(fields, false)
	}
	return r.text(true)
}

// otherValueOf returns a result of either side that has the same variant as r, and another value.
func (d *difference) otherValueOf(r result) (_ result, ok bool) {
	differs := func(other result) bool { return other.variant == r.variant && other.value != r.value }
	for _, side := range [][]decision{d.before, d.after} {
		for _, one := range side {
			if at := slices.IndexFunc(one.serve.ranges, func(x bucketRange) bool { return differs(x.result) }); at >= 0 {
				return one.serve.ranges[at].result, true
			}
			if differs(one.serve.keyless) {
				return one.serve.keyless, true
			}
		}
	}
	return result{}, false
}

func (r result) text(withValue bool) string {
	value := "the caller's default"
	if r.value != "" {
		value = quote(r.value)
	}
	switch {
	case r.next:
		return "the result of the later rules"
	case r.variant == "":
		return value
	case withValue || r.value == "":
		return fmt.Sprintf("%s (%s)", quote(r.variant), value)
	}
	return quote(r.variant)
}
