package operations

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/unmanaged"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/format/planfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// decodeManifest decodes all definitions and reports their problems with paths into the manifest. It clears the records of m as it goes, so
// that no definition is in memory twice.
func decodeManifest(ctx context.Context, m *hoistv1.Manifest) (fsm.Content, error) {
	err := reserveUpload(ctx, func(e *memoryEstimate) {
		for _, record := range slices.Concat(m.GetFlags(), m.GetSegments(), m.GetSchedules(), m.GetTemplates()) {
			e.add(decodedSize(record))
		}
	})
	if err != nil {
		return fsm.Content{}, err
	}
	content := fsm.Content{StatesSchedules: m.GetStatesSchedules(), StatesTemplates: m.GetStatesTemplates()}
	var problems evaluator.Problems
	content.Flags = decodeDefinitions("/flags", m.GetFlags(), evaluator.DecodeFlag, &problems)
	content.Segments = decodeDefinitions("/segments", m.GetSegments(), evaluator.DecodeSegment, &problems)
	content.Schedules = decodeDefinitions("/schedules", m.GetSchedules(), model.DecodeSchedule, &problems)
	content.Templates = decodeDefinitions("/templates", m.GetTemplates(), planfile.DecodeTemplate, &problems)
	if len(problems) == 0 {
		problems = slices.Concat(findDuplicates("/flags", content.Flags, flagKey), checkTemplateList(content.Templates),
			findDuplicates("/segments", content.Segments, func(s *evaluator.Segment) string { return s.Key }),
			findDuplicates("/schedules", content.Schedules, func(s *model.Schedule) string {
				return scheduleKey(flagKeyOf(s.Flag), s.Rule)
			}))
	}
	if len(problems) > 0 {
		return fsm.Content{}, problems
	}
	return content, nil
}

// checkUnmanagedKeys returns the problems that unmanaged.Check finds in flag files.
func checkUnmanagedKeys(files fsm.Content) (problems evaluator.Problems) {
	add := func(list string, index int, name string, it enddate.Item) {
		for _, p := range unmanaged.Check(it) {
			p.Field, p.Message = fmt.Sprintf("%s/%d%s", list, index, p.Field), name+": "+p.Message
			problems = append(problems, p)
		}
	}
	for i, f := range files.Flags {
		add("/flags", i, "flag "+f.Key, enddate.Of(f))
	}
	for i, s := range files.Segments {
		add("/segments", i, "segment "+s.Key, enddate.Of(s))
	}
	return problems[:min(len(problems), evaluator.MaxProblems)]
}

// flagKey returns a flag's key in the form that must be unique. Flag keys are compared ignoring case.
func flagKey(f *evaluator.Flag) string { return flagKeyOf(f.Key) }

func flagKeyOf(key string) string { return strings.ToLower(key) }

// findDuplicates reports duplicate keys in a list. Otherwise one definition would silently replace the other.
func findDuplicates[T any](path string, list []T, key func(T) string) (problems evaluator.Problems) {
	first := make(map[string]int, len(list))
	for i, one := range list {
		before, again := first[key(one)]
		if !again {
			first[key(one)] = i
			continue
		}
		if problems = append(problems, evaluator.Problem{Field: fmt.Sprintf("%s/%d/key", path, i), Code: "manifest.duplicate",
			Message: fmt.Sprintf("duplicate key %s, first defined at %s/%d; remove one", strconv.Quote(key(one)), path, before)}); len(
			problems) >= evaluator.MaxProblems {
			break
		}
	}
	return problems
}

// decodeDefinitions decodes and validates the records of one kind. It stops at evaluator.MaxProblems.
func decodeDefinitions[T interface{ Check() evaluator.Problems }](
	path string, records [][]byte, decode func([]byte) (T, error), problems *evaluator.Problems,
) (out []T) {
	for i, record := range records {
		if len(*problems) >= evaluator.MaxProblems {
			return nil
		}
		one, err := decode(record)
		records[i] = nil
		var found evaluator.Problems
		if err != nil {
			found = AsProblems(err)
		} else {
			found = one.Check()
			out = append(out, one)
		}
		if len(found) > 0 {
			*problems = append(*problems, PrefixProblems(fmt.Sprintf("%s/%d", path, i), found)...)
		}
	}
	return out
}

// scheduleKey identifies a schedule by the flag and rule that it controls.
func scheduleKey(flag, rule string) string {
	if rule == "" {
		return flag
	}
	return flag + "/" + rule
}

// checkTemplateList reports duplicate keys and a second default among the templates of a manifest.
func checkTemplateList(list []*model.PlanTemplate) evaluator.Problems {
	problems := findDuplicates("/templates", list, func(t *model.PlanTemplate) string { return t.Key })
	defaults := slices.DeleteFunc(slices.Clone(list), func(t *model.PlanTemplate) bool { return !t.Default })
	if len(defaults) > 1 {
		problems = append(problems, evaluator.Problem{Field: "/templates", Code: "manifest.default",
			Message: defaults[0].Key + " and " + defaults[1].Key + " are both the default template; keep one"})
	}
	return problems
}
