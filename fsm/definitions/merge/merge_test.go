package merge_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
)

// flag builds a flag from terms such as "enabled", "default=25", "owner=ann" and "staff:country=DE,FR&plan=pro>on". A number is the
// percentage of on, "!" before an attribute negates its clause, and "-" before an ID disables its rule.
func flag(terms string) *evaluator.Flag {
	f := &evaluator.Flag{Key: "f", Type: evaluator.TypeBoolean, Off: "off", Default: &evaluator.Serve{Variant: "off"}}
	for term := range strings.FieldsSeq(terms) {
		id, rule, isRule := strings.Cut(term, ":")
		name, value, _ := strings.Cut(term, "=")
		switch {
		case isRule:
			conditions, result, _ := strings.Cut(rule, ">")
			id, isDisabled := strings.CutPrefix(id, "-")
			f.Rules = append(f.Rules, evaluator.Rule{ID: id, Disabled: isDisabled, If: clauses(conditions), Then: serve(result)})
		case name == "enabled":
			f.Enabled = true
		case name == "default":
			f.Default = new(serve(value))
		case name == "owner":
			f.Owner = value
		case name == "tags":
			f.Tags = strings.Split(value, ",")
		default:
			if f.Annotations == nil {
				f.Annotations = map[string]string{}
			}
			f.Annotations[name] = value
		}
	}
	return f
}

func clauses(text string) (list []evaluator.Clause) {
	for condition := range strings.SplitSeq(text, "&") {
		attribute, values, _ := strings.Cut(strings.Replace(condition, "key=", "targetingKey=", 1), "=")
		c := evaluator.Clause{Attribute: strings.TrimPrefix(attribute, "!"), Operator: evaluator.OpIn, Negate: attribute[0] == '!'}
		for v := range strings.SplitSeq(values, ",") {
			c.Values = append(c.Values, evaluator.String(v))
		}
		list = append(list, c)
	}
	return list
}

func serve(text string) evaluator.Serve {
	percent, err := strconv.Atoi(text)
	if err != nil {
		return evaluator.Serve{Variant: text}
	}
	return evaluator.Serve{Split: &evaluator.Split{
		Weights: []evaluator.Weight{{Variant: "on", Weight: percent * 1000}, {Variant: "off", Weight: (100 - percent) * 1000}},
	}}
}

func conflictPaths(conflicts []merge.Conflict) string {
	var paths []string
	for _, c := range conflicts {
		paths = append(paths, c.Path)
	}
	return strings.Join(paths, " ")
}

