package flagfiles

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// An export ends each YAML file with a comment that names the state that it holds. An apply can then tell what the export has copied
// from what an author has edited. The mark is in each file, so that discarding the changes of a file discards it too.

const markPrefix = "# hoist: exported from "

var markPattern = regexp.MustCompile(`(?m)^` + markPrefix +
	`([^/\s]+)/(\S+) at revision (\d+) of cluster ([^\s,]+)(, without new keys)?(?:, except ([^\r\n]+))?\r?(?:\n|\z)`)

// WithoutMark returns a file without the mark of an earlier export.
func WithoutMark(file []byte) []byte {
	at := firstMarkLine(file)
	return slices.Concat(file[:at], markPattern.ReplaceAll(file[at:], nil))
}

// firstMarkLine returns the offset of the first line that can be a mark. markPattern is too slow to search a whole file.
func firstMarkLine(file []byte) int {
	before, _, _ := bytes.Cut(file, []byte(markPrefix))
	return bytes.LastIndexByte(before, '\n') + 1
}

// WithMark returns a file that ends with the mark of an export. except has the nodes of the items that the export has not written. JSON has
// no comments, so it gets no mark.
func WithMark(file []byte, mark *hoistv1.ExportMark, except []string) []byte {
	if mark == nil || json.Valid(file) {
		return file
	}
	line := fmt.Sprintf("%s%s/%s at revision %d of cluster %s", markPrefix, mark.GetTenant(), mark.GetEnvironment(), mark.GetRevision(),
		mark.GetEpoch())
	if mark.GetOmitsNewKeys() {
		line += ", without new keys"
	}
	if len(except) > 0 {
		line += ", except " + strings.Join(except, " ")
	}
	newline := "\n"
	if bytes.Contains(file, []byte("\r\n")) {
		newline = "\r\n"
	}
	if !bytes.HasSuffix(file, []byte("\n")) {
		line = newline + line
	}
	return slices.Concat(file, []byte(line+newline))
}

// Manifest returns the content of the files with the marks of their exports.
func (l *Loaded) Manifest() *hoistv1.Manifest {
	m := Manifest(l.Content)
	for i, source := range l.sources {
		found := markPattern.FindAllSubmatch(source.Data[firstMarkLine(source.Data):], 2)
		if len(found) != 1 { // exports that were joined do not show which item is from which
			continue
		}
		content := l.Content
		if len(l.sources) > 1 {
			content = l.BySource[i]
		}
		revision, _ := strconv.ParseUint(string(found[0][3]), 10, 64)
		mark := &hoistv1.ExportMark{Tenant: string(found[0][1]), Environment: string(found[0][2]), Revision: revision,
			Epoch: string(found[0][4]), OmitsNewKeys: len(found[0][5]) > 0}
		except := strings.Fields(string(found[0][6]))
		for _, name := range slices.Sorted(maps.Keys(Definitions(content))) {
			if !slices.Contains(except, NodeOf(name)) {
				mark.Items = append(mark.Items, NodeOf(name))
			}
		}
		m.ExportMarks = append(m.ExportMarks, mark)
	}
	return m
}

// NodeOf converts a key of [Definitions], such as "flag checkout", to the name that the API uses, such as "flag/checkout".
func NodeOf(name string) string { return strings.Replace(name, " ", "/", 1) }
