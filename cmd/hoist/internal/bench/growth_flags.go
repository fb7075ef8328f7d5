// The measurements of "hoist bench growth" for large numbers of flags.

package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// growthFlag is the YAML equivalent of a flag from generateFlags.
const growthFlag = `  - key: service-%d.feature-%04d
    type: boolean
    enabled: true
    variants: [{key: "on", value: true}, {key: "off", value: false}]
    off: "off"
    rules:
      - id: plan
        if: [{attribute: plan, operator: in, values: [pro, team, enterprise]}]
        then: {variant: "on"}
      - id: country
        if: [{attribute: country, operator: in, values: [DE, FR, ES, IT]}]
        then: {variant: "on"}
    default: {variant: "off"}
`

const (
	firstGrowthFlag = "service-0.feature-0000"
	// largeEnvironment receives the generated flags. The flag limit is per environment, and the default environment already has some.
	largeEnvironment = "staging"
)

// file returns the path of a file with the given number of flags, creating it if necessary.
func (g *growthBench) file(flags int) (string, error) {
	path := filepath.Join(g.dir, fmt.Sprintf("flags-%d.yaml", flags))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	text := []byte("flags:\n")
	for i := range flags {
		text = fmt.Appendf(text, growthFlag, i%40, i)
	}
	return path, os.WriteFile(path, text, 0o600)
}

// apply runs "hoist apply" with the given number of flags and returns its duration.
func (g *growthBench) apply(ctx context.Context, s *processes.Server, environment string, flags int) (time.Duration, error) {
	path, err := g.file(flags)
	if err != nil {
		return 0, err
	}
	run, failed := hoistCommand(ctx, "apply", "-f", path, "--addr", s.HTTP,
		"--tenant", s.Node.Tenant, "-e", environment, "--timeout", "10m")
	start := time.Now()
	if err := run.Run(); err != nil {
		return 0, failed(err)
	}
	return time.Since(start), nil
}

