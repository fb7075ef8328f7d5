package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// Trial is one run of the virtual world. The seed determines everything except goroutine scheduling.
type Trial struct {
	Seed    uint64
	Rounds  int           // each round is a fault and a recovery period
	On, Off time.Duration // the durations of the fault and of the recovery period
	Nemesis []string      // empty selects random nemeses for each round
}

// Report is the result of a trial.
type Report struct {
	Trial      Trial
	Settings   string        // a description of the cluster's settings
	Virtual    time.Duration // simulated time under faults and load
	Operations int
	Done       int // acknowledged operations
	Evidence   Evidence
	Violations []Violation
}

// settings returns random cluster options, their description, and the number of permanent non-voters.
func (t Trial) settings(rng *rand.Rand) (clustertest.Options, string, int) {
	o := clustertest.Options{Nodes: 3, Seed: t.Seed, SnapshotThreshold: []uint64{50, 100, 1000}[rng.IntN(3)],
		TrailingLogs: []uint64{10, 1000}[rng.IntN(2)], CommitTimeout: 50 * time.Millisecond, Profile: cluster.ProfileAuto}
	if rng.IntN(4) == 0 {
		o.Nodes = 5
	}
	if rng.IntN(8) == 0 {
		o.CommitTimeout = 5 * time.Millisecond
	}
	switch rng.IntN(5) {
	case 0:
		o.Profile = cluster.ProfileWAN
	case 1:
		o.Profile = cluster.ProfileLAN
	}
	readers := 0
	if rng.IntN(4) == 0 { // members that never vote
		o.PromoteAfter, readers = 24*time.Hour, 1+rng.IntN(2)
	}
	return o, fmt.Sprintf("%d voters, %d others, %s, snapshots every %d entries, %d kept, commit timeout %s",
		o.Nodes, readers, o.Profile, o.SnapshotThreshold, o.TrailingLogs, o.CommitTimeout), readers
}

// Run runs the trial. Under constant load, each round injects faults and then heals them. At the end every node must work again. A
// trial with random nemeses then checks that kills get through one of killFaults.
//
// Call Run inside a synctest bubble and Check outside it, because the linearizability search is bounded by real time.
func (t Trial) Run(tb testing.TB) *Report {
	// Settings and faults come from one source in a fixed order, so a seed always reproduces them.
	rng := rand.New(rand.NewPCG(t.Seed, 7))
	options, settings, readers := t.settings(rng)
	h := NewHistory(time.Now())
	w := NewVirtual(tb, h, options)
	defer w.Close()
	w.cluster.WaitLeader()
	for range readers {
		if _, err := w.Join(tb.Context()); err != nil {
			tb.Errorf("add a non-voter: %v", err)
		}
	}
	report := &Report{Trial: t, Settings: settings}
	stop := Load{World: w, History: h, Seed: t.Seed, Follow: 1, Control: true}.Start(context.Background())
	began := time.Now()
	for range t.Rounds {
		InjectFaults(context.Background(), w, h, rng, t.On, t.pickNemeses(rng)...)
		time.Sleep(t.Off)
	}
	report.Virtual = time.Since(began)
	stop()
	report.Violations = Settle(w, h)
	if len(t.Nemesis) == 0 && len(report.Violations) == 0 {
		faults := killFaults()
		nemeses := Trial{Nemesis: faults[rng.IntN(len(faults))]}.pickNemeses(rng)
		report.Violations = append(checkKills(w, h, rng, nemeses...), Settle(w, h)...)
	}
	report.Violations = append(report.Violations, w.ExitViolations()...)
	report.Violations = append(report.Violations, w.tooManyInstalls()...)
	report.Evidence = Evidence{History: h, Dump: w.Dump()}
	return report
}

// pickNemeses returns one or two nemeses for the next round.
func (t Trial) pickNemeses(rng *rand.Rand) []Nemesis {
	if len(t.Nemesis) > 0 {
		found, err := Find(t.Nemesis)
		if err != nil {
			panic(err) // the caller has validated the names
		}
		return found
	}
	all := Nemeses()
	found := []Nemesis{all[rng.IntN(len(all))]}
	if rng.IntN(2) == 0 {
		// Two wrong clocks can be a majority, which the cluster's time rightly follows.
		if second := all[rng.IntN(len(all))]; second.Group != "clock" || found[0].Group != "clock" {
			found = append(found, second)
		}
	}
	return found
}

