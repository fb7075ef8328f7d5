// Package input parses and normalizes the values of options, environment variables and files.
package input

import (
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// Values from secrets, templates and .env files often carry a stray newline or space, or are empty because a variable is unset. Surrounding
// whitespace is therefore trimmed. An empty value is rejected where it would silently select something else, such as all objects, another
// environment, or memory instead of a disk.

// MayBeEmpty lists the options for which an empty value is meaningful. Most are free text, so they are not trimmed either.
var MayBeEmpty = []string{
	"name", "description", "owner", "email", "comment", "reason", "notes", "title", "value", "query", "by",
	"approvers", "approver-scope", "allow-from", "join", "dial-via", "notification-allowlist", // empty means none
	// empty means the default
	"node-name", "cluster-name", "log-store", "public-prefix", "http-advertise", "peer-advertise", "gossip-advertise",
}

// FreeText lists the options that describe a write. The server normalizes them, so the CLI only has to make them valid UTF-8.
var FreeText = []string{"reason", "comment", "notes", "title", "change"}

// Trim removes surrounding whitespace, and the byte order mark that Windows puts at the start of a file.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
}

// TrimList trims each part and drops the empty ones.
func TrimList(parts []string) []string {
	list := make([]string, 0, len(parts))
	for _, part := range parts {
		if part = Trim(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}

// SplitList splits a comma-separated list, and drops empty parts.
func SplitList(text string) []string { return TrimList(strings.Split(text, ",")) }

// CheckLine rejects a value that contains a line break or another control character, which is never valid in an address, name or token. The
// error omits the value, because it may be a secret.
func CheckLine(what, value string) error {
	at := strings.IndexFunc(value, unicode.IsControl)
	if at < 0 {
		return nil
	}
	found := "a control character"
	if value[at] == '\n' || value[at] == '\r' {
		found = "a newline"
	}
	return failure.New("check its source: an option, a variable or a file", "%s contains %s", what, found)
}

// EmptyResets is the annotation of an option whose empty value resets a setting, although other commands reject an empty option of that
// name.
const EmptyResets = "empty-resets"
