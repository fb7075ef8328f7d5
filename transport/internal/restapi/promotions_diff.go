package restapi

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
)

// REST bodies of an environment comparison.
type (
	diffBody struct {
		SourceEnvironment string `json:"sourceEnvironment"`
		TargetEnvironment string `json:"targetEnvironment"`
		// Flags, configs and segments that exist only in the source environment.
		Added []addedOrRemovedBody `json:"added"`
		// Flags, configs and segments that differ between the two environments.
		Modified []modifiedBody `json:"modified"`
		// Flags, configs and segments that exist only in the target environment.
		Removed        []addedOrRemovedBody `json:"removed"`
		Unchanged      int                  `json:"unchanged"`
		SourceRevision uint64               `json:"sourceRevision"`
		TargetRevision uint64               `json:"targetRevision"`
	}
	addedOrRemovedBody struct {
		Key   string         `json:"key"`
		Value jsontext.Value `json:"value"`
		Kind  fsm.ItemKind   `json:"kind"`
	}
	modifiedBody struct {
		Key         string         `json:"key"`
		SourceValue jsontext.Value `json:"sourceValue"`
		TargetValue jsontext.Value `json:"targetValue"`
		Kind        fsm.ItemKind   `json:"kind"`
		// JSON pointers of the fields that differ, at most 50.
		Changes []string `json:"changes"`
	}
)

// diffBodyOf groups a comparison into the items that a promotion would add to, modify in and remove from the target.
func diffBodyOf(c *fsm.Comparison, source, target string) *diffBody {
	out := &diffBody{
		SourceEnvironment: source,
		TargetEnvironment: target,
		Added:             []addedOrRemovedBody{},
		Modified:          []modifiedBody{},
		Removed:           []addedOrRemovedBody{},
		Unchanged:         c.Unchanged,
		SourceRevision:    c.SourceRevision,
		TargetRevision:    c.TargetRevision,
	}
	for _, e := range c.Entries {
		switch e.Change {
		case fsm.ChangeAdded:
			out.Added = append(out.Added, addedOrRemovedBody{e.Key, shownValue(e, e.Source), e.Kind})
		case fsm.ChangeRemoved:
			out.Removed = append(out.Removed, addedOrRemovedBody{e.Key, shownValue(e, e.Target), e.Kind})
		default:
			from, to := e.Meaning(e.Target), e.Meaning(e.Source)
			out.Modified = append(out.Modified, modifiedBody{
				e.Key, shownValue(e, e.Source), shownValue(e, e.Target), e.Kind, changedPointers(from, to),
			})
		}
	}
	return out
}

// shownValue returns the value of a config, or the definition of a flag or segment without its key.
func shownValue(e fsm.ItemDiff, record []byte) jsontext.Value {
	members := splitJSON(e.Meaning(record))
	if e.Kind == fsm.ItemConfig {
		if i := slices.IndexFunc(members, func(m jsonChild) bool { return m.name == "value" }); i >= 0 {
			return members[i].value
		}
	}
	out := []byte{'{'}
	for _, m := range members {
		if m.name == "key" {
			continue
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(append(append(out, '"'), m.name...), '"', ':')
		out = append(out, m.value...)
	}
	return append(out, '}')
}

// jsonChild is an object field, or an array element with its index as the name.
type jsonChild struct {
	name  string
	value jsontext.Value
}

// splitJSON returns the fields of a canonical JSON object or the elements of an array. It returns nil for other values.
func splitJSON(record []byte) (out []jsonChild) {
	d := jsontext.NewDecoder(bytes.NewReader(record))
	open, err := d.ReadToken()
	if err != nil || open.Kind() != '{' && open.Kind() != '[' {
		return nil
	}
	for d.PeekKind() != '}' && d.PeekKind() != ']' {
		m := jsonChild{name: strconv.Itoa(len(out))}
		if open.Kind() == '{' {
			name, err := d.ReadToken()
			if err != nil {
				return out
			}
			m.name = name.String()
		}
		value, err := d.ReadValue()
		if err != nil {
			return out
		}
		m.value = bytes.Clone(value)
		out = append(out, m)
	}
	return out
}

// maxPointers limits the number of changed fields that are reported per item.
const maxPointers = 50

// changedPointers returns the JSON pointers at which two records differ. It descends while both sides are objects or both are arrays.
func changedPointers(from, to []byte) []string {
	out := appendChangedPointers(nil, "", from, to)
	return append([]string{}, out[:min(maxPointers, len(out))]...)
}

// appendChangedPointers walks both values and appends the pointer of each difference to out. It stops shortly after maxPointers.
func appendChangedPointers(out []string, at jsontext.Pointer, from, to jsontext.Value) []string {
	if bytes.Equal(from, to) || len(out) > maxPointers {
		return out
	}
	if len(from) == 0 || len(to) == 0 || from[0] != to[0] || from[0] != '{' && from[0] != '[' {
		return append(out, string(at))
	}
	was, is := splitJSON(from), splitJSON(to)
	values := make(map[string]jsontext.Value, len(was))
	for _, m := range was {
		values[m.name] = m.value
	}
	for _, m := range is {
		out = appendChangedPointers(out, at.AppendToken(m.name), values[m.name], m.value)
		delete(values, m.name)
	}
	for _, m := range was {
		if _, gone := values[m.name]; gone {
			out = append(out, string(at.AppendToken(m.name)))
		}
	}
	return out
}
