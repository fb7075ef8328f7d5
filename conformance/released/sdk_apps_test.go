package released

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// sdkApp runs the same small application on one SDK. The application prints the values of the flags button and audience for all users as
// one line of JSON, and tracks a purchase for each user. Once the gate flag is false, it prints the values again and closes its client.
// Warnings of the SDK go to stderr.
type sdkApp func(ctx context.Context, call sdkAppArgs, stdout, stderr io.Writer) error

type sdkAppArgs struct {
	address, token, gate string
	users                []string
}

var sdkApps = map[string]sdkApp{
	"go":     runGoApp,
	"node":   externalApp("node", sdkPath("node/dist/test/released.js")),
	"python": externalApp(os.Getenv("HOIST_PYTHON"), sdkPath("python/tests/released.py")),
}

func sdkPath(path string) string { return filepath.Join("..", "..", "sdk", path) }

func externalApp(interpreter, script string) sdkApp {
	return func(ctx context.Context, call sdkAppArgs, stdout, stderr io.Writer) error {
		command := exec.CommandContext(ctx, interpreter, append([]string{script, call.address, call.token, call.gate}, call.users...)...)
		command.Env = append(os.Environ(), "PYTHONPATH="+sdkPath("python/src"), "NODE_NO_WARNINGS=1")
		command.Stdout, command.Stderr = stdout, stderr
		return command.Run()
	}
}

func runGoApp(ctx context.Context, call sdkAppArgs, stdout, stderr io.Writer) (err error) {
	logger := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	flags, err := client.Open(ctx, client.Config{Addr: call.address, Token: call.token, Logger: logger})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, flags.Close()) }()
	printValues := func() error {
		values := map[string][]string{}
		for _, user := range call.users {
			about := evaluator.NewContext(user)
			values[user] = []string{flags.String("button", "", about), flags.String("audience", "", about)}
		}
		return json.NewEncoder(stdout).Encode(values)
	}
	if err := printValues(); err != nil {
		return err
	}
	for _, user := range call.users {
		flags.Track("purchase", evaluator.NewContext(user), 1)
	}
	for flags.Bool(call.gate, true, nil) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return printValues()
}
