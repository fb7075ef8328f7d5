package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	killTimeout  = 10 * time.Second // for a kill that tries all servers; the default timeout of the CLI
	recoveryTime = 10 * time.Second // after the start of a fault, from when on every server must accept kills
	deliveryTime = 2 * time.Second  // for an acknowledged kill to be served by every server
)

// killFaults lists combinations of nemeses under which every server can still append to its log.
func killFaults() [][]string {
	return [][]string{
		{"undialable-leader"},
		{"undialable-leader-dropped"},
		{"disk-low"},
		{"disk-low", "undialable-leader"},
	}
}

// checkKills injects faults under which every server can store a kill, and verifies that kills get through. A client that has all
// addresses must succeed from the start. After recoveryTime, each server must accept a kill, and all servers must serve it. The world must
// be healthy, and is healed afterwards.
func checkKills(w World, h *History, rng *rand.Rand, nemeses ...Nemesis) (out []Violation) {
	ctx, nodes := context.Background(), w.Nodes()
	c := (Load{World: w, History: h, Seed: rng.Uint64()}).caller(98)
	c.sequence = len(h.Ops()) // keeps the keys and request IDs of several calls apart
	keys := make([]string, len(nodes)+1)
	for i := range keys {
		keys[i] = fmt.Sprint("emergency-", c.sequence)
		if op := c.writeUntil(time.Now().Add(killTimeout), Input{Kind: Put, Key: keys[i], Value: "on"}, nodes); op.Outcome != OK {
			return []Violation{
				newViolation(Recovery, h.Now(), "a healthy cluster accepts no write: %s %s", op.Result.Code, op.Result.Detail),
			}
		}
	}
	defer h.Mark(MarkHeal, "", "")
	defer w.Heal()
	for _, n := range nemeses {
		h.Mark(MarkNemesis, "", n.Name)
		if err := n.Run(ctx, w, rng); err != nil {
			return []Violation{newViolation(Available, h.Now(), "%s cannot be injected: %v", n.Name, err)}
		}
	}
	kill := func(key string, limit time.Duration, through ...string) bool {
		op := c.writeUntil(time.Now().Add(limit), Input{Kind: Kill, Key: key}, through)
		if op.Outcome != OK {
			out = append(out, newViolation(Available, h.Now(), "under %v, a kill through %v fails: %s %s",
				nemesisNames(nemeses), through, op.Result.Code, op.Result.Detail))
		}
		return op.Outcome == OK
	}
	recovered := time.Now().Add(recoveryTime)
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	kill(keys[len(nodes)], killTimeout, nodes...)
	time.Sleep(time.Until(recovered))
	for i, through := range nodes {
		if !kill(keys[i], callTimeout, through) {
			continue
		}
		for _, node := range nodes {
			if !c.awaitKilled(keys[i], node) {
				out = append(out, newViolation(Available, h.Now(), "under %v, %s does not serve a kill that %s has acknowledged",
					nemesisNames(nemeses), node, through))
			}
		}
	}
	return out
}

// writeUntil sends a write to the nodes in turn, under one request ID, until it succeeds or the deadline has passed.
func (c *caller) writeUntil(deadline time.Time, in Input, nodes []string) Op {
	in.Environment = Registers
	request := c.newRequestID()
	for i := 0; ; i++ {
		if op := c.call(context.Background(), in, request, nodes[i%len(nodes)]); op.Outcome == OK || time.Now().After(deadline) {
			return op
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// awaitKilled reports whether a node serves a flag as killed within deliveryTime.
func (c *caller) awaitKilled(key, node string) bool {
	for end := time.Now().Add(deliveryTime); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if op := c.call(context.Background(), Input{Kind: Stale, Environment: Registers, Key: key}, "", node); op.Result.Killed {
			return true
		}
	}
	return false
}
