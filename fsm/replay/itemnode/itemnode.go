// Package itemnode builds and splits the names of flags and segments in footprints, guards and audit events, such as "flag/checkout".
package itemnode

import "strings"

// The beginnings of the names.
const (
	FlagPrefix    = "flag/"
	SegmentPrefix = "segment/"
)

// Flag returns the node of a flag.
func Flag(key string) string { return FlagPrefix + key }

// Segment returns the node of a segment.
func Segment(key string) string { return SegmentPrefix + key }

// CutFlag returns the key of a flag's node. For any other node, it returns the node and false.
func CutFlag(node string) (key string, ok bool) { return strings.CutPrefix(node, FlagPrefix) }

// CutSegment is CutFlag for a segment.
func CutSegment(node string) (key string, ok bool) { return strings.CutPrefix(node, SegmentPrefix) }
