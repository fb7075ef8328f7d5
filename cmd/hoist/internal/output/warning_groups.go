package output

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The API has one warning for each overwritten write, and those of an apply are only text. A warning with another wording is printed as
// it is.
var (
	overwrittenWrite = regexp.MustCompile(`^(\w+ \S+) was (.*); the files overwrite it(.*)$`)
	prunedWrite      = regexp.MustCompile(`^(\w+ \S+) was (.*); the files do not have it, so it is pruned$`)
	undoneWrite      = regexp.MustCompile(`^the promotion undoes the write to (\w+ \S+ in \S+) (.*?)(?:; to restore it: (hoist [^"]*))?$`)
	emergencyWrite   = regexp.MustCompile(`^[^"]* in an emergency change at `)
)

// warningGroup is the overwritten writes of one item, or any other single warning.
type warningGroup struct {
	first               string // the warning as the server words it
	heading, footer     string
	emergencies, others []string
}

// GroupWarnings escapes warnings, and joins those about the overwritten writes of one item into one warning with a line for each write.
// Emergency changes come first, and so do their items.
func GroupWarnings(warnings []string) []Lines {
	var groups []*warningGroup
	byHeading := map[string]*warningGroup{}
	for _, warning := range warnings {
		warning = oneLine(warning)
		heading, write, footer := splitOverwrite(warning)
		g := byHeading[heading]
		if g == nil || heading == "" {
			g = &warningGroup{first: warning, heading: heading}
			groups, byHeading[heading] = append(groups, g), g
		}
		if footer != "" {
			g.footer = "\n  " + footer
		}
		if emergencyWrite.MatchString(write) {
			g.emergencies = append(g.emergencies, write)
		} else {
			g.others = append(g.others, write)
		}
	}
	slices.SortStableFunc(groups, func(a, b *warningGroup) int { return len(b.emergencies) - len(a.emergencies) })
	texts := make([]Lines, len(groups))
	for i, g := range groups {
		texts[i] = Lines(g.first)
		if writes := slices.Concat(g.emergencies, g.others); len(writes) > 1 {
			texts[i] = Lines(g.heading + ":\n  " + strings.Join(writes, "\n  ") + g.footer)
		}
	}
	return texts
}

// splitOverwrite returns the parts of a warning about an overwritten write. They are empty for any other warning.
func splitOverwrite(warning string) (heading, write, footer string) {
	if m := undoneWrite.FindStringSubmatch(warning); m != nil {
		if m[3] != "" {
			footer = "to restore them: " + m[3]
		}
		return "the promotion undoes these writes to " + m[1], m[2], footer
	}
	if m := prunedWrite.FindStringSubmatch(warning); m != nil {
		heading, write = fmt.Sprintf("the files do not have %s, so it is pruned with these writes", m[1]), m[2]
	} else if m := overwrittenWrite.FindStringSubmatch(warning); m != nil {
		heading, write = "the files overwrite these writes to "+m[1], m[2]+m[3]
	}
	if strings.Contains(write, " by an earlier write") {
		footer = "older writes are beyond the item's history; to find them: hoist audit list"
	}
	return heading, write, footer
}
