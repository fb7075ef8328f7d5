package collector

import (
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// labelsWeights reports whether the subject is a rollout whose labels name the attempt and the weight step; see model.Rollout.Label.
func (s *subject) labelsWeights() bool {
	if s.rollout == nil {
		return false
	}
	return s.rollout.StartVersion >= stateversion.ExposureLabels
}

// labelAge relates the label of an exposure to the current state of its subject.
type labelAge int

const (
	labelOfOtherAttempt  labelAge = iota // also a weight step that this server does not know
	labelOfEarlierWeight                 // from a lagging client; it counts only for the test of all weights
	labelOfCurrentWeight
	labelWithoutSuffix // only the time of the exposure relates it to a weight
)

// ageOf classifies a label whose base is that of the subject. It does not allocate for a valid label.
func (s *subject) ageOf(label string) labelAge {
	if label == s.label {
		return labelWithoutSuffix
	}
	attemptText, roundText, _ := strings.Cut(label[len(s.label)+1:], "/")
	roundText, _, _ = strings.Cut(roundText, "/") // the rest is for a requests metric
	attempt, attemptErr := strconv.Atoi(attemptText)
	round, roundErr := strconv.Atoi(roundText)
	switch {
	case attemptErr != nil || roundErr != nil || !s.labelsWeights() || attempt != s.rollout.Attempt || round > len(s.rounds):
		return labelOfOtherAttempt
	case round < len(s.rounds):
		return labelOfEarlierWeight
	}
	return labelOfCurrentWeight
}

// findByLabel returns the subject for which an exposure with a label counts, or nil.
func (ss *subjects) findByLabel(scope model.Scope, label string) (*subject, labelAge) {
	if s := ss.labelled[labelKey{scope, model.BaseLabel(label)}]; s != nil {
		if age := s.ageOf(label); age != labelOfOtherAttempt {
			return s, age
		}
	}
	return nil, labelOfOtherAttempt
}
