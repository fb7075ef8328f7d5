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
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Split is what a route wants of a proxy, with the place in the log that it comes from.
type Split struct {
	Route    string   `json:"route"`
	Epoch    string   `json:"epoch"`    // epochs have no order: a cluster that was restored from a backup begins a new one
	Revision uint64   `json:"revision"` // since which it is wanted
	Targets  []string `json:"targets"`  // all of the route, also those that get nobody now
	fsm.RouteSplit
}

// splitOf is what a route wants now.
func splitOf(r *fsm.Route, now *evaluator.Snapshot) (*Split, error) {
	wanted, since, err := r.Wanted(now)
	if err != nil {
		return nil, err
	}
	s := &Split{Route: r.Key, Epoch: now.Epoch(), Revision: since, RouteSplit: *wanted}
	for _, t := range r.Targets {
		if !slices.Contains(s.Targets, t.Target) {
			s.Targets = append(s.Targets, t.Target)
		}
	}
	return s, nil
}

// Used lists the targets that get requests, sorted. Only these have to exist: a kill must work when the canary is gone.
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

// Weights gives each target its share in thousandths of a percent.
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

// JSON is the split as files and webhooks have it.
func (s *Split) JSON() ([]byte, error) {
	return json.Marshal(struct {
		*Split
		Weights map[string]int64 `json:"weights"`
	}{s, s.Weights()})
}

// ParseJSON reads what JSON wrote.
func ParseJSON(data []byte) (*Split, error) {
	s := &Split{}
	if json.Unmarshal(data, s) != nil || !s.valid() {
		return nil, errNoSplit
	}
	return s, nil
}

// Line is the split as the scripts read it, without spaces. The last part is only there with matches:
//
//	REVISION|EPOCH|USER|SALT IN HEX|TARGET OF NOBODY|FROM,TARGET,FROM,TARGET,…|ON,VALUE,TARGET,…
func (s *Split) Line() string {
	var pieces, matches []string
	for _, piece := range s.Pieces {
		pieces = append(pieces, fmt.Sprint(piece.From), piece.Target)
	}
	for _, m := range s.Matches {
		matches = append(matches, m.On, m.Value, m.Target)
	}
	line := fmt.Sprintf("%d|%s|%s|%x|%s|%s|%s", s.Revision, s.Epoch, s.User, s.Salt, s.Nobody, strings.Join(pieces, ","), strings.Join(matches, ","))
	return strings.TrimSuffix(line, "|")
}

var errNoSplit = errors.New("the split was not written by hoist")

// ParseLine reads what Line wrote. A line does not name the targets that get nobody.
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
	s := &Split{Route: route, Epoch: parts[1], Revision: revision, RouteSplit: fsm.RouteSplit{User: parts[2], Salt: string(salt), Nobody: parts[4]}}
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
	if s.Targets = s.Used(); !s.valid() {
		return nil, errNoSplit
	}
	return s, nil
}

// valid tells whether a split that was read back has shares that can be reported.
func (s *Split) valid() bool {
	for i := 1; i < len(s.Pieces); i++ {
		if s.Pieces[i].From <= s.Pieces[i-1].From {
			return false
		}
	}
	return len(s.Pieces) > 0 && s.Pieces[0].From == 0 && !slices.ContainsFunc(s.Used(), func(target string) bool { return !model.ValidKey(target) })
}