func TestFlag_MergesOrConflicts(t *testing.T) {
	const a, b, c = "a:x=1>on ", "b:x=2>on ", "c:x=3>on "
	// Writes are separated by "|", and "@" marks an earlier stage. Without want, the edit has the conflicts.
	for name, x := range map[string]struct{ base, edited, named, writes, want, conflicts string }{
		"other fields":        {base: "owner=a", edited: "owner=a enabled", writes: "owner=b", want: "owner=b enabled"},
		"entries of a map":    {base: "p=1 q=1", edited: "p=2", writes: "p=1 q=1 r=1", want: "p=2 r=1"},
		"one field":           {base: "owner=a", edited: "owner=b", writes: "owner=c", conflicts: "owner"},
		"the same value":      {edited: "owner=b enabled", writes: "owner=b", want: "owner=b enabled"},
		"a list":              {edited: "tags=a", writes: "tags=b", conflicts: "tags"},
		"changed back":        {edited: "enabled", writes: "enabled|", conflicts: "enabled"},
		"a split":             {base: "default=10", edited: "default=50", writes: "default=20", conflicts: "default"},
		"a ramp":              {base: "default=10", edited: "default=on", writes: "@default=25", want: "default=on"},
		"a reverted ramp":     {base: "default=10", edited: "default=on", writes: "@default=25|default=10", conflicts: "default"},
		"no ramp of owners":   {edited: "owner=a", writes: "@owner=b", conflicts: "owner"},
		"named switch":        {named: "enabled", writes: "@enabled owner=b", want: "owner=b"},
		"named, and changed":  {named: "default", writes: "default=on", conflicts: "default"},
		"launch and ramp":     {edited: "enabled", writes: "@enabled default=10", want: "enabled"},
		"repeated, and named": {edited: a, named: "rules/a", writes: "@" + a + b, want: a + b},
		"no value is left":    {base: "r:!c=DE,CH>on", edited: "r:!c=DE>on", writes: "r:!c=CH>on", conflicts: "rules/r/if"},
		"unchanged flag":      {writes: "@enabled|enabled owner=b", want: "owner=b"},

		"first targets": {
			base: a, edited: "targets-on:key=acme>on " + a, writes: "targets-on:key=globex>on " + a, want: "targets-on:key=globex,acme>on " + a,
		},
		"targets stay first":     {base: a, edited: "targets-on:key=acme>on " + a, writes: b + a, want: "targets-on:key=acme>on " + b + a},
		"one user, two variants": {edited: "targets-on:key=acme>on", writes: "targets-off:key=acme>off", conflicts: "targets/acme"},
		"last target removed": {
			base: "targets-on:key=acme>on", writes: "targets-on:key=acme,globex>on", want: "targets-on:key=globex>on",
		},
		"removed target stays removed": {
			base: "targets-on:key=acme>on", edited: "targets-on:key=acme,initech>on", writes: "@", want: "targets-on:key=initech>on",
		},
		"named target": {named: "targets/a", writes: "@targets-on:key=a,a/b>on", want: "targets-on:key=a/b>on"},
		"targets that became a rule": {
			base: "targets-on:key=a,b>on", edited: "targets-on:key=a>on", writes: "targets-on:key=a,b&plan=pro>on", conflicts: "rules/targets-on/if",
		},

		"values":              {base: "r:c=DE,CH>on", edited: "r:c=DE,CH,FR>on", writes: "@r:c=DE>on", want: "r:c=DE,FR>on"},
		"reordered values":    {base: "r:c=DE,CH>on", edited: "r:c=CH,DE>on enabled", writes: "r:!c=DE>on", want: "r:!c=DE>on enabled"},
		"value and result":    {base: "r:c=DE>on", edited: "r:c=DE,FR>on", writes: "r:c=DE>off", want: "r:c=DE,FR>off"},
		"value and negation":  {base: "r:c=DE>on", edited: "r:c=DE,FR>on", writes: "r:!c=DE>on", conflicts: "rules/r/if"},
		"two new clauses":     {base: "r:c=DE>on", edited: "r:c=DE&p=1>on", writes: "@r:c=DE&q=1>on", conflicts: "rules/r/if"},
		"edit of removed":     {base: "r:c=DE>on", edited: "r:c=DE>off", writes: "@", conflicts: "rules/r"},
		"removal of edited":   {base: "r:c=DE>on", writes: "r:c=DE,FR>on", conflicts: "rules/r"},
		"new rules, one ID":   {edited: "r:c=DE>on", named: "rules/r", writes: "r:c=FR>on", want: "r:c=FR>on r-2:c=DE>on"},
		"the same new rule":   {edited: a + b, writes: a, want: a + b},
		"new rule taken back": {edited: a, writes: a + "|", conflicts: "rules/a"},
		"ramp of a new rule":  {edited: "r:c=DE>50", writes: "@r:c=DE>10", want: "r:c=DE>50"},
		"moved rule":          {base: a + b, edited: b + a, writes: a + b + c, want: b + a + c},
		"their moved rule":    {base: a + b, edited: c + a + b, writes: b + a, want: c + b + a},
		"two moves":           {base: a + b + c, edited: b + a + c, writes: a + c + b, conflicts: "order"},

		"exclusion stays first":        {base: a, edited: "x:c=CH>off " + a, writes: b + a, want: "x:c=CH>off " + b + a},
		"exclusion before new targets": {edited: "x:c=CH>off", writes: "targets-on:key=a>on", want: "x:c=CH>off targets-on:key=a>on"},
		"exclusion moved first":        {base: a + "x:c=CH>off", edited: "x:c=CH>off " + a, writes: b + a + "x:c=CH>off", want: "x:c=CH>off " + b + a},
		"exclusion after targets": {
			base: "targets-on:key=a>on " + a, edited: "targets-on:key=a>on x:c=CH>off " + a, writes: "targets-on:key=a>on " + b + a,
			want: "targets-on:key=a>on x:c=CH>off " + b + a,
		},
		"exclusion was first":  {base: "x:c=CH>off", edited: "x:c=CH>off enabled", writes: b + "x:c=CH>off", want: b + "x:c=CH>off enabled"},
		"launch goes second":   {base: a, edited: c + a, writes: b + a, want: b + c + a},
		"planned rule removed": {base: a, edited: a, named: "rules/b", writes: "@" + a + b + c, want: a + c},

		"disabled meanwhile":  {base: a, edited: "a:x=1,2>on", writes: "-" + a, want: "-a:x=1,2>on"},
		"disabled by edit":    {base: a, edited: "-" + a, writes: "a:x=1>off", want: "-a:x=1>off"},
		"named, disabled":     {base: "-" + a, edited: "-" + a, named: "rules/a/disabled", writes: "@" + a + b, want: "-" + a + b},
		"removal of disabled": {base: a, writes: "-" + a, conflicts: "rules/a"},
		"disabled targets": {
			base: "targets-on:key=a>on", edited: "targets-on:key=a,b>on", writes: "-targets-on:key=a>on", want: "-targets-on:key=a,b>on",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var writes []merge.Write[evaluator.Flag]
			for text := range strings.SplitSeq(x.writes, "|") {
				terms, isStage := strings.CutPrefix(text, "@")
				writes = append(writes, merge.Write[evaluator.Flag]{Definition: flag(terms), IsEarlierStage: isStage})
			}
			edit := merge.Edit[evaluator.Flag]{Base: flag(x.base), Edited: flag(x.edited), Named: strings.Fields(x.named)}
			merged, conflicts := merge.Flag(edit, writes)
			require.Equal(t, x.conflicts, conflictPaths(conflicts))
			require.Equal(t, flag(x.edited), edit.Edited, "the input is not modified")
			if x.conflicts == "" {
				require.Equal(t, string(flag(x.want).Canonical()), string(merged.Canonical()))
				return
			}
			require.Equal(t, string(edit.Edited.Canonical()), string(merged.Canonical()), "the edit wins")
			edit.Yields = strings.Fields(x.conflicts)
			merged, _ = merge.Flag(edit, writes)
			require.Equal(t, string(writes[len(writes)-1].Definition.Canonical()), string(merged.Canonical()), "the edit yields")
		})
	}
}

