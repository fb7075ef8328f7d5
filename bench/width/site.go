package main

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hoistflags/hoist/bench/internal/harness"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// site is an installation on one server process.
type site struct {
	name, binary string
	scale        int
	dir          string // holds the data directory, and the files of the CLI
	server       launcher.Server
	process      *launcher.Process
	tokens       struct{ Admin, Approver, SDK string }
	cliTime      atomic.Int64 // the CPU time of all commands so far, in nanoseconds
}

// open starts the server and fills it. If cache is not empty, the filled directory is kept there, and reused.
func (s *site) open(cache string) (err error) {
	s.dir, err = os.MkdirTemp("", "hoist-width-")
	if err != nil {
		return err
	}
	kept := filepath.Join(cache, fmt.Sprint(s.name, "-", s.scale))
	if _, missing := os.Stat(kept); cache != "" && missing == nil {
		err = s.load(kept)
	} else if err = s.create(); err == nil && cache != "" {
		err = errors.Join(os.MkdirAll(cache, 0o700), copyDir(s.dir, kept))
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		return err
	}
	return s.sendTraffic()
}

// create fills a new data directory, and stops the server.
func (s *site) create() error {
	addresses, err := freeport.Addresses(3)
	if err != nil {
		return err
	}
	s.server = launcher.Server{Name: "width", Cluster: "width", DataDir: "data", BootstrapExpect: 1,
		HTTP: addresses[0], Peer: addresses[1], Gossip: addresses[2]}
	if err := s.start(); err != nil {
		return err
	}
	if err := s.fill(); err != nil {
		return err
	}
	return errors.Join(s.write("site.json", encode([]any{s.server, s.tokens})), s.stop())
}

func (s *site) load(kept string) error {
	if err := copyDir(kept, s.dir); err != nil {
		return err
	}
	saved, err := os.ReadFile(filepath.Join(s.dir, "site.json"))
	return cmp.Or(err, json.Unmarshal(saved, &[]any{&s.server, &s.tokens}))
}

func copyDir(from, to string) error {
	_, err := harness.Output(exec.Command("cp", "-a", from+"/.", to))
	return err
}

func (s *site) start() (err error) {
	cmd := exec.Command(s.binary, append(s.server.Args(), "--disk-ballast", "0", "--disk-reserve", "1MiB", "--backup-every", "0s")...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "XDG_CONFIG_HOME=" + s.dir}
	log := filepath.Join(s.dir, "server.log")
	s.process, err = launcher.Start(cmd, log)
	if err != nil {
		return err
	}
	if _, err := s.do("hoist health --current --wait --timeout 2m"); err != nil {
		return fmt.Errorf("%w\n%s", err, launcher.LogTail(log, 5))
	}
	return nil
}

func (s *site) stop() error { return cmp.Or(s.process.Signal(syscall.SIGTERM), s.process.Wait()) }

