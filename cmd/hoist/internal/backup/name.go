package backup

import (
	"fmt"
	"regexp"
	"time"
)

const timeLayout = "20060102T150405.000Z"

// namePattern matches the name of any server's scheduled backup. Earlier releases wrote no server ID.
var namePattern = regexp.MustCompile(`^hoist-(.*)-([0-9a-f]*)(?:_([0-9a-f]+))?-([0-9TZ.]+)\.backup$`)

// author identifies the server that wrote a backup. Several servers and clusters may share a destination.
type author struct {
	name      string // only for readers: it need not be unique, and changes when a container is recreated
	clusterID string // shortened
	serverID  string // shortened; empty in a backup of an earlier release
}

func shortID(id string) string { return id[:min(len(id), 8)] }

// fileName returns the name of the author's backup at a time.
func (a author) fileName(at time.Time) string {
	return fmt.Sprintf("hoist-%s-%s_%s-%s.backup", a.name, a.clusterID, a.serverID, at.UTC().Format(timeLayout))
}

// parseName returns the author and the time of a scheduled backup. The time is zero for any other file.
func parseName(fileName string) (author, time.Time) {
	parts := namePattern.FindStringSubmatch(fileName)
	if parts == nil {
		return author{}, time.Time{}
	}
	at, _ := time.Parse(timeLayout, parts[4]) // zero if it is invalid
	return author{name: parts[1], clusterID: parts[2], serverID: parts[3]}, at
}

// compareTimes orders file names by the time of their backups.
func compareTimes(a, b string) int {
	_, first := parseName(a)
	_, second := parseName(b)
	return first.Compare(second)
}

// is reports whether other is the same server in the same cluster.
func (a author) is(other author) bool {
	if other.serverID == "" {
		return a.clusterID == other.clusterID && a.name == other.name
	}
	return a.clusterID == other.clusterID && a.serverID == other.serverID
}
