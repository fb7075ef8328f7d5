// This file implements "hoist bench fanout --compare-baseline". Each side has its subscribers in a process of their own, because one
// process may not have enough file descriptors for both.

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// fanoutComparison holds the options of the comparison.
type fanoutComparison struct {
	flags, rounds     int
	tls, sdk, reports bool
}

// comparisonResult holds the results for one subscriber count. Times are medians, and memory is the increase in resident memory.
type comparisonResult struct {
	Subscribers    int     `json:"subscribers"`
	Last           float64 `json:"lastP50Ms"`
	BaselineLast   float64 `json:"baselineLastP50Ms"`
	Ratio          float64 `json:"ratioToBaseline"`
	CPU            float64 `json:"cpuMicrosPerSubscriber"` // per change, including the progress marks of that time
	BaselineCPU    float64 `json:"baselineCpuMicrosPerSubscriber"`
	Memory         float64 `json:"kbPerSubscriber"`
	BaselineMemory float64 `json:"baselineKbPerSubscriber"`
}

// fanoutSide is hoist or the bare loop, with its subscribers.
type fanoutSide struct {
	server      *processes.Server
	subscribers *helperProcess
	idleUsage   resourceUsage // without subscribers
}

func (c fanoutComparison) run(ctx context.Context, a *command.App, sizes []int, cert testCertificate) (err error) {
	children, stop, err := processes.Start(1, "", cert.configure)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	key, err := loadGeneratedFlags(ctx, a, children[0].Node, c.flags)
	if err != nil {
		return err
	}
	hoist, err := c.startSide(ctx, children[0], cert, key)
	if err != nil {
		return err
	}
	defer hoist.subscribers.stop()
	first, err := hoist.subscribers.call(helperRequest{Subscribers: 1, Change: true})
	if err != nil {
		return err
	}
	loop, stopLoop, err := startBareLoop(ctx, cert, first.DeltaBytes)
	if err != nil {
		return err
	}
	defer stopLoop()
	bare, err := c.startSide(ctx, loop, cert, key)
	if err != nil {
		return err
	}
	defer bare.subscribers.stop()
	var all []comparisonResult
	for _, size := range sizes {
		a.Notef("%s on each side …", english.Plural(size, "subscriber", ""))
		result, err := c.measure(ctx, [2]*fanoutSide{hoist, bare}, size)
		if err != nil {
			return err
		}
		all = append(all, result)
	}
	return showComparison(a, all)
}

func (c fanoutComparison) startSide(ctx context.Context, server *processes.Server, cert testCertificate, key string) (*fanoutSide, error) {
	idle, err := readUsage(ctx, server)
	if err != nil {
		return nil, err
	}
	subscribers, err := startHelper(ctx, roleSubscribers, server.HTTP, cert, "--flag", key,
		fmt.Sprint("--sdk=", c.sdk), fmt.Sprint("--reports=", c.reports))
	return &fanoutSide{server, subscribers, idle}, err
}

// startBareLoop starts the baseline, whose deltas have the given size, and returns it as a server with only an address and a client.
func startBareLoop(ctx context.Context, cert testCertificate, deltaBytes int) (*processes.Server, func(), error) {
	addresses, err := freeport.Addresses(1)
	if err != nil {
		return nil, nil, err
	}
	node, err := remote.Dial(remote.Target{Addr: cert.url(addresses[0]), Trust: cert.trust()})
	if err != nil {
		return nil, nil, err
	}
	loop, err := startHelper(ctx, roleBaselineServer, addresses[0], cert, "--delta-bytes", strconv.Itoa(deltaBytes))
	if err != nil {
		return nil, nil, err
	}
	return &processes.Server{HTTP: addresses[0], Node: node}, loop.stop, nil
}