func (g *growthBench) measureApply(ctx context.Context) error {
	for _, flags := range []int{g.flags / 10, g.flags} {
		err := withServer(ctx, func(s *processes.Server) error {
			elapsed, err := g.apply(ctx, s, largeEnvironment, flags)
			if err != nil {
				return err
			}
			g.record(elapsed.Seconds(), "s", "apply %s flags", formatThousands(flags))
			idle, err := idleUsage(ctx, s)
			if err != nil {
				return err
			}
			g.record(idle.memory/1e6, "MB", "memory afterwards")
			stored, err := storedBytes(s)
			if err != nil {
				return err
			}
			g.record(stored/1e6, "MB", "disk afterwards, without the ballast")
			return g.measureEdgeMemory(ctx, s, flags)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// storedBytes returns the size of a server's files, apart from the ballast.
func storedBytes(s *processes.Server) (bytes float64, err error) {
	err = filepath.Walk(s.Dir, func(_ string, file fs.FileInfo, err error) error {
		if err == nil && !file.IsDir() && file.Name() != "ballast" {
			bytes += float64(file.Size())
		}
		return err
	})
	return bytes, err
}

// measureEdgeMemory records the resident memory of an edge that serves the generated flags.
func (g *growthBench) measureEdgeMemory(ctx context.Context, s *processes.Server, flags int) error {
	return withChild(ctx, func(addr string) error {
		if err := evaluationTarget(addr, largeEnvironment, firstGrowthFlag).awaitResponse(ctx); err != nil {
			return err
		}
		edge, err := remote.Dial(remote.Target{Addr: addr})
		if err != nil {
			return err
		}
		idle, err := idleUsage(ctx, &processes.Server{Node: edge})
		g.record(idle.memory/1e6, "MB", "memory of an edge with those flags")
		return err
	}, "edge", "--upstream", s.Node.Base, "--env", largeEnvironment, "--data-dir", filepath.Join(g.dir, fmt.Sprint("edge-", flags)))
}

// idleUsage returns a server's resource usage after it has been idle for a few seconds, during which it releases memory.
func idleUsage(ctx context.Context, s *processes.Server) (usage resourceUsage, err error) {
	const idleSeconds, idleCPU, timeout = 5, 0.05, 60
	for idle, waited := 0, 0; idle < idleSeconds && waited < timeout && err == nil; waited++ {
		before := usage
		timing.SleepUntil(ctx, time.Now().Add(time.Second))
		usage, err = readUsage(ctx, s)
		if idle++; waited > 0 && usage.cpu-before.cpu > idleCPU {
			idle = 0
		}
	}
	return usage, err
}

// evaluationTarget returns a target that evaluates one flag.
func evaluationTarget(addr, environment, key string) target {
	request := rawPostWithHeader("X-Hoist-Environment: "+environment+"\r\n", "/ofrep/v1/evaluate/flags/"+key, "application/json",
		[]byte(`{"context":{"targetingKey":"user-1"}}`))
	return target{addr: addr, requests: func(int) [][]byte { return [][]byte{request} }}
}

// awaitResponse retries the request until it succeeds.
func (t target) awaitResponse(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		if _, err := t.sendOnce(ctx); err == nil || !timing.SleepUntil(ctx, time.Now().Add(5*time.Millisecond)) {
			return err
		}
	}
}

func (g *growthBench) measureStartup(ctx context.Context) error {
	path, err := g.file(g.flags / 10)
	if err != nil {
		return err
	}
	start := time.Now()
	err = withChild(ctx, func(addr string) error {
		err := evaluationTarget(addr, "dev", firstGrowthFlag).awaitResponse(ctx)
		g.record(time.Since(start).Seconds(), "s", "hoist dev with %s flags, time to first response", formatThousands(g.flags/10))
		return err
	}, "dev", path)
	if err != nil {
		return err
	}
	return withServer(ctx, func(s *processes.Server) error {
		if _, err := g.apply(ctx, s, largeEnvironment, g.flags); err != nil {
			return err
		}
		var idle resourceUsage
		for _, when := range []string{"right after the apply", "while idle"} {
			if err := s.Kill(); err != nil {
				return err
			}
			start := time.Now()
			if err := s.Start(); err != nil {
				return err
			}
			if err := evaluationTarget(s.HTTP, largeEnvironment, firstGrowthFlag).awaitResponse(ctx); err != nil {
				return errors.Join(err, s.Alive())
			}
			g.record(time.Since(start).Seconds(), "s", "restart with %s flags, killed %s", formatThousands(g.flags), when)
			if idle, err = idleUsage(ctx, s); err != nil {
				return err
			}
		}
		g.record(idle.memory/1e6, "MB", "memory afterwards")
		return nil
	})
}

func (g *growthBench) measureEvaluations(ctx context.Context) error {
	if _, err := g.file(g.flags); err != nil {
		return err
	}
	return withServer(ctx, func(s *processes.Server) error {
		const writesPerSecond = 50
		writes := target{
			addr:     s.HTTP,
			requests: func(int) [][]byte { return [][]byte{setEnabledRequest(1, true), setEnabledRequest(1, false)} },
		}
		err := g.evaluateWhile(ctx, s, fmt.Sprintf("with %d small writes a second", writesPerSecond), func() error {
			_, err := writes.runLoad(ctx, 1, 2*time.Second, writesPerSecond)
			return err
		})
		if err != nil {
			return err
		}
		return g.evaluateWhile(ctx, s, "during an apply of "+formatThousands(g.flags), func() error {
			_, err := g.apply(ctx, s, largeEnvironment, g.flags)
			return err
		})
	})
}

// evaluateWhile records evaluation latency while work runs. Latency counts from the scheduled send time, which avoids coordinated omission.
func (g *growthBench) evaluateWhile(ctx context.Context, s *processes.Server, when string, work func() error) error {
	const clients, rate = 8, 2000
	evaluationCtx, stop := context.WithCancel(ctx)
	defer stop()
	var working sync.WaitGroup
	var failed error
	working.Go(func() { failed = work(); stop() })
	result, err := evaluationTarget(s.HTTP, "dev", benchKey(0)).runLoad(evaluationCtx, clients, time.Hour, rate)
	working.Wait()
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	g.record(result.latency.P99, "ms", "p99 of %s evaluations a second, %s", formatThousands(rate), when)
	return errors.Join(failed, err)
}

// measureMemoryLimit fills environments one after another on a server configured for a 512 MiB container, and counts the applies that it
// accepts.
func (g *growthBench) measureMemoryLimit(ctx context.Context) error {
	return withServer(ctx, func(s *processes.Server) error {
		s.Variables = []string{"GOMEMLIMIT=460MiB"}
		if err := errors.Join(s.Stop(), s.Start()); err != nil {
			return err
		}
		if err := processes.AwaitCurrent(ctx, []*processes.Server{s}); err != nil {
			return err
		}
		accepted, environments := 0, []string{"first", "second"}
		for _, environment := range environments {
			if _, err := s.Node.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: environment}); err != nil {
				return err
			}
			if _, err := g.apply(ctx, s, environment, g.flags); err == nil {
				accepted++
			} else if !strings.Contains(err.Error(), phrase.MemoryNeeded) { // the apply is a child process, so its error is only text
				return err
			}
		}
		g.record(float64(accepted), fmt.Sprint("of ", len(environments)),
			"applies of %s new flags that a server of 512 MiB accepts", formatThousands(g.flags))
		if peak, known := peakMemory(s); known {
			g.record(peak/(1<<20), "MiB", "peak memory of that server")
		}
		return nil
	})
}

// peakMemory returns the peak resident memory in bytes. It is available only on Linux.
func peakMemory(s *processes.Server) (bytes float64, known bool) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Process().Pid()))
	if err != nil {
		return 0, false
	}
	_, kibibytes, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(kibibytes, &bytes)
	return bytes * 1024, err == nil
}