func TestFlag_IgnoresDerivedSaltsAndRanges(t *testing.T) {
	base := flag("default=10").WithRanges(nil)
	stored := flag("default=25").WithRanges(base)
	for edited, want := range map[string]string{"default=10 enabled": "", "default=25": "", "default=50": "default"} {
		_, conflicts := merge.Flag(merge.Edit[evaluator.Flag]{Base: base, Edited: flag(edited)},
			[]merge.Write[evaluator.Flag]{{Definition: stored}})
		require.Equal(t, want, conflictPaths(conflicts), edited)
	}
}

func TestFlag_KeepsCoercionThatEitherSideNeeds(t *testing.T) {
	coerced := func(terms string) *evaluator.Flag {
		f := flag(terms)
		f.Rules[0].If[0].Coerce = true
		return f
	}
	base := flag("targets-on:key=a>on")
	for _, sides := range [][2]*evaluator.Flag{
		{coerced("targets-on:key=a,42>on"), flag("targets-on:key=a,b>on")},
		{flag("targets-on:key=a,b>on"), coerced("targets-on:key=a,42>on")},
		{coerced("targets-on:key=a>on"), flag("targets-on:key=a,b>on")},
	} {
		merged, conflicts := merge.Flag(merge.Edit[evaluator.Flag]{Base: base, Edited: sides[0]},
			[]merge.Write[evaluator.Flag]{{Definition: sides[1]}})
		require.Empty(t, conflicts)
		require.True(t, merged.Rules[0].If[0].Coerce)
	}
}

// segment builds a segment from terms such as "+ann" for an included key, "-bob" for an excluded key, "by=org" and ":country=DE".
func segment(terms string) *evaluator.Segment {
	s := &evaluator.Segment{Key: "s"}
	for term := range strings.FieldsSeq(terms) {
		switch term[0] {
		case '+':
			s.Include = append(s.Include, term[1:])
		case '-':
			s.Exclude = append(s.Exclude, term[1:])
		case ':':
			s.Rules = append(s.Rules, evaluator.SegmentRule{If: clauses(term[1:])})
		default:
			s.By = strings.TrimPrefix(term, "by=")
		}
	}
	return s
}

func TestSegment_MergesOrConflicts(t *testing.T) {
	for _, x := range []struct{ base, edited, stored, want, conflicts string }{
		{base: "+a +b", edited: "+b +c", stored: "+b +a +d -e", want: "+b +d +c -e"},
		{base: "+a", edited: "-a", stored: "+a +b", want: "+b -a"},
		{edited: "+a", stored: "-a", conflicts: "keys/a"},
		{base: "+a", edited: "+a +b", stored: "+a by=org", conflicts: "keys"},
		{base: "+a", edited: "+a :c=DE", stored: "+x by=org", want: "+x by=org :c=DE"},
		{base: ":c=DE", edited: ":c=DE,LU", stored: ":c=DE,LI", want: ":c=DE,LI,LU"},
		{edited: ":c=DE", stored: ":p=pro", conflicts: "rules"},
		{base: ":c=DE&p=1 :c=FR&p=2", edited: ":c=FR&p=2 :c=DE&p=1", stored: ":c=DE,LI&p=1 :c=FR&p=2", conflicts: "rules"},
	} {
		t.Run(fmt.Sprint(x), func(t *testing.T) {
			edit := merge.Edit[evaluator.Segment]{Base: segment(x.base), Edited: segment(x.edited)}
			merged, conflicts := merge.Segment(edit, []merge.Write[evaluator.Segment]{{Definition: segment(x.stored)}})
			if require.Equal(t, x.conflicts, conflictPaths(conflicts)); x.conflicts == "" {
				require.Equal(t, string(segment(x.want).Canonical()), string(merged.Canonical()))
			}
		})
	}
}

func TestInStoredOrder_ReordersOnlyEqualSets(t *testing.T) {
	stored := flag("r:c=DE,FR>on s:c=DE,FR>on")
	require.Equal(t, flag("r:c=DE,FR>on s:c=FR,CH>on"), merge.FlagInStoredOrder(flag("r:c=FR,DE>on s:c=FR,CH>on"), stored))
	require.Equal(t, segment("+a +b -d -c :c=DE,FR"),
		merge.SegmentInStoredOrder(segment("+b +a -d -c :c=FR,DE"), segment("+a +b -c -e :c=DE,FR")))
	require.Equal(t, segment("+a +a"), merge.SegmentInStoredOrder(segment("+a +a"), segment("+a +b")))
}
