// The rows of "hoist bench growth" that are about many flags.

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// growthFlag is a flag of manyFlags, as people write it.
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
	// filled is the environment that gets the many flags. The default one has some already, and the limit is for each.
	filled = "staging"
)

// file is the path of a file with so many flags.
func (g *growth) file(flags int) (string, error) {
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

// apply runs "hoist apply" with so many flags, and says how long that took.
func (g *growth) apply(ctx context.Context, s *processes.Server, environment string, flags int) (time.Duration, error) {
	path, err := g.file(flags)
	if err != nil {
		return 0, err
	}
	run, failed := another(ctx, "apply", "-f", path, "--addr", s.HTTP, "--tenant", s.Node.Tenant, "-e", environment, "--timeout", "10m")
	from := time.Now()
	if err := run.Run(); err != nil {
		return 0, failed(err)
	}
	return time.Since(from), nil
}

func (g *growth) applies(ctx context.Context) error {
	for _, flags := range []int{g.flags / 10, g.flags} {
		err := onServer(ctx, func(s *processes.Server) error {
			took, err := g.apply(ctx, s, filled, flags)
			if err != nil {
				return err
			}
			g.note(took.Seconds(), "s", "apply %s flags", grouped(flags))
			rest, err := atRest(ctx, s)
			g.note(rest.memory/1e6, "MB", "memory after that")
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// atRest is the usage of a server that has had nothing to do for some seconds, in which it gives memory back.
func atRest(ctx context.Context, s *processes.Server) (now used, err error) {
	const idleSeconds, idleCPU, patience = 5, 0.05, 60
	for idle, waited := 0, 0; idle < idleSeconds && waited < patience && err == nil; waited++ {
		before := now
		timing.SleepUntil(ctx, time.Now().Add(time.Second))
		now, err = usage(ctx, s)
		if idle++; waited > 0 && now.cpu-before.cpu > idleCPU {
			idle = 0
		}
	}
	return now, err
}

// evaluation asks for one flag.
func evaluation(addr, environment, key string) target {
	request := rawPostWith("X-Hoist-Environment: "+environment+"\r\n", "/ofrep/v1/evaluate/flags/"+key, "application/json",
		[]byte(`{"context":{"targetingKey":"user-1"}}`))
	return target{addr: addr, requests: func(int) [][]byte { return [][]byte{request} }}
}

// firstAnswer asks until the target answers.
func (t target) firstAnswer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		if _, err := t.once(ctx); err == nil || !timing.SleepUntil(ctx, time.Now().Add(5*time.Millisecond)) {
			return err
		}
	}
}

func (g *growth) starts(ctx context.Context) error {
	path, err := g.file(g.flags / 10)
	if err != nil {
		return err
	}
	from := time.Now()
	err = beside(ctx, func(addr string) error {
		err := evaluation(addr, "dev", firstGrowthFlag).firstAnswer(ctx)
		g.note(time.Since(from).Seconds(), "s", "hoist dev with %s flags, to the first answer", grouped(g.flags/10))
		return err
	}, "dev", path)
	if err != nil {
		return err
	}
	return onServer(ctx, func(s *processes.Server) error {
		if _, err := g.apply(ctx, s, filled, g.flags); err != nil {
			return err
		}
		var rest used
		for _, when := range []string{"right after their apply", "at rest"} {
			if err := s.Kill(); err != nil {
				return err
			}
			from := time.Now()
			if err := s.Start(); err != nil {
				return err
			}
			if err := evaluation(s.HTTP, filled, firstGrowthFlag).firstAnswer(ctx); err != nil {
				return errors.Join(err, s.Alive())
			}
			g.note(time.Since(from).Seconds(), "s", "restart with %s flags, killed %s", grouped(g.flags), when)
			if rest, err = atRest(ctx, s); err != nil {
				return err
			}
		}
		g.note(rest.memory/1e6, "MB", "memory after that")
		return nil
	})
}

func (g *growth) evaluations(ctx context.Context) error {
	if _, err := g.file(g.flags); err != nil {
		return err
	}
	return onServer(ctx, func(s *processes.Server) error {
		const writesPerSecond = 50
		writes := target{addr: s.HTTP, requests: func(int) [][]byte { return [][]byte{switchRequest(1, true), switchRequest(1, false)} }}
		err := g.evaluateWhile(ctx, s, fmt.Sprintf("beside %d small writes a second", writesPerSecond), func() error {
			_, err := writes.pump(ctx, 1, 2*time.Second, writesPerSecond)
			return err
		})
		if err != nil {
			return err
		}
		return g.evaluateWhile(ctx, s, "during an apply of "+grouped(g.flags), func() error {
			_, err := g.apply(ctx, s, filled, g.flags)
			return err
		})
	})
}

// evaluateWhile notes how evaluations fare while work runs. Times count from when a request was due, so a stall counts for all it delays.
func (g *growth) evaluateWhile(ctx context.Context, s *processes.Server, when string, work func() error) error {
	const clients, rate = 8, 2000
	asking, stop := context.WithCancel(ctx)
	defer stop()
	var working sync.WaitGroup
	var failed error
	working.Go(func() { failed = work(); stop() })
	result, err := evaluation(s.HTTP, "dev", benchKey(0)).pump(asking, clients, time.Hour, rate)
	working.Wait()
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	g.note(result.latency.P99, "ms", "p99 of %s evaluations a second, %s", grouped(rate), when)
	return errors.Join(failed, err)
}

// ceiling fills one environment after the other, of a server that plans as in a container of 512 MiB, until it refuses.
func (g *growth) ceiling(ctx context.Context) error {
	return onServer(ctx, func(s *processes.Server) error {
		s.Variables = []string{"GOMEMLIMIT=460MiB"}
		if err := errors.Join(s.Stop(), s.Start()); err != nil {
			return err
		}
		if err := processes.AwaitCurrent(ctx, []*processes.Server{s}); err != nil {
			return err
		}
		taken, environments := 0, []string{"first", "second"}
		for _, environment := range environments {
			if _, err := s.Node.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: environment}); err != nil {
				return err
			}
			if _, err := g.apply(ctx, s, environment, g.flags); err == nil {
				taken++
			} else if !strings.Contains(err.Error(), "MiB of memory") {
				return err
			}
		}
		g.note(float64(taken), fmt.Sprint("of ", len(environments)), "applies of %s new flags that a server of 512 MiB accepts", grouped(g.flags))
		if peak, known := peakMemory(s); known {
			g.note(peak/(1<<20), "MiB", "the most memory that it ever held")
		}
		return nil
	})
}

// peakMemory is the most bytes that were ever resident. Only Linux tells.
func peakMemory(s *processes.Server) (bytes float64, known bool) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Process.Process.Pid))
	if err != nil {
		return 0, false
	}
	_, kibibytes, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(kibibytes, &bytes)
	return bytes * 1024, err == nil
}
