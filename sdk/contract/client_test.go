package contract

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// serviceMessage is a line from a test service: a response or an event.
type serviceMessage struct {
	Error string

	Value                                     any
	Variant, Reason, RuleID, Label, ErrorCode string
	Stale                                     bool

	Epoch      string
	Revision   uint64
	Connected  bool
	Unreadable []string

	Accepted bool
	Result   json.RawMessage

	Event      string
	Flags      []string
	receivedAt time.Time // only of an event
}

// client is a running test service.
type client struct {
	s         *scenario
	process   *exec.Cmd
	stdin     io.WriteCloser
	stderr    syncBuffer
	responses chan serviceMessage // closed at the end of stdout
	done      chan struct{}       // closed when the process has ended
	exitErr   error               // valid after done
	stopped   bool                // by exit or crash
	timeoutMs any                 // of ready

	mu       sync.Mutex
	events   []serviceMessage
	consumed int // the number of events that next has passed
}

// startClient starts a client without waiting for flags. By default it uses the scenario's proxy and token; a nil option removes a default.
// Every client must exit cleanly by the end of the test, and must not have logged a secret.
func (s *scenario) startClient(options object) *client {
	s.Helper()
	c, response := s.tryStartClient(options)
	require.Empty(s, response.Error)
	return c
}

// startReadyClient starts a client and waits until it is ready.
func (s *scenario) startReadyClient(options object) *client {
	s.Helper()
	c := s.startClient(options)
	require.Empty(s, c.waitForReady().Error)
	return c
}

func (s *scenario) tryStartClient(options object) (*client, serviceMessage) {
	s.Helper()
	all := object{"addr": s.proxy.url(), "token": s.token, "startTimeoutMs": waitTimeout.Milliseconds() / 2}
	if s.sdk.remote {
		all["context"], all["units"] = userContext("ann"), []string{"account"}
	}
	maps.Copy(all, options)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })

	defer acquireCPU()()
	c := &client{s: s, responses: make(chan serviceMessage, 16), done: make(chan struct{}), timeoutMs: all["startTimeoutMs"]}
	c.process = exec.Command(s.sdk.command[0], s.sdk.command[1:]...)
	c.process.Dir, c.process.Stderr = s.sdk.directory(), &c.stderr
	c.process.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}
	var err error
	c.stdin, err = c.process.StdinPipe()
	require.NoError(s, err)
	stdout, err := c.process.StdoutPipe()
	require.NoError(s, err)
	require.NoError(s, c.process.Start())
	go c.readMessages(stdout)
	s.Cleanup(c.cleanUp)
	return c, c.tryRequest("start", object{"options": all})
}

func (c *client) readMessages(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var m serviceMessage
		if !assert.NoError(c.s, json.Unmarshal(lines.Bytes(), &m), "stdout of the test service: %s", lines.Text()) {
			continue
		}
		if m.Event == "" {
			c.responses <- m
			continue
		}
		m.receivedAt = time.Now()
		c.mu.Lock()
		c.events = append(c.events, m)
		c.mu.Unlock()
	}
	close(c.responses)
	c.exitErr = c.process.Wait()
	close(c.done)
}

func (c *client) cleanUp() {
	defer func() {
		c.crash()
		if c.s.Failed() {
			c.s.Logf("events: %v\nlog of the client:\n%s", c.eventKinds(), &c.stderr)
		}
	}()
	if !c.stopped && !c.s.Failed() {
		c.exit()
	}
	log := c.stderr.String()
	assert.NotContains(c.s, log, tokenSecret(c.s.token), "the token is logged")
	assert.NotContains(c.s, log, privateValue, "an attribute value is logged")
}

// tokenSecret returns the end of a token, which does not include its public ID.
func tokenSecret(token string) string { return token[len(token)-20:] }

func tokenID(token string) string { return strings.Split(token, "_")[2] }

// exit ends the input of the service, and waits for a clean exit.
func (c *client) exit() {
	c.s.Helper()
	release := acquireCPU()
	c.stopped = true
	c.stdin.Close()
	select {
	case <-c.done:
	case <-time.After(time.Second): // it is waiting, not computing
	}
	release()
	select {
	case <-c.done:
		require.NoError(c.s, c.exitErr)
	case <-time.After(waitTimeout):
		c.s.Fatal("the process does not exit")
	}
}

