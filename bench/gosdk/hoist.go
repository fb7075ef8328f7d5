package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
	"github.com/hoistflags/hoist/transport/client"
)

// withHoistRows passes hoist's rows to measure. Their client follows a real server, with default settings and a running rollout.
func withHoistRows(binary string, measure func([]row) error) (err error) {
	dir, err := os.MkdirTemp("", "hoist-gosdk-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := startServer(binary, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Kill()) }()
	if err := s.run("health", "--wait", "--timeout", "1m"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	flags, err := client.Open(ctx, client.Config{Addr: s.address})
	if err != nil {
		return err
	}
	defer func() { _ = flags.Close() }() // its last report is not measured
	handler := flags.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		err = measure(hoistRows(r.Context(), flags))
	}))
	if err := s.startRollout(ctx, flags); err != nil {
		return err
	}
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/", nil))
	return err
}

// hoistRows returns the calls of an application during the request of ctx.
func hoistRows(ctx context.Context, flags *client.Client) []row {
	newContext := func(user string) *evaluator.Context {
		return evaluator.NewContext(user,
			evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")},
			evaluator.Attribute{Name: "country", Value: evaluator.String("NL")},
			evaluator.Attribute{Name: "age", Value: evaluator.Number(30)},
			evaluator.Attribute{Name: "beta", Value: evaluator.Bool(true)})
	}
	known := newContext(members[len(members)-1])
	return []row{
		{"hoist", reused, func(key, _ string) bool { return flags.Bool(key, false, known) }},
		{"hoist, `WithContext`", reused, func(key, _ string) bool { return flags.WithContext(ctx).Bool(key, false, known) }},
		{"hoist", "`NewContext`", func(key, user string) bool { return flags.Bool(key, false, newContext(user)) }},
		{"hoist", "`ContextFrom`", func(key, user string) bool {
			converted, err := client.ContextFrom(object{"targetingKey": user, "plan": "pro", "country": "NL", "age": 30, "beta": true})
			return err == nil && flags.Bool(key, false, converted)
		}},
	}
}

// server is a process of hoist dev.
type server struct {
	*launcher.Process
	binary, dir, address string
}

func startServer(binary, dir string) (*server, error) {
	content, err := json.Marshal(flagFile())
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "flags.json")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return nil, err
	}
	addresses, err := freeport.Addresses(1)
	if err != nil {
		return nil, err
	}
	s := &server{binary: binary, dir: dir, address: addresses[0]}
	s.Process, err = launcher.Start(s.command("dev", file, "--http", s.address, "--insecure-no-auth"), filepath.Join(dir, "server.log"))
	return s, err
}

func (s *server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(s.binary, args...)
	cmd.Env = []string{"HOME=" + s.dir, "XDG_CONFIG_HOME=" + s.dir, "HOIST_ADDR=" + s.address}
	return cmd
}

func (s *server) run(args ...string) error {
	_, err := harness.Output(s.command(args...))
	return err
}

// startRollout starts a rollout that counts requests, and waits until the client serves it.
func (s *server) startRollout(ctx context.Context, flags *client.Client) error {
	if err := s.run("rollout", "start", otherKeys[0], "--hold", "24h"); err != nil {
		return err
	}
	for !strings.HasSuffix(flags.Snapshot().Evaluate(otherKeys[0], evaluator.NewContext("ann")).Label, "+requests") {
		select {
		case <-ctx.Done():
			return fmt.Errorf("the rollout has not reached the client: %w", ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

func flagFile() object {
	boolean := func(key string, serve object, rules ...object) object {
		return object{
			"key": key, "type": "boolean", "enabled": true, "off": "off", "default": serve, "rules": append([]object{}, rules...),
			"variants": []object{{"key": "on", "value": true}, {"key": "off", "value": false}},
		}
	}
	on, off := object{"variant": "on"}, object{"variant": "off"}
	rule := func(id string, clause object) object { return object{"id": id, "if": []object{clause}, "then": on} }
	var rules []object
	for _, country := range countries {
		rules = append(rules, rule(strings.ToLower(country), object{"attribute": "country", "operator": "in", "values": []string{country}}))
	}
	halves := []object{{"variant": "on", "weight": 50_000}, {"variant": "off", "weight": 50_000}}
	flags := []object{
		boolean("static", on),
		boolean("five-rules", off, rules...),
		boolean("split", object{"split": object{"weights": halves}}),
		boolean("segment", off, rule("members", object{"operator": "segment", "values": []string{"members"}})),
	}
	for _, key := range otherKeys {
		flags = append(flags, boolean(key, off))
	}
	return object{"flags": flags, "segments": []object{{"key": "members", "include": members}}}
}
