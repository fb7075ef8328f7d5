package model

import "github.com/hoistflags/hoist/evaluator"

// Budget is the error budget of an environment: the fraction of requests that may fail in a period. The leader measures it and freezes the
// environment while it is exhausted. It is immutable.
type Budget struct {
	Objective float64  `json:"objective"`         // fraction of requests that must succeed, for example 0.999
	Period    Duration `json:"period,omitzero"`   // 0: 30 days
	Interval  Duration `json:"interval,omitzero"` // between measurements; 0: 1 minute
	Address   string   `json:"address,omitempty"` // URL of a Prometheus server
	Source    string   `json:"source,omitempty"`  // name of an entry of metrics_file; replaces Address
	Bad       string   `json:"bad"`               // query that counts failed requests, with {{window}} as its range
	Total     string   `json:"total"`             // query that counts all requests, with {{window}} as its range
	Timeout   Duration `json:"timeout,omitzero"`  // 0: 30 s
}

// Defaults of a budget.
const (
	budgetPeriod   Duration = 30 * 24 * 3_600_000
	budgetInterval Duration = 60_000
)

// Span returns the budget's period, with the default applied.
func (b *Budget) Span() Duration {
	if b.Period == 0 {
		return budgetPeriod
	}
	return b.Period
}

// Every returns the interval between measurements, with the default applied.
func (b *Budget) Every() Duration {
	if b.Interval == 0 {
		return budgetInterval
	}
	return b.Interval
}

// Burn is the status of an error budget as of its last change. It is immutable.
type Burn struct {
	Tier    BurnTier `json:"tier,omitempty"`
	Numbers string   `json:"numbers,omitempty"` // human-readable summary of the measurements
	Long    Duration `json:"long,omitzero"`     // the longer window of the current tier
	At      int64    `json:"at,omitzero"`       // time of the last change; leader time, unix ms
	Failing string   `json:"failing,omitempty"` // why measuring fails; Tier is then the last known one

	// MissingSeries is set from a failure that is due to a name which Prometheus lacks, until a measurement succeeds. Since state version
	// 14.
	MissingSeries bool `json:"missingSeries,omitzero"`
}

// BurnTier classifies how fast an error budget is being consumed.
type BurnTier string

// The burn tiers: normal, slow burn (ticket), fast burn (page; rollouts do not advance), and exhausted (the environment is frozen).
const (
	BurnNone      BurnTier = ""
	BurnTicket    BurnTier = "ticket"
	BurnPage      BurnTier = "page"
	BurnExhausted BurnTier = "exhausted"
)

// Check validates the budget in isolation.
func (b *Budget) Check() evaluator.Problems {
	c := &planChecker{}
	if b.Objective <= 0 || b.Objective >= 1 {
		c.add("/objective", "plan.objective", "expected a fraction between 0 and 1, such as 0.999")
	}
	if p := b.Span(); p < 24*3_600_000 || p > 90*24*3_600_000 {
		c.add("/period", "budget.period", "from 24h to 2160h (90 days)")
	}
	if b.Every() < 10_000 {
		c.add("/interval", "plan.interval", "at least 10s")
	}
	c.checkEndpoint("", "address", b.Address, b.Source)
	c.checkWindowedQuery("/bad", b.Bad)
	c.checkWindowedQuery("/total", b.Total)
	return c.problems
}