// crash ends the process without letting it clean up.
func (c *client) crash() {
	c.stopped = true
	c.process.Process.Kill()
	<-c.done
}

// tryRequest sends a request and returns its response, which may be an error.
func (c *client) tryRequest(op string, fields object) serviceMessage {
	c.s.Helper()
	request := object{"op": op}
	maps.Copy(request, fields)
	_, err := fmt.Fprintln(c.stdin, c.s.encodeJSON(request))
	require.NoError(c.s, err)
	select {
	case response, ok := <-c.responses:
		require.True(c.s, ok, "the process ended during %s", op)
		return response
	case <-time.After(waitTimeout):
		c.s.Fatalf("no response to %s", op)
		return serviceMessage{}
	}
}

// mustRequest sends a request that must succeed.
func (c *client) mustRequest(op string, fields object) serviceMessage {
	c.s.Helper()
	response := c.tryRequest(op, fields)
	require.Empty(c.s, response.Error, op)
	return response
}

func (c *client) waitForReady() serviceMessage {
	c.s.Helper()
	return c.tryRequest("ready", object{"timeoutMs": c.timeoutMs})
}

func (c *client) waitForCurrent() {
	c.s.Helper()
	c.mustRequest("waitCurrent", object{"timeoutMs": waitTimeout.Milliseconds() / 2})
}

func (c *client) status() serviceMessage {
	c.s.Helper()
	return c.mustRequest("status", nil)
}

// defaultsByType holds the caller's default for each type. No flag serves one of them, except for booleans.
var defaultsByType = object{"boolean": false, "string": "fallback", "number": -1.0, "object": object{"fallback": true}}

func (c *client) evaluate(flag, kind string, context object) serviceMessage {
	c.s.Helper()
	request := object{"flag": flag, "type": kind, "default": defaultsByType[kind]}
	if context != nil {
		request["context"] = context
	}
	return c.mustRequest("evaluate", request)
}

// evaluateBooleanForAnn evaluates a boolean flag for ann, who is in the segment testers.
func (c *client) evaluateBooleanForAnn(flag string) serviceMessage {
	c.s.Helper()
	return c.evaluate(flag, "boolean", userContext("ann"))
}

func (c *client) requireVariant(flag, variant string) {
	c.s.Helper()
	result := c.evaluateBooleanForAnn(flag)
	require.Equal(c.s, variant, result.Variant, "flag %s: %+v", flag, result)
}

func (c *client) waitForVariant(flag, variant string) {
	c.s.Helper()
	waitFor(c.s, fmt.Sprintf("flag %s to serve %s", flag, variant), func() bool { return c.evaluateBooleanForAnn(flag).Variant == variant })
}

func (c *client) track(event string, context object, value float64) {
	c.s.Helper()
	c.mustRequest("track", object{"event": event, "context": context, "value": value})
}

// flush repeats the request until a server has accepted the events, because one attempt can time out on a loaded machine.
func (c *client) flush() {
	c.s.Helper()
	waitFor(c.s, "a successful flush", func() bool { return c.mustRequest("flush", nil).Accepted })
}

// waitForEvent waits for the next event of a kind, and skips the events before it.
func (c *client) waitForEvent(kind string) (event serviceMessage) {
	c.s.Helper()
	waitFor(c.s, "the event "+kind, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		i := slices.IndexFunc(c.events[c.consumed:], func(m serviceMessage) bool { return m.Event == kind })
		if i >= 0 {
			event = c.events[c.consumed+i]
			c.consumed += i + 1
		}
		return i >= 0
	})
	return event
}

func (c *client) eventKinds() (kinds []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		kinds = append(kinds, e.Event)
	}
	return kinds
}

// exitAndGrepLog ends the client, so that its log is complete, and returns the lines that contain text.
func (c *client) exitAndGrepLog(text string) []string {
	c.s.Helper()
	if !c.stopped {
		c.exit()
	}
	return slices.DeleteFunc(slices.Collect(strings.Lines(c.stderr.String())), func(line string) bool {
		return !strings.Contains(line, text)
	})
}