func (s *site) close() (err error) {
	if s.process != nil {
		err = s.process.Kill()
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

func (s *site) write(name, content string) error {
	path := filepath.Join(s.dir, name)
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
}

// do runs a step, and returns its output. A step is a command line, a REST call such as "GET /path", or a Connect call such as
// "FlagService/Get", the latter two with an optional JSON body. The prefix "approver " or "sdk " selects another token than the admin's.
// Commands and REST calls default to the environment production.
func (s *site) do(step string) (string, error) {
	token := s.tokens.Admin
	for prefix, other := range map[string]string{"approver ": s.tokens.Approver, "sdk ": s.tokens.SDK} {
		if rest, ok := strings.CutPrefix(step, prefix); ok {
			step, token = rest, other
		}
	}
	word, rest, _ := strings.Cut(step, " ")
	method, path, body := http.MethodPost, "/hoist.v1."+word, cmp.Or(rest, "{}")
	switch word {
	case "hoist":
		return s.runCommand(token, rest)
	case http.MethodGet, http.MethodPost, http.MethodPut:
		method = word
		path, body, _ = strings.Cut(rest, " ")
		if separator := "?"; strings.HasPrefix(path, "/api/") {
			if strings.Contains(path, "?") {
				separator = "&"
			}
			path += separator + "environment=production"
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	return harness.Request(ctx, method, "http://"+s.server.HTTP+path, token, body)
}

// runCommand runs the CLI. An argument with spaces is in double quotes.
func (s *site) runCommand(token, line string) (string, error) {
	const exitDiffers = 8
	words := csv.NewReader(strings.NewReader(line))
	words.Comma = ' '
	args, err := words.Read()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(s.binary, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "HOIST_ADDR=" + s.server.HTTP, "HOIST_TOKEN=" + token, "HOIST_ENV=production"}
	out, err := harness.Output(cmd)
	if state := cmd.ProcessState; state != nil {
		s.cliTime.Add(int64(state.UserTime() + state.SystemTime()))
		if state.ExitCode() == exitDiffers {
			err = nil
		}
	}
	return out, err
}

// reportedID matches the ID in the response to a write, in the order of preference.
var reportedID = []*regexp.Regexp{
	regexp.MustCompile(`"(?:changeId|promotionId)": ?"([^"]+)"`),
	regexp.MustCompile(`"rollout": ?\{\s*"id": ?"([^"]+)"`),
	regexp.MustCompile(`"revision": ?"?(\d+)`),
}

// doAll runs steps in order. In a step, {id} stands for the first request, promotion, rollout or revision that a response has reported.
func (s *site) doAll(id string, steps ...string) (string, error) {
	for _, step := range steps {
		out, err := s.do(strings.ReplaceAll(step, "{id}", id))
		if err != nil {
			return "", err
		}
		for _, pattern := range reportedID {
			if id != "" {
				break
			}
			if matches := pattern.FindAllStringSubmatch(out, -1); matches != nil {
				id = matches[len(matches)-1][1] // the receipt follows the flag, which can name an earlier request
			}
		}
	}
	return id, nil
}

// cost is what an operation has cost.
type cost struct {
	cli, server time.Duration // CPU time
	allocated   float64       // bytes, of the server
}

func (c cost) total() time.Duration { return c.cli + c.server }

// measure returns the least cost of several rounds, because noise and background work only add to it.
func (s *site) measure(r row, rounds int) (least cost, err error) {
	for round := range rounds {
		c, err := s.measureRound(r, round)
		if err != nil {
			return least, err
		}
		if round == 0 {
			least = c
		}
		least = cost{min(least.cli, c.cli), min(least.server, c.server), min(least.allocated, c.allocated)}
		if c.total() > 3*time.Second { // noise is small beside that
			break
		}
	}
	return least, nil
}

func (s *site) measureRound(r row, round int) (cost, error) {
	expand := func(script string) []string {
		script = strings.NewReplacer("{i}", strconv.Itoa(round), "{odd}", strconv.FormatBool(round%2 == 1)).Replace(script)
		return strings.FieldsFunc(script, func(c rune) bool { return c == '\n' })
	}
	if r.files != nil {
		if err := r.files(s, round); err != nil {
			return cost{}, err
		}
	}
	id, err := s.doAll("", expand(r.before)...)
	if err != nil {
		return cost{}, err
	}
	_, idleErr := s.idleTime()
	first, firstErr := s.allocated()
	second, secondErr := s.allocated() // the difference is the cost of reading the figure
	began, beganErr := s.idleTime()
	s.cliTime.Store(0)
	_, err = s.doAll(cmp.Or(id, "none"), expand(r.steps)...)
	ended, endedErr := s.idleTime()
	third, thirdErr := s.allocated()
	return cost{time.Duration(s.cliTime.Load()), ended - began, max(third-second-(second-first), 0)},
		cmp.Or(err, idleErr, firstErr, secondErr, beganErr, endedErr, thirdErr)
}

// idleTime waits until the server is idle, and returns its CPU time. It thus includes the work that follows a response.
func (s *site) idleTime() (now time.Duration, err error) {
	const interval, maxWaits, schedulerClock = 30 * time.Millisecond, 100, 2
	for range maxWaits {
		var spent unix.Timespec
		err = unix.ClockGettime(int32(^s.process.Pid()<<3|schedulerClock), &spent) // as clock_getcpuclockid; /proc has steps of 10 ms
		previous := now
		now = time.Duration(spent.Nano())
		if err != nil || now-previous < interval/25 {
			break
		}
		time.Sleep(interval)
	}
	return now, err
}

func (s *site) allocated() (float64, error) {
	metrics, err := s.do("GET /metrics")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(metrics, "\ngo_memstats_alloc_bytes_total ")
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(number, 64)
}
