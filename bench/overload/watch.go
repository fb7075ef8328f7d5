package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

const (
	watchStreams  = 5000
	watchFlags    = 2000
	watchLimitMiB = 512
	watchBudget   = "GOMEMLIMIT=460MiB" // what hoist sets in a container of that size
)

// measureWatch measures the peak memory of an edge whose Watch streams receive all flags, and then a kill.
func (b *benchmark) measureWatch() ([]row, error) {
	r := row{what: "peak memory of an edge with `Watch` streams of 2,000 flags", limit: "5,000 streams in 512 MiB"}
	for i, program := range b.binaries {
		err := withCluster(program, 1, func(c *cluster) error {
			edge, err := c.startWatchedEdge()
			if err != nil {
				return err
			}
			streams, peak, err := c.fillWithWatches(edge)
			r.figures[i] = fmt.Sprintf("%d streams in %.0f MiB", streams, peak)
			r.met = r.met || i == 0 && streams == watchStreams && peak <= watchLimitMiB
			return errors.Join(err, edge.process.Kill())
		})
		if err != nil {
			return nil, err
		}
	}
	return []row{r}, nil
}

// startWatchedEdge creates the flags and starts an edge, which the caller must kill.
func (c *cluster) startWatchedEdge() (*server, error) {
	if err := c.applyFlags(watchFlags-1, false); err != nil {
		return nil, err
	}
	token, err := c.run("token", "create", "--kind", "edge", "-e", probeEnvironment)
	if err != nil {
		return nil, err
	}
	addresses, err := freeport.Addresses(1)
	if err != nil {
		return nil, err
	}
	edge := &server{Server: launcher.Server{HTTP: addresses[0], DataDir: filepath.Join(c.dir, "edge")}}
	cmd := exec.Command(c.binary, "edge", "--upstream", c.servers[0].HTTP, "--http", edge.HTTP, "--data-dir", edge.DataDir,
		"-e", probeEnvironment, "--stop-with-stdin")
	cmd.Env = []string{"HOME=" + c.dir, "HOIST_TOKEN=" + token, watchBudget}
	edge.process, err = launcher.Start(cmd, edge.DataDir+".log")
	return edge, err
}

// fillWithWatches opens streams until there are enough or the edge exceeds its limit, and checks that a kill reaches all of them.
func (c *cluster) fillWithWatches(edge *server) (streams int, peakMiB float64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel() // closes the streams
	token, err := c.run("token", "create", "--kind", "server", "-e", probeEnvironment)
	if err != nil {
		return 0, 0, err
	}
	var bodies []io.Reader
	for start := time.Now(); len(bodies) < watchStreams && peakMiB <= watchLimitMiB; {
		body, err := openWatch(ctx, edge, token, len(bodies))
		if err != nil && len(bodies) == 0 && time.Since(start) < 30*time.Second { // the edge is starting
			time.Sleep(100 * time.Millisecond)
			continue
		} else if err != nil {
			return 0, 0, err
		}
		bodies = append(bodies, body)
		if peakMiB, err = peakMemory(edge.process.Pid()); err != nil {
			return 0, 0, err
		}
	}
	if err := c.toggleKill(time.Minute, c.servers[0]); err != nil {
		return 0, 0, err
	}
	for _, body := range bodies {
		if err := awaitMessage(body, "kill"); err != nil {
			return 0, 0, err
		}
	}
	peakMiB, err = peakMemory(edge.process.Pid())
	return len(bodies), peakMiB, err
}

// openWatch opens a stream on its own connection, and reads its first message. The stream ends with ctx.
func openWatch(ctx context.Context, edge *server, token string, user int) (io.Reader, error) {
	message := fmt.Sprintf(`{"context":{"targetingKey":"user-%d"}}`, user)
	body := strings.NewReader(string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+edge.HTTP+"/hoist.v1.EvaluationService/Watch", body)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/connect+json"}}
	response, err := http.DefaultClient.Do(request) //nolint:bodyclose // ctx closes it
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("watch: %s", response.Status)
	}
	return response.Body, awaitMessage(response.Body, probeFlag)
}

// awaitMessage reads a Connect stream up to the first message that contains a string.
func awaitMessage(stream io.Reader, text string) error {
	for {
		var head struct {
			Flags byte
			Size  uint32
		}
		if err := binary.Read(stream, binary.BigEndian, &head); err != nil {
			return err
		}
		message := make([]byte, head.Size)
		if _, err := io.ReadFull(stream, message); err != nil {
			return err
		}
		if head.Flags != 0 {
			return fmt.Errorf("the stream ended: %s", message)
		}
		if bytes.Contains(message, []byte(text)) {
			return nil
		}
	}
}
