package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// Load is a continuous client workload, generated from Seed.
type Load struct {
	World   World
	History *History
	Seed    uint64
	Clients int           // clients that write and read flags; default 3
	Pause   time.Duration // longest pause between a client's bursts; default 1.2 s
	Follow  int           // subscribers per environment
	Control bool          // also run rollouts, freezes, schedules, promotions and guarded writes
}

// The environments, named by their workload. The reference model implements every command that is sent to Registers.
const (
	Registers  = "dev"
	Rollouts   = "staging"    // also schedules
	Production = "production" // written only by promotions
)

// registerKeys receive only puts, compare-and-set and kills, so that porcupine can linearize them. mixedKeys receive every operation.
var (
	registerKeys = []string{"a", "b", "c", "d", "e", "f"}
	mixedKeys    = []string{"m", "n", "o"}
)

// callTimeout is how long a client waits for a response.
const callTimeout = 3 * time.Second

// Start starts the workload. The returned function stops it and waits for all operations in flight.
//
// Client numbers in the history start at 1 for flag operations and at 101 for subscribers. Rollouts use 50 to 53, promotions 60 and 61,
// guarded writes 70, checkKills 98, and Settle 99.
func (l Load) Start(ctx context.Context) (stop func()) {
	if l.Clients == 0 {
		l.Clients = 3
	}
	if l.Pause == 0 {
		l.Pause = 1200 * time.Millisecond
	}
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for i := range l.Clients {
		c := l.caller(i + 1)
		clients.Go(func() { c.run(ctx) })
	}
	number := 100
	for _, environment := range []string{Registers, Rollouts, Production} {
		for range l.Follow {
			number++
			own := number
			clients.Go(func() { Follow(ctx, l.World, l.History, own, environment, l.World.Nodes()) })
		}
	}
	if l.Control {
		c := l.caller(50)
		clients.Go(func() { c.runRollouts(ctx) })
		p := l.caller(60)
		clients.Go(func() { p.promote(ctx) })
		g := l.caller(70)
		clients.Go(func() { g.runGuards(ctx) })
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func (l Load) caller(number int) *caller {
	return &caller{load: l, number: number, rng: rand.New(rand.NewPCG(l.Seed, uint64(number)))}
}

// caller is one sequential client.
type caller struct {
	load     Load
	number   int
	rng      *rand.Rand
	sequence int               // makes values, operation IDs and request IDs unique
	known    map[string]uint64 // last seen revision of each flag; nil if not tracked
	epoch    string            // of the latest response
	newest   uint64            // the highest revision seen in this epoch
}

// run performs bursts of up to five operations, separated by pauses, until ctx is done.
func (c *caller) run(ctx context.Context) {
	c.known = map[string]uint64{}
	for ctx.Err() == nil {
		for range 1 + c.rng.IntN(5) {
			if ctx.Err() != nil {
				return
			}
			c.perform(ctx, c.randomInput(), c.randomNode())
		}
		pause(ctx, time.Duration(c.rng.Int64N(int64(c.load.Pause))))
	}
}

// randomNode may return a node that is down, because clients cannot know.
func (c *caller) randomNode() string { return pick(c.rng, c.load.World.Nodes()) }

func (c *caller) randomInput() Input {
	in := Input{Environment: Registers, Key: pick(c.rng, registerKeys)}
	c.sequence++
	value := fmt.Sprintf("v%d-%d", c.number, c.sequence)
	// About half of the operations are reads.
	switch n := c.rng.IntN(100); {
	case n < 14:
		in.Kind, in.Value = Put, value
	case n < 30:
		in.Kind, in.Value = CAS, value
		expected := c.known[in.Key]
		in.Expected = &expected
	case n < 34:
		in.Kind = Kill
	case n < 38:
		in.Kind = Unkill
	case n < 46:
		c.pickUnmodelledInput(&in, value)
	case n < 66:
		in.Kind = Read
	case n < 86:
		in.Kind = Stale
	default:
		in.Kind, in.Min, in.Epoch = Bounded, c.newest, c.epoch
	}
	return in
}

// pickUnmodelledInput picks one of the operations that the register model does not cover.
func (c *caller) pickUnmodelledInput(in *Input, value string) {
	in.Key = pick(c.rng, mixedKeys)
	switch c.rng.IntN(6) {
	case 0:
		in.Kind = Delete
	case 1:
		in.Kind = Enable
	case 2:
		in.Kind = Disable
	case 3:
		in.Kind, in.Value = Put, value
	default:
		in.Kind = Batch
		for i, key := range mixedKeys {
			part := Input{Kind: Put, Environment: Registers, Key: key, Value: fmt.Sprint(value, "-", i)}
			if c.rng.IntN(4) == 0 {
				part = Input{Kind: Disable, Environment: Registers, Key: key}
			}
			in.Parts = append(in.Parts, part)
		}
		// A third of the batches have one command and an expected revision, which then refers to the flag.
		if c.rng.IntN(3) == 0 {
			in.Parts = in.Parts[:1]
			expected := c.known[mixedKeys[0]]
			in.Expected = &expected
		}
		in.Key = ""
	}
}

// perform runs an operation. It may retry a write with the same request ID.
func (c *caller) perform(ctx context.Context, in Input, node string) Op {
	request := ""
	if !in.Kind.Reads() {
		request = c.newRequestID()
	}
	op := c.call(ctx, in, request, node)
	// Most writes with an unknown outcome are retried, as real clients do. So are a few successful writes, where the retry must be a no-op.
	again := op.Outcome == Unknown && c.rng.IntN(3) > 0 || op.Outcome == OK && c.rng.IntN(20) == 0
	if request != "" && again && ctx.Err() == nil {
		return c.call(ctx, in, request, c.randomNode())
	}
	return op
}

// newRequestID returns a request ID that is usually opaque and sometimes contains a timestamp.
func (c *caller) newRequestID() string {
	c.sequence++
	if c.rng.IntN(4) > 0 {
		return fmt.Sprintf("chaos-%d-%d", c.number, c.sequence)
	}
	var random [16]byte
	for i := range random {
		random[i] = byte(c.rng.Uint32())
	}
	return fsm.NewRequestID(time.Now().UnixMilli(), random)
}

// call makes one attempt and records it.
func (c *caller) call(ctx context.Context, in Input, request, node string) Op {
	c.sequence++
	op := Op{Client: c.number, ID: c.sequence, Request: request, Node: node, Input: in, Call: c.load.History.Now()}
	// Stopping the workload does not cancel an operation in flight, which would only make its outcome unknown.
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	c.load.World.Client(node).Do(bounded, &op)
	op.Return = c.load.History.Now()
	c.load.History.Add(op)
	c.recordRevisions(op)
	return op
}

// recordRevisions records the revisions on which later operations depend.
func (c *caller) recordRevisions(op Op) {
	if op.Outcome == Fail && op.Result.Current > 0 && c.known != nil {
		c.known[op.Input.Key] = op.Result.Current
	}
	if op.Outcome != OK {
		return
	}
	if op.Epoch != c.epoch {
		c.epoch, c.newest = op.Epoch, 0
	}
	c.newest = max(c.newest, op.Revision)
	if c.known != nil && op.Input.Key != "" {
		c.known[op.Input.Key] = op.Result.Object
	}
}
