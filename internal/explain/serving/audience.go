package serving

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

const (
	allUsers       = int(model.All) // as a weight
	maxNamedGroups = 3
	maxPhraseRunes = 32 // two lines of a column in the flag list
)

// audience is the users who get a feature from a flag: true from a boolean flag, and otherwise any variant but the off variant.
type audience struct {
	rules      int              // the number of rules that users can reach, without the lists of individual targets
	hasTargets bool             // users can reach a list of individual targets
	fallback   *evaluator.Serve // what the users get who match none of them
	groups     []string         // the users of the rules that serve a feature; "" for those without a short name
	others     int              // the weight of all other users who get a feature
	exceptions []string         // the users whom a rule withholds the feature from, although a later rule or the default serves it
	requires   []string         // the prerequisites that only some users meet
	unmet      string           // a prerequisite that no user meets
	served     []string         // every variant that some user may get, in the order of the rules
}

func (a *audience) isEmpty() bool { return len(a.groups) == 0 && a.others == 0 }

func (a *audience) serve(variant string) {
	if !slices.Contains(a.served, variant) {
		a.served = append(a.served, variant)
	}
}

func isFeature(f *evaluator.Flag, variant string) bool {
	if f.Type != evaluator.TypeBoolean || f.Off == model.ConfigStable {
		return variant != "" && variant != f.Off
	}
	return slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool {
		return v.Key == variant && v.Value != nil && v.Value.Equal(evaluator.Bool(true))
	})
}

func uniformAudience(f *evaluator.Flag, variant string) *audience {
	a := &audience{served: []string{variant}}
	if isFeature(f, variant) {
		a.others = allUsers
	}
	return a
}

// targetedAudience reads the rules and the default of an enabled flag.
func targetedAudience(f *evaluator.Flag) *audience {
	a, fallback, unreachable := &audience{}, f.Default, unreachableRules(f)
	var withheld []string // exceptions, if anything follows that serves a feature
	var divided []string  // exceptions, if all other users get a feature
	for i := range f.Rules {
		r := &f.Rules[i]
		if unreachable[i] {
			continue
		}
		with, without := a.weigh(f, &r.Then)
		if len(r.If) == 0 && with+without == allUsers {
			fallback = &r.Then
			break
		}
		if r.IsTargetList() {
			a.hasTargets = true
		} else {
			a.rules++
		}
		switch {
		case with > 0:
			a.groups, a.exceptions, withheld = append(a.groups, partOf(with, groupName(r))), append(a.exceptions, withheld...), nil
		case without > 0 && len(a.groups) > 0: // some of them may have matched an earlier rule
			withheld = append(withheld, "")
		case without > 0:
			withheld = append(withheld, partOf(without, groupName(r)))
		}
		if with > 0 && without > 0 {
			divided = append(divided, "")
		}
	}
	a.fallback = fallback
	a.others, _ = a.weigh(f, fallback)
	if a.others > 0 {
		a.exceptions = append(a.exceptions, withheld...)
	}
	if a.others == allUsers {
		a.groups, a.exceptions = nil, append(a.exceptions, divided...)
		if s := fallback.Split; s != nil && !isFeature(f, s.Missing) {
			a.serve(s.Missing)
			a.exceptions = append(a.exceptions, "users without "+cmp.Or(s.By, "a key"))
		}
	}
	return a
}

// unreachableRules returns the indexes of the rules that an earlier rule hides.
func unreachableRules(f *evaluator.Flag) map[int]bool {
	if len(f.Rules) < 2 {
		return nil
	}
	unreachable := map[int]bool{}
	for _, finding := range f.Lint() {
		if i, err := strconv.Atoi(strings.TrimPrefix(finding.Field, "/rules/")); err == nil && finding.Code == "lint.unreachable" {
			unreachable[i] = true
		}
	}
	return unreachable
}

// weigh notes the variants of a serve, and returns the weights of the users who get a feature and of those who get another variant. The
// remaining users continue with the next rule.
func (a *audience) weigh(f *evaluator.Flag, serve *evaluator.Serve) (with, without int) {
	if serve == nil {
		return 0, allUsers
	}
	weights := []evaluator.Weight{{Variant: serve.Variant, Weight: allUsers}}
	if serve.Split != nil {
		weights = serve.Split.Weights
	}
	for _, w := range weights {
		if w.Weight == 0 || w.Variant == "" {
			continue
		}
		if a.serve(w.Variant); isFeature(f, w.Variant) {
			with += w.Weight
		} else {
			without += w.Weight
		}
	}
	return with, without
}

func percentText(weight int) string {
	return sentence.Percent(sentence.PercentOfWeight(weight))
}

func partOf(weight int, group string) string {
	if weight == allUsers || group == "" {
		return group
	}
	return percentText(weight) + " of " + group
}

// isSimple reports whether at most one condition with a short name decides who gets a feature.
func (a *audience) isSimple() bool {
	names := slices.Concat(a.groups, a.exceptions)
	return len(names) <= 1 && !slices.Contains(names, "")
}

