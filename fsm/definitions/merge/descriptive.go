package merge

import "strings"

// IsDescriptive reports whether a path names a part that only describes a flag, a segment or a rule. Such a part changes neither what is
// served nor which writes are accepted.
func IsDescriptive(path string) bool {
	switch root, rest, _ := strings.Cut(path, "/"); root {
	case "name", "description", "owner", "tags", "annotations", "temporary", "expires":
		return true
	case "rules":
		_, part, _ := strings.Cut(rest, "/")
		return part == "description"
	}
	return false
}

// IsTargeting reports whether a path names a part of a flag that decides which variant a user gets, as opposed to what a variant is.
func IsTargeting(path string) bool {
	switch root, _, _ := strings.Cut(path, "/"); root {
	case PathEnabled, PathDefault, "prerequisites", "rules", orderPath, "targets", "coerce", pathEndDates:
		return !IsDescriptive(path)
	}
	return false
}
