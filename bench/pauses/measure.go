package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// workload is a large write and what is measured with it. Every write changes all definitions or keys, and inverts the flag "f0".
type workload struct {
	name   string
	write  func(s *server, generation int) error
	rounds int
	sample func(b *bench, p program, a *application) error
}

func workloads(rounds int) map[string]workload {
	return map[string]workload{
		"flags":      {"10,000 flags", writeFlags(10_000), rounds, sampleWrite},
		"many-flags": {"90,000 flags", writeFlags(90_000), (rounds + 2) / 3, sampleWrite},
		"segment":    {"a segment of 500,000 keys", writeSegment, rounds, sampleWrite},
		"start":      {"10,000 flags", writeFlags(10_000), rounds, sampleStart},
		"evaluation": {"", writeFlags(1), rounds, sampleEvaluation},
	}
}

func writeFlags(count int) func(*server, int) error {
	return func(s *server, generation int) error {
		const rule = `{"id":"r%d","if":[{"attribute":"country","operator":"in","values":["g%d","%s"]}],"then":"on"}`
		rules := fmt.Sprintf(rule+","+rule, 0, generation, "FR", 1, generation, []string{"DE", "NL"}[generation%2])
		flags := make([]string, count)
		for i := range flags {
			flags[i] = fmt.Sprintf(`{"key":"f%d","type":"boolean","enabled":true,"default":"off","rules":[%s]}`, i, rules)
		}
		return s.runWithFile(`{"flags":[`+strings.Join(flags, ",")+"]}", "apply", "-f")
	}
}

func writeSegment(s *server, generation int) error {
	var keys strings.Builder
	for i := range 500_000 {
		fmt.Fprintf(&keys, "user%d-%08d\n", generation%2, i)
	}
	if err := s.runWithFile(keys.String(), "segment", "set", "many", "--keys-from"); err != nil || generation > 0 {
		return err
	}
	const rule = `{"id":"r","if":[{"operator":"segment","values":["many"]}],"then":"on"}`
	return s.runWithFile(`{"flags":[{"key":"f0","type":"boolean","enabled":true,"default":"off","rules":[`+rule+`]}]}`, "apply", "-f")
}

// runWithFile runs a command whose last argument is a file with this content.
func (s *server) runWithFile(content string, args ...string) error {
	file := filepath.Join(s.dir, "input.json")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		return err
	}
	_, err := s.run(append(args, file)...)
	return err
}

// bench is one workload on its own server.
type bench struct {
	workload
	server     *server
	generation int
	results    *table
}

// measure samples a workload. One application runs at a time, and the checkout and the baseline take turns in going first.
func measure(hoist string, w workload, pairs [][2]program, results *table) (err error) {
	dir, err := os.MkdirTemp("", "hoist-pauses-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := startServer(hoist, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if _, err := s.run("flag", "create", "switch", "--default", "on", "--enabled"); err != nil {
		return err
	}
	if err := w.write(s, 0); err != nil {
		return err
	}
	b := &bench{workload: w, server: s, results: results}
	for round := range w.rounds {
		for _, pair := range pairs {
			for _, p := range []program{pair[round%2], pair[1-round%2]} {
				running, err := start(s.appEnv, p.command...)
				if err != nil {
					return err
				}
				if err := errors.Join(w.sample(b, p, &application{running, map[string][]float64{}}), running.stop()); err != nil {
					return fmt.Errorf("%s: %w", p.language, err)
				}
			}
		}
	}
	return nil
}

// application reads the output of a program in apps/. Each line is a name and a number:
//
//	start MS        from creating the client until the first evaluation has returned
//	on MS, off MS   the flag "switch" has this value from this Unix time on
//	f0 1, f0 0      the flag "f0" has this value
//	pause MS        two evaluations were this far apart, more than 3 ms
//	evaluation NS   the time per evaluation in one batch
//
// After the start, it reads a line. For "watch", it evaluates both flags every millisecond. For "evaluate", it times 20 batches.
type application struct {
	*process
	seen map[string][]float64
}

// await returns the nth number of this name, counted from 1.
func (a *application) await(name string, nth int) (float64, error) {
	for deadline := time.Now().Add(timeout); len(a.seen[name]) < nth; {
		if time.Now().After(deadline) {
			return 0, fmt.Errorf("%s did not print %q within %s", a.cmd, name, timeout)
		}
		line, err := a.readLine()
		if err != nil {
			return 0, err
		}
		var kind string
		var number float64
		if _, err := fmt.Sscan(line, &kind, &number); err != nil {
			return 0, fmt.Errorf("invalid line %q: %w", line, err)
		}
		a.seen[kind] = append(a.seen[kind], number)
	}
	return a.seen[name][nth-1], nil
}

// request sends a command, and returns the nth number of this name.
func (a *application) request(command, name string, nth int) (float64, error) {
	if _, err := fmt.Fprintln(a.Stdin(), command); err != nil {
		return 0, err
	}
	return a.await(name, nth)
}

func sampleStart(b *bench, p program, a *application) error {
	ms, err := a.await("start", 1)
	b.results.add(row{"start with " + b.name, "ms"}, p, ms)
	return err
}

// sampleEvaluation takes the fastest batch, because the first ones warm up and other processes only add time.
func sampleEvaluation(b *bench, p program, a *application) error {
	if _, err := a.request("evaluate", "evaluation", 20); err != nil {
		return err
	}
	b.results.add(row{"evaluation of a flag that was used before", "ns"}, p, slices.Min(a.seen["evaluation"]))
	return nil
}

// writeAndKill sends a kill as soon as the server serves the next write, and returns when it sent the kill. The write's own response is
// too late for that, because the server first describes the write's effect.
func (b *bench) writeAndKill() (sent time.Time, err error) {
	const request = `{"context":{"targetingKey":"user0-00250000","country":"DE"}}`
	b.generation++
	written := make(chan error, 1)
	go func() { written <- b.write(b.server, b.generation) }()
	defer func() { err = errors.Join(err, <-written) }()
	for want := fmt.Sprintf(`"value":%t`, b.generation%2 == 0); ; time.Sleep(2 * time.Millisecond) {
		finished := len(written) > 0
		result, err := b.server.post(b.server.serverToken, "/ofrep/v1/evaluate/flags/f0", request)
		switch {
		case err != nil:
			return sent, err
		case strings.Contains(result, want):
			sent = time.Now()
			_, err = b.server.post(b.server.adminToken, "/api/v1/config/feature-flags/switch/kill", "{}")
			return sent, err
		case finished:
			return sent, errors.New("the write did not change f0")
		}
	}
}

func sampleWrite(b *bench, p program, a *application) error {
	if _, err := a.request("watch", "on", 1); err != nil {
		return err
	}
	sent, err := b.writeAndKill()
	if err != nil {
		return err
	}
	served, err := a.await("off", 1)
	if err != nil {
		return err
	}
	// Pauses count until the application serves the write, and has confirmed it, so that work in the background is included.
	if _, err := a.await("f0", 2); err != nil {
		return err
	}
	if _, err := b.server.run("flag", "unkill", "switch", "--wait-for", "clients"); err != nil {
		return err
	}
	if _, err := a.await("on", 2); err != nil {
		return err
	}
	b.results.add(row{"longest pause, after " + b.name, "ms"}, p, slices.Max(append(a.seen["pause"], 3)))
	b.results.add(row{"kill until served, after " + b.name, "ms"}, p, served-float64(sent.UnixMicro())/1000)
	return nil
}
