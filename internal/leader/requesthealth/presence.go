package requesthealth

import (
	"slices"
	"time"
)

const (
	reportInterval = 5 * time.Second  // of request counts
	silentAfter    = time.Minute      // a process sends its status at least every 25 s
	maxAbsence     = 10 * time.Minute // how long an application that is away holds a weight
)

// Process is a client that counts requests and has not been closed.
type Process struct {
	HeardAgo    time.Duration
	IsConnected bool
	IsIdle      bool
	HasWeight   bool // its last status had the revision of the current weight
}

// State is the part that an application has in the check of a weight.
type State int

// The states. From Starting on, the application holds the weight.
const (
	Serving  State = iota // it has served this weight for MinTimeAtWeight
	Excused               // its processes have closed or are idle, or it has been away for maxAbsence
	Starting              // it serves this weight, but not for long enough
	Lagging               // it reports, but lacks this weight
	Silent                // all its processes have stopped reporting
	Stuck                 // it reports, but its requests have stopped after one that hung with the candidate
)

// Presence is what the leader has observed of an application at one weight.
type Presence struct {
	State       State
	HasFinished bool      // its processes have closed or are idle
	IsFrozen    bool      // an idle process has fallen silent during the attempt, as it also does if its next job blocks it
	Until       time.Time // when an absent application is excused; zero if it never is

	servingSince time.Time
	wasAway      bool // so its first counts do not show since when it serves
}

// Observation is what the servers know about an application at one moment.
type Observation struct {
	Now, WeightBegan, AttemptBegan time.Time

	Counts    *Periods // may be nil
	Processes []Process
}

// Next returns the presence of an application after an observation. p is the previous result at this weight, or zero.
func (p Presence) Next(o Observation) Presence {
	counts := o.Counts
	if counts == nil {
		counts = &Periods{}
	}
	active := slices.DeleteFunc(slices.Clone(o.Processes), func(p Process) bool { return p.IsIdle })
	reporting := slices.DeleteFunc(slices.Clone(active), func(p Process) bool { return p.HeardAgo > silentAfter })
	switch {
	case len(active) == 0:
		return Presence{
			State:        Excused,
			HasFinished:  true,
			IsFrozen:     slices.ContainsFunc(o.Processes, o.seemsBlocked),
			servingSince: p.servingSince,
			wasAway:      p.wasAway,
		}
	case !counts.LastMinute.IsEmpty() || counts.OthersLastMinute.Requests > 0:
	case len(reporting) == 0:
		return o.absence(Silent, o.silenceEnd(active))
	case counts.endsWithHanging():
		return o.absence(Stuck, time.Time{})
	case !slices.ContainsFunc(reporting, func(p Process) bool { return p.HasWeight }):
		return o.absence(Lagging, o.WeightBegan.Add(maxAbsence))
	}
	next := Presence{State: Starting, servingSince: p.servingSince}
	if next.servingSince.IsZero() {
		next.servingSince = o.Now
		if o.Counts != nil && !p.wasAway {
			next.servingSince = o.Now.Add(-time.Duration(counts.AgeMs)*time.Millisecond - reportInterval)
		}
	}
	if o.Now.Sub(next.servingSince) >= MinTimeAtWeight {
		next.State = Serving
	}
	return next
}

func (o Observation) absence(state State, until time.Time) Presence {
	if !until.IsZero() && !o.Now.Before(until) {
		state = Excused
	}
	return Presence{State: state, Until: until, wasAway: o.Counts != nil}
}

// seemsBlocked reports whether a process fell silent during the attempt, and is still connected.
func (o Observation) seemsBlocked(p Process) bool {
	return p.IsConnected && p.HeardAgo > silentAfter && o.Now.Add(silentAfter-p.HeardAgo).After(o.AttemptBegan)
}

// silenceEnd returns when the wait for silent processes ends. It has no end if the candidate has probably blocked one.
func (o Observation) silenceEnd(processes []Process) (end time.Time) {
	for _, p := range processes {
		heard := o.Now.Add(-p.HeardAgo)
		if o.seemsBlocked(p) {
			return time.Time{}
		}
		if heard.Add(maxAbsence).After(end) {
			end = heard.Add(maxAbsence)
		}
	}
	return end
}
