package proxy

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Split is the desired traffic split of a route, with the epoch and revision that it was derived from.
type Split struct {
	Route    string   `json:"route"`
	Epoch    string   `json:"epoch"`    // epochs are unordered; restoring a backup starts a new one
	Revision uint64   `json:"revision"` // revision at which the split took effect
	Targets  []string `json:"targets"`  // all targets of the route, including those without traffic
	model.RouteSplit
}

// splitOf returns the desired split of a route in a snapshot.
func splitOf(r *model.Route, now *evaluator.Snapshot) (*Split, error) {
	desired, since, err := r.DesiredSplit(now)
	if err != nil {
		return nil, err
	}
	s := &Split{Route: r.Key, Epoch: now.Epoch(), Revision: since, RouteSplit: *desired}
	for _, t := range r.Targets {
		if !slices.Contains(s.Targets, t.Target) {
			s.Targets = append(s.Targets, t.Target)
		}
	}
	return s, nil
}

// Used returns the sorted targets that get requests. Only these must exist, so that a kill works after the canary was deleted.
func (s *Split) Used() []string {
	names := []string{s.Nobody}
	for _, piece := range s.Pieces {
		names = append(names, piece.Target)
	}
	for _, m := range s.Matches {
		names = append(names, m.Target)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Weights returns the weight of each target in thousandths of a percent.
func (s *Split) Weights() map[string]int64 {
	weights := map[string]int64{}
	for _, target := range s.Targets {
		weights[target] = 0
	}
	for _, share := range s.Shares() {
		weights[share.Target] = int64(share.Share)
	}
	return weights
}

// JSON encodes the split for files and webhooks.
func (s *Split) JSON() ([]byte, error) {
	return json.Marshal(struct {
		*Split
		Weights map[string]int64 `json:"weights"`
	}{s, s.Weights()})
}

// ParseJSON decodes and validates the output of Split.JSON.
func ParseJSON(data []byte) (*Split, error) {
	s := &Split{}
	if json.Unmarshal(data, s) != nil || !s.valid() {
		return nil, errNoSplit
	}
	return s, nil
}

// Line encodes the split for the proxy scripts, without spaces. The last field is present only if there are matches:
//
//	REVISION|EPOCH|USER|SALT IN HEX|TARGET WITHOUT USER ID|FROM,TARGET,FROM,TARGET,…|ON,VALUE,TARGET,…
func (s *Split) Line() string {
	var pieces, matches []string
	for _, piece := range s.Pieces {
		pieces = append(pieces, fmt.Sprint(piece.From), piece.Target)
	}
	for _, m := range s.Matches {
		matches = append(matches, m.On, m.Value, m.Target)
	}
	line := fmt.Sprintf("%d|%s|%s|%x|%s|%s|%s", s.Revision, s.Epoch, s.User, s.Salt, s.Nobody,
		strings.Join(pieces, ","), strings.Join(matches, ","))
	return strings.TrimSuffix(line, "|")
}

var errNoSplit = errors.New("the split was not written by hoist")

// ParseLine decodes the output of Split.Line. Targets without traffic are not part of a line and are lost.
func ParseLine(route, line string) (*Split, error) {
	parts := strings.Split(line, "|")
	var matches []string
	if len(parts) == 7 {
		matches = strings.Split(parts[6], ",")
	} else if len(parts) != 6 {
		return nil, errNoSplit
	}
	revision, errRevision := strconv.ParseUint(parts[0], 10, 64)
	salt, errSalt := hex.DecodeString(parts[3])
	pieces := strings.Split(parts[5], ",")
	if errRevision != nil || errSalt != nil || len(pieces)%2 != 0 || len(matches)%3 != 0 {
		return nil, errNoSplit
	}
	s := &Split{
		Route:      route,
		Epoch:      parts[1],
		Revision:   revision,
		RouteSplit: model.RouteSplit{User: parts[2], Salt: string(salt), Nobody: parts[4]},
	}
	for piece := range slices.Chunk(pieces, 2) {
		from, err := strconv.ParseUint(piece[0], 10, 32)
		if err != nil {
			return nil, errNoSplit
		}
		s.Pieces = append(s.Pieces, model.RoutePiece{From: uint32(from), Target: piece[1]})
	}
	for m := range slices.Chunk(matches, 3) {
		s.Matches = append(s.Matches, model.TargetMatch{On: m[0], Value: m[1], Target: m[2]})
	}
	s.Targets = s.Used()
	if !s.valid() {
		return nil, errNoSplit
	}
	return s, nil
}

// valid reports whether a decoded split has ascending ranges from 0 and valid target names, so that it can be reported.
func (s *Split) valid() bool {
	for i := 1; i < len(s.Pieces); i++ {
		if s.Pieces[i].From <= s.Pieces[i-1].From {
			return false
		}
	}
	return len(s.Pieces) > 0 && s.Pieces[0].From == 0 && !slices.ContainsFunc(s.Used(), func(target string) bool {
		return !model.ValidKey(target)
	})
}
