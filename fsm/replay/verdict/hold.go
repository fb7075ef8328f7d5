package verdict

import "errors"

// Stops is the verdict on the possible stops of one flag. Its JSON is part of the log.
type Stops struct {
	Flag    string `json:"flag"`
	From    uint64 `json:"from"`    // revision of the first write that was evaluated
	Through uint64 `json:"through"` // revision of the last
	Holds   []Hold `json:"holds,omitempty"`
}

// Hold lists the plans that one stop holds.
type Hold struct {
	Stop      uint64         `json:"stop"` // its revision
	Reason    string         `json:"reason"`
	Requests  []string       `json:"requests,omitempty"` // IDs, also of promotions
	Rollouts  []string       `json:"rollouts,omitempty"`
	Schedules []HeldSchedule `json:"schedules,omitempty"`
}

// HeldSchedule is a schedule of which some steps are held.
type HeldSchedule struct {
	Flag  string `json:"flag,omitempty"` // set for the schedule of a prerequisite; since state version 14
	Owner string `json:"owner"`
	Steps []int  `json:"steps,omitempty"` // those that still run
}

// NotReady is a plan that will miss its time, or has missed it, although no stop holds it.
type NotReady struct {
	Request string `json:"request,omitempty"` // the ID of a request or promotion
	Flag    string `json:"flag,omitempty"`    // with Owner, a schedule
	Owner   string `json:"owner,omitempty"`
	Reason  string `json:"reason"`
}

// ErrPendingStops is the cause of the rejection of an entry that must follow the verdict on a possible stop. Nothing was stored, not even
// under the request ID.
var ErrPendingStops = errors.New("a possible stop has no verdict yet")