// measure alternates between the sides, of which the first is hoist.
func (c fanoutComparison) measure(ctx context.Context, sides [2]*fanoutSide, size int) (r comparisonResult, err error) {
	var before [2]resourceUsage
	for _, side := range []*fanoutSide{sides[1], sides[0]} {
		if _, err := side.subscribers.call(helperRequest{Subscribers: size}); err != nil {
			return r, err
		}
	}
	for i, side := range sides {
		if before[i], err = readUsage(ctx, side.server); err != nil {
			return r, err
		}
	}
	rounds := make([][2]float64, c.rounds)
	for round := range rounds {
		for turn := range sides {
			i := (round + turn) % len(sides)
			change, err := sides[i].subscribers.call(helperRequest{Change: true})
			if err != nil {
				return r, err
			}
			rounds[round][i] = change.LastMs
		}
	}
	var last, cpu, memory [2]float64
	for i, side := range sides {
		usage, err := readUsage(ctx, side.server)
		if err != nil {
			return r, err
		}
		last[i] = median(rounds, func(ms [2]float64) float64 { return ms[i] })
		cpu[i], memory[i] = (usage.cpu-before[i].cpu)*1e6/float64(c.rounds*size), (usage.memory-side.idleUsage.memory)/1e3/float64(size)
	}
	return comparisonResult{size, last[0], last[1], median(rounds, func(ms [2]float64) float64 { return ms[0] / ms[1] }),
		cpu[0], cpu[1], memory[0], memory[1]}, nil
}

func showComparison(a *command.App, all []comparisonResult) error {
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	v := output.View{
		Header: []string{"SUBSCRIBERS", "LAST P50 MS", "BASELINE MS", "RATIO", "CPU µS EACH", "BASELINE µS", "KB EACH", "BASELINE KB"},
	}
	for _, m := range all {
		row := []string{
			fmt.Sprint(m.Subscribers), fmt.Sprintf("%.1f", m.Last), fmt.Sprintf("%.1f", m.BaselineLast), fmt.Sprintf("%.2f", m.Ratio),
		}
		for _, cost := range []float64{m.CPU, m.BaselineCPU, m.Memory, m.BaselineMemory} {
			if m.Subscribers < 100 { // too noisy to report
				row = append(row, "-")
			} else {
				row = append(row, fmt.Sprintf("%.1f", cost))
			}
		}
		v.Rows = append(v.Rows, row)
	}
	return a.Show(v)
}

// helperProcess is a child in one of the roles of fanout_helpers.go. It responds to each request with a line of JSON.
type helperProcess struct {
	role      string
	process   *exec.Cmd
	requests  io.Writer
	responses *json.Decoder
}

// startHelper returns when the child is ready.
func startHelper(ctx context.Context, role, addr string, cert testCertificate, args ...string) (*helperProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locating the hoist executable: %w", err)
	}
	if cert.dir != "" {
		args = append(args, "--certificate-dir", cert.dir)
	}
	process := exec.CommandContext(ctx, self, append([]string{"bench", "bare-node", "--role", role, "--http", addr}, args...)...)
	process.Env = launcher.Environment()
	stdin, stdinErr := process.StdinPipe() // the child exits when this process does
	stdout, stdoutErr := process.StdoutPipe()
	if err := errors.Join(stdinErr, stdoutErr, process.Start()); err != nil {
		return nil, fmt.Errorf("starting the %s: %w", role, err)
	}
	h := &helperProcess{role, process, stdin, json.NewDecoder(stdout)}
	if _, err := h.read(); err != nil {
		h.stop()
		return nil, err
	}
	return h, nil
}

func (h *helperProcess) call(r helperRequest) (helperResponse, error) {
	if err := json.NewEncoder(h.requests).Encode(r); err != nil {
		return helperResponse{}, fmt.Errorf("the process of the %s has exited: %w", h.role, err)
	}
	return h.read()
}

func (h *helperProcess) read() (r helperResponse, err error) {
	if err := h.responses.Decode(&r); err != nil {
		return r, fmt.Errorf("the process of the %s has exited: %w", h.role, err)
	}
	if r.Error != "" {
		return r, fmt.Errorf("%s: %s", h.role, r.Error)
	}
	return r, nil
}

func (h *helperProcess) stop() {
	_ = h.process.Process.Kill() // it has nothing to save
	_ = h.process.Wait()
}
