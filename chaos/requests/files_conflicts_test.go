package requests

import (
	"maps"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"
)

// This file models the applies that keep drift. A value may differ from its last direct edit only if a commit has changed it.

var withheldPattern = regexp.MustCompile(`(?:flag|segment) (\S+) (?:was (?:[^;"\n]|"[^"]*")*; it )?is left out`)

// withheldItems returns the items that the last apply has reported as left out.
func (h *gitHistory) withheldItems() map[string]bool {
	withheld := map[string]bool{}
	for _, match := range withheldPattern.FindAllStringSubmatch(h.outcome, -1) {
		withheld[match[1]] = true
	}
	return withheld
}

// checkWithheld checks that an apply withholds each edit that would undo a direct write, and no item without such a write.
func (h *gitHistory) checkWithheld(files valueSet, withheld map[string]bool) {
	isEdited := map[string]bool{"limits": h.beforeReverted != nil}
	for _, key := range valueKeys {
		isEdited[itemOf(key)] = isEdited[itemOf(key)] || files[key] != h.record[key]
		if h.undoesWrite(files, key) {
			require.True(h.t, withheld[itemOf(key)], "VIOLATION: a newer write to %s was undone", key)
		}
	}
	for item := range withheld {
		require.True(h.t, isEdited[item] && h.isEditedLive[item], "VIOLATION: a false conflict in %s", item)
	}
}

// undoesWrite reports whether applying a value of the files would certainly undo a write that their author has not seen.
func (h *gitHistory) undoesWrite(files valueSet, key string) bool {
	item, base, live := itemOf(key), h.record[key], h.live[key]
	switch {
	case item == "limits" && h.beforeReverted != nil:
		return base != h.beforeReverted[key] && files[key] == base && live != base
	case files[key] == base || live == base || live == files[key]:
		return false
	case h.disables(files, item) && h.live[item+"/enabled"] != "":
		return false
	case item == "extra": // creating or pruning an item does not conflict
		return base != "" && live != "" && files[key] != ""
	}
	return !strings.Contains(live, "%") // the commit may continue a split
}

func (h *gitHistory) disables(files valueSet, item string) bool {
	return h.record[item+"/enabled"] != "" && files[item+"/enabled"] == ""
}

// expectedAfterKeeping returns the environment and the record after the merge of a commit.
func (h *gitHistory) expectedAfterKeeping(files valueSet, withheld map[string]bool) (live, record valueSet) {
	record = maps.Clone(files)
	for _, key := range valueKeys {
		isDisable := strings.HasSuffix(key, "/enabled") && files[key] == ""
		if withheld[itemOf(key)] && !isDisable {
			record[key] = h.record[key]
		}
	}
	base := h.record
	if h.beforeReverted != nil && !withheld["limits"] {
		base = base.withLimitsOf(h.beforeReverted)
	}
	return h.live.withEdit(base, record), record
}
