package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	smallSegments, largeSegments = 50, 500
	flagsPerSegment              = 10
	referenceFlags               = 100_000          // the apply with which the slowest kill is compared
	writeLimit                   = 25 * time.Second // a slower write is abandoned, and its figures are lower bounds
	killInterval                 = 50 * time.Millisecond
)

// writeCost describes the runs of one write.
type writeCost struct {
	cpu         time.Duration // of the server, per run
	slowestKill time.Duration // in another environment
	abandoned   bool
}

// format formats a figure of the write, which is a lower bound if the write was abandoned.
func (w writeCost) format(format string, args ...any) string {
	if w.abandoned {
		format = "over " + format
	}
	return fmt.Sprintf(format, args...)
}

// measureSegments refreshes the segments of all customers. One segment unites them, and every flag uses that segment.
func (b *benchmark) measureSegments() (rows []row, err error) {
	var reference [2]writeCost
	for i, binary := range b.binaries {
		if reference[i], err = measureLargeApply(binary); err != nil {
			return nil, err
		}
	}
	for _, approval := range []bool{false, true} {
		write := map[bool]string{false: "an apply", true: "a team approval"}[approval]
		cpu := row{what: "CPU time of " + write + " with ten times the nested segments and flags", limit: "at most 15 ×"}
		kill := row{what: "slowest kill in another environment during " + write +
			" at 500 segments and 5,000 flags; during an apply of 100,000 flags",
			limit: "no slower than the latter"}
		for i, binary := range b.binaries {
			small, smallErr := measureRefresh(binary, smallSegments, approval)
			large, largeErr := measureRefresh(binary, largeSegments, approval)
			if err := errors.Join(smallErr, largeErr); err != nil {
				return rows, err
			}
			ratio := large.cpu.Seconds() / small.cpu.Seconds()
			cpu.figures[i] = large.format("%.0f × (%d ms, %d ms)", ratio, small.cpu.Milliseconds(), large.cpu.Milliseconds())
			kill.figures[i] = large.format("%d ms; %d ms", large.slowestKill.Milliseconds(), reference[i].slowestKill.Milliseconds())
			if i == 0 {
				cpu.met, kill.met = !large.abandoned && ratio <= 15, !large.abandoned && large.slowestKill <= reference[i].slowestKill
			}
		}
		rows = append(rows, cpu, kill)
	}
	return rows, nil
}

func measureLargeApply(binary string) (cost writeCost, err error) {
	err = withCluster(binary, 1, func(c *cluster) error {
		file, err := c.writeManifest("flags",
			newFlags(referenceFlags, object{"attribute": "plan", "operator": "in", "values": []string{"pro"}}))
		if err == nil {
			cost, err = c.measureWrite([]string{"apply", file})
		}
		return err
	})
	return cost, err
}

// measureRefresh measures the apply of new members, or the approval and apply of a change request with them. The kernel counts CPU
// time in steps of 10 ms, so a cheap write is repeated.
func measureRefresh(binary string, segments int, approval bool) (total writeCost, err error) {
	err = withCluster(binary, 1, func(c *cluster) error {
		approver, err := c.prepareSegments(segments, approval)
		if err != nil {
			return err
		}
		runs := 0
		for ; runs < 20 && total.cpu < 500*time.Millisecond && !total.abandoned; runs++ {
			file, err := c.writeManifest("segments", newSegments(segments, fmt.Sprint("member-", runs)))
			if err != nil {
				return err
			}
			commands := [][]string{{"apply", file}}
			if approval {
				opened, err := c.run("apply", file, "--change", "refresh", "--timeout", "2m")
				if err != nil {
					return err
				}
				id := changeID.FindString(opened)
				commands = [][]string{{"change", "approve", id, "--token", approver}, {"change", "apply", id}}
			}
			cost, err := c.measureWrite(commands...)
			if err != nil {
				return err
			}
			total = writeCost{total.cpu + cost.cpu, max(total.slowestKill, cost.slowestKill), cost.abandoned}
		}
		total.cpu /= time.Duration(runs)
		if total.abandoned {
			return nil
		}
		return c.requireMember(fmt.Sprint("member-", runs-1))
	})
	return total, err
}