// users words a simple audience that is not empty, such as "staff, plus 10 %".
func (a *audience) users() string {
	parts := slices.Clone(a.groups)
	if a.others == allUsers {
		parts = []string{"everyone"}
	} else if a.others > 0 {
		parts = append(parts, percentText(a.others))
	}
	text := strings.Join(parts, ", plus ") + a.prerequisitesText()
	if len(a.exceptions) > 0 {
		text += " except " + a.exceptions[0]
	}
	return text
}

func (a *audience) prerequisitesText() string {
	if len(a.requires) == 0 {
		return ""
	}
	return " with " + join(limitGroups(a.requires), "and")
}

// outline counts the rules, and adds the default if it serves a feature, as in "2 rules, 50 %".
func (a *audience) outline(f *evaluator.Flag) string {
	var parts []string
	if a.hasTargets {
		parts = append(parts, "Targets")
	}
	if a.rules > 0 {
		parts = append(parts, english.Plural(a.rules, "rule", ""))
	}
	switch {
	case a.others == 0:
	case f.Type == evaluator.TypeBoolean || f.Off == model.ConfigStable:
		parts = append(parts, percentText(a.others))
	case a.fallback.Split != nil:
		parts = append(parts, splitText(a.fallback.Split))
	default:
		parts = append(parts, "otherwise "+a.fallback.Variant)
	}
	return strings.Join(parts, ", ") + a.prerequisitesText()
}

// phrase words the audience of a flag. Unless the flag is boolean, it names the variants too.
func (a *audience) phrase(f *evaluator.Flag) string {
	isBoolean := f.Type == evaluator.TypeBoolean
	var text string
	switch {
	case !isBoolean && a.served[0] != "" && !a.servesValue(f):
		text = "Default in code"
	case a.isEmpty() && (isBoolean || a.served[0] == ""):
		text = "Nobody"
	case isBoolean && !a.isSimple():
		text = a.outline(f)
	case isBoolean:
		text = capitalize(a.users())
	case len(a.served) == 1:
		text = a.served[0] + " for everyone"
	default:
		features := slices.DeleteFunc(slices.Clone(a.served), func(variant string) bool { return !isFeature(f, variant) })
		if len(features) == 0 {
			return "Nobody"
		}
		if len(features) > 1 || !a.isSimple() {
			return a.outline(f)
		}
		text = features[0] + " for " + a.users()
	}
	if a.rules > 0 && !a.isEmpty() && len(a.served) > 1 {
		text = a.fitPhrase(f, text)
	}
	if a.unmet != "" {
		text += " (needs " + a.unmet + ")"
	}
	return text
}

// fitPhrase returns the most specific wording of a phrase that fits into a list.
func (a *audience) fitPhrase(f *evaluator.Flag, text string) string {
	wordings := []string{text, strings.TrimPrefix(text, "Users whose ")}
	if users, _, ok := strings.Cut(text, " except "); ok {
		wordings = append(wordings, users+" except some")
	}
	if at := slices.IndexFunc(wordings, func(w string) bool { return utf8.RuneCountInString(w) <= maxPhraseRunes }); at >= 0 {
		return wordings[at]
	}
	return a.outline(f)
}

// servesValue reports whether any user gets a variant that has a value.
func (a *audience) servesValue(f *evaluator.Flag) bool {
	return slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Value != nil && slices.Contains(a.served, v.Key) })
}

// splitText returns a text such as "25 % light and 75 % dark", or else "3-way split".
func splitText(split *evaluator.Split) string {
	var parts []string
	for _, w := range split.Weights {
		if w.Weight > 0 {
			parts = append(parts, percentText(w.Weight)+" "+w.Variant)
		}
	}
	if text := join(parts, "and"); len(parts) == 1 || len(parts) == 2 && utf8.RuneCountInString(text) <= maxPhraseRunes {
		return text
	}
	return strconv.Itoa(len(parts)) + "-way split"
}

// configPhrase words a config that a rollout has turned into a flag, such as "60 for 10 %, otherwise 30".
func (a *audience) configPhrase(f *evaluator.Flag) string {
	stable, candidate := valueText(f.Variants[0].Value), valueText(f.Variants[1].Value)
	switch {
	case a.isEmpty():
		return stable
	case len(a.served) == 1:
		return candidate
	case !a.isSimple():
		return "New value: " + a.outline(f)
	case candidate == stable:
		return "New value for " + a.users()
	}
	return candidate + " for " + a.users() + ", otherwise " + stable
}

// limitGroups returns a copy of names in which a count replaces all but the first of a long list.
func limitGroups(names []string) []string {
	if names = slices.Clone(names); len(names) <= maxNamedGroups {
		return names
	}
	return append(names[:maxNamedGroups-1], strconv.Itoa(len(names)-maxNamedGroups+1)+" more")
}