// loadFloor is the minimum number of acknowledged operations per second for a run to be meaningful.
const loadFloor = 5

// Check runs the checkers and adds their violations to the report.
func (r *Report) Check() {
	for _, op := range r.Evidence.History.Ops() {
		r.Operations++
		if op.Outcome == OK {
			r.Done++
		}
	}
	r.Violations = append(r.Violations, Check(r.Evidence)...)
	if floor := loadFloor * int(r.Virtual.Seconds()); r.Done < floor {
		r.Violations = append(r.Violations, Violation{
			Name:   "enough load",
			Detail: fmt.Sprintf("%d operations were acknowledged, %d are needed", r.Done, floor),
		})
	}
	if frames := len(r.Evidence.History.Frames()); frames < int(r.Virtual.Seconds()/10) {
		r.Violations = append(r.Violations, Violation{Name: "enough load", Detail: fmt.Sprintf("subscribers saw only %d states", frames)})
	}
}

// String returns a one-line summary.
func (r *Report) String() string {
	return fmt.Sprintf("seed %d: %s of cluster time, %d operations, %d acknowledged, %d log entries, %d frames (%s)", r.Trial.Seed,
		r.Virtual.Round(time.Second), r.Operations, r.Done, len(r.Evidence.Dump.Entries), len(r.Evidence.History.Frames()), r.Settings)
}

// Command returns the shell command that repeats the trial.
func (t Trial) Command() string {
	command := fmt.Sprintf("make sim SEED=%d", t.Seed)
	if len(t.Nemesis) > 0 {
		command += " NEMESIS=" + strings.Join(t.Nemesis, "+")
	}
	return command
}

// settleTime is the time in which a healed cluster must recover.
const settleTime = 10 * time.Second

// Settle writes through every node of a healed world. All nodes must accept their write within ten seconds, and then converge.
func Settle(w World, h *History) (out []Violation) {
	end := time.Now().Add(settleTime)
	c := (Load{World: w, History: h, Seed: 1}).caller(99)
	c.sequence = len(h.Ops()) // keeps the operation and request IDs of several calls apart
	for _, node := range w.Nodes() {
		in := Input{Kind: Put, Environment: Registers, Key: "alive", Value: "alive-" + node}
		op := c.call(context.Background(), in, c.newRequestID(), node)
		for op.Outcome != OK && time.Now().Before(end) {
			time.Sleep(50 * time.Millisecond)
			op = c.call(context.Background(), in, op.Request, node)
		}
		if op.Outcome != OK {
			out = append(out, newViolation(Recovery, h.Now(), "%s accepts no write %s after healing: %s %s",
				node, settleTime, op.Result.Code, op.Result.Detail))
		}
	}
	// Some nodes may not have applied the last writes yet.
	for time.Now().Before(end.Add(settleTime)) && !converged(w.Dump().Nodes) {
		time.Sleep(200 * time.Millisecond)
	}
	if nodes := w.Dump().Nodes; !converged(nodes) {
		out = append(out, newViolation(Recovery, h.Now(), "the nodes do not converge after healing: %v", nodes))
	}
	return out
}

// converged reports whether all nodes are at the same revision.
func converged(nodes []FinalState) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(s FinalState) bool { return s.Index != nodes[0].Index })
}

// maxInstalls is the number of snapshots that a node may receive per minute: one after each of six fault rounds, since as few as ten log
// entries are kept, plus three. A follower in an install loop receives hundreds.
const maxInstalls = 6 + 3

func (v *Virtual) tooManyInstalls() (out []Violation) {
	for _, node := range v.Nodes() {
		times := v.Installs(node)
		for i := maxInstalls; i < len(times); i++ {
			if times[i].Sub(times[i-maxInstalls]) < time.Minute {
				out = append(out, newViolation(Recovery, int64(times[i].Sub(v.history.startedAt)),
					"%s received %d snapshots within a minute", node, maxInstalls+1))
				break
			}
		}
	}
	return out
}