var changeID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// prepareSegments creates the segments and flags. With approval, it requires team approval and returns a token that approves for all teams.
func (c *cluster) prepareSegments(segments int, approval bool) (approver string, err error) {
	for _, step := range []struct {
		kind  string
		items []object
	}{{"segments", newSegments(segments, "first")}, {"flags", newFlags(segments*flagsPerSegment, inSegments("paying"))}} {
		file, err := c.writeManifest(step.kind, step.items)
		if err != nil {
			return "", err
		}
		if _, err := c.run("apply", file, "--timeout", "2m"); err != nil {
			return "", err
		}
	}
	if !approval {
		return "", nil
	}
	if _, err := c.run("env", "policy", "--team-approval", "--approvals", "1"); err != nil {
		return "", err
	}
	return c.run("token", "create", "--kind", "admin", "--role", "approver", "--owner", "approver", "--scope", "key:*")
}

// requireMember returns an error unless the measured write has taken effect.
func (c *cluster) requireMember(member string) error {
	segment, err := c.run("segment", "get", "customer-0", "-o", "json")
	if err == nil && !strings.Contains(segment, strconv.Quote(member+"-0")) {
		err = fmt.Errorf("the write was not applied: %s", segment)
	}
	return err
}

// measureWrite runs commands of the CLI, and meanwhile kills a flag in another environment.
func (c *cluster) measureWrite(commands ...[]string) (cost writeCost, err error) {
	s := c.servers[0]
	before, err := cpuTime(s.process.Pid())
	if err != nil {
		return cost, err
	}
	start, written := time.Now(), make(chan error, 1)
	go func() {
		for _, args := range commands {
			if _, err := c.run(append(args, "--timeout", max(writeLimit-time.Since(start), time.Second).String())...); err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	for running := true; running; {
		select {
		case err = <-written:
			running = false
		case <-time.After(killInterval):
			sent := time.Now()
			failed := c.writeWithRetry(s, time.Until(start.Add(writeLimit)))
			cost.slowestKill = max(cost.slowestKill, time.Since(sent))
			if failed != nil && time.Since(start) < writeLimit {
				return cost, errors.Join(failed, <-written)
			}
		}
	}
	cost.abandoned = time.Since(start) >= writeLimit
	if err != nil && !cost.abandoned {
		return cost, err
	}
	after, err := cpuTime(s.process.Pid())
	cost.cpu = after - before
	return cost, err
}

// cpuTime returns the user and system time of a process.
func cpuTime(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])) // starts with the third field
	user, userErr := strconv.Atoi(fields[11])
	system, systemErr := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond, errors.Join(userErr, systemErr)
}

// object is a JSON object of a flag file.
type object = map[string]any

func inSegments(keys ...string) object { return object{"operator": "segment", "values": keys} }

// newSegments returns the segments of the customers, and the segment "paying" that unites them.
func newSegments(count int, member string) (segments []object) {
	var keys []string
	for i := range count {
		keys = append(keys, fmt.Sprint("customer-", i))
		segments = append(segments, object{"key": keys[i], "owner": "sales", "include": []string{fmt.Sprint(member, "-", i)}})
	}
	return append(segments, object{"key": "paying", "owner": "sales", "rules": []object{{"if": []object{inSegments(keys...)}}}})
}

// newFlags returns flags of ten teams. Each has one rule with the given clause.
func newFlags(count int, clause object) (flags []object) {
	for i := range count {
		flags = append(flags, object{"key": fmt.Sprint("flag-", i), "type": "boolean", "enabled": true, "owner": fmt.Sprint("team-", i%10),
			"default": "off", "rules": []object{{"id": "rule", "if": []object{clause}, "then": "on"}}})
	}
	return flags
}

// writeManifest writes a flag file with flags or segments, and returns its path.
func (c *cluster) writeManifest(kind string, items []object) (string, error) {
	return c.writeFile(kind, object{kind: items})
}

// writeFile writes a flag file, and returns its path.
func (c *cluster) writeFile(name string, content object) (string, error) {
	data, err := json.Marshal(content)
	if err != nil {
		return "", err
	}
	path := filepath.Join(c.dir, name+".json")
	return path, os.WriteFile(path, data, 0o600)
}
