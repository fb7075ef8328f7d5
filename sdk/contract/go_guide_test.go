package contract

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goProviderProgram surrounds the guide's imports and example of the OpenFeature provider.
const goProviderProgram = `package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"
)

%s

func main() {
	wait, _ := time.ParseDuration(os.Getenv("WAIT"))
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
%s
	log.Print(on)
}
`

// goTestProgram surrounds the guide's examples of TestMain, the middleware, a job and the log line. The job's database cannot commit.
const goTestProgram = `package shop

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hoistflags/hoist-go"
	"github.com/hoistflags/hoist-go/evaluator"
	"github.com/hoistflags/hoist-go/hoisttest"
)

var flags *hoist.Client

%s

type database struct{ driver.Conn }

func (d database) Open(string) (driver.Conn, error) { return d, nil }
func (d database) Begin() (driver.Tx, error)        { return d, nil }
func (database) Commit() error                      { return errors.New("commit failed") }
func (database) Rollback() error                    { return nil }

type delivery struct{}

func (delivery) Ack() error { panic("acknowledged without a commit") }

func saveOrder(_ *sql.Tx, on bool) error { log.Print("order ", on); return nil }

func TestExamples(t *testing.T) {
	ctx, mux, visitor, message := context.Background(), http.NewServeMux(), evaluator.NewContext("user-1"), delivery{}
	sql.Register("test", database{})
	db, err := sql.Open("test", "")
%s
	response := httptest.NewRecorder()
	server.Handler.ServeHTTP(response, httptest.NewRequest("GET", "/checkout", nil))
	log.Print(response.Body, err)
}
`

// The Go guide installs the module hoist-go from its folder, and its examples run as printed, apart from the timeout of the start.
func TestGoGuide_RunsAsPrinted(t *testing.T) {
	if os.Getenv("HOIST_GO_PACKAGE") == "" {
		t.Skip("needs bin/hoist-go; run it with: make sdk-go")
	}
	root, err := filepath.Abs(repoRoot)
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(readRepoFile(t, "docs/guides/sdk-go.md"), -1)
	block := func(containing string) string {
		for _, match := range blocks {
			if strings.Contains(match[1], containing) {
				return match[1]
			}
		}
		require.Failf(t, "example not found in the guide", containing)
		return ""
	}
	app := t.TempDir()
	try := func(script string) (string, error) {
		shell := exec.CommandContext(t.Context(), "sh", "-ec", "unset HOIST_ADDR HOIST_TOKEN HOIST_CACHE FLAGS_FILE\n"+script)
		shell.Dir = app
		output, err := shell.CombinedOutput()
		return string(output), err
	}
	run := func(script string) string {
		output, err := try(script)
		require.NoError(t, err, "%s\n%s", script, output)
		return output
	}

	patientClient := strings.Replace(block("type SearchPage"), "3*time.Second", "wait", 1) +
		"var wait, _ = time.ParseDuration(os.Getenv(`WAIT`))"
	for name, code := range map[string]string{
		"client/main.go":   patientClient,
		"provider/main.go": fmt.Sprintf(goProviderProgram, block("go-sdk/openfeature"), block("NewProvider")),
		"shop/shop_test.go": fmt.Sprintf(goTestProgram, block("TestMain"),
			block("mux.HandleFunc")+block("flags.CountRequest")+block("BoolDetails")),
	} {
		require.NoError(t, os.MkdirAll(filepath.Join(app, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(app, name), []byte(code), 0o600))
	}
	install, ok := strings.CutPrefix(block("package-go"), "make -C path/to/hoist package-go\n") // a prerequisite of this test
	require.True(t, ok)
	run("go mod init example.com/app\n" + strings.ReplaceAll(install, "path/to/hoist", "'"+root+"'") + block("=./hoist-go/openfeature") +
		"go mod tidy\ngo build -buildvcs=false -o bin/ ./client ./provider")

	server := sharedServer(t)
	server.runCLI(t, "apply", filepath.Join(root, "examples/shop"))
	server.runCLI(t, "segment", "add", "beta-testers", "user-1")
	server.runCLI(t, "export", "--format", "sdk", "-f", filepath.Join(app, "shop/flags.json"))
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	online := "WAIT=1m HOIST_ADDR=" + server.url() + " HOIST_TOKEN=" + server.runCLI(t, "token", "create", "--kind", "server")
	for program, want := range map[string]struct{ flags, defaults string }{
		" bin/client":   {"the new checkout\n.* 20 results", " 10 results"},
		" bin/provider": {" true\n", " false\n"},
	} {
		require.Regexp(t, want.flags, run(online+program))
		require.Regexp(t, want.flags, run("WAIT=1m FLAGS_FILE=shop/flags.json"+program))
		require.Regexp(t, "(?s)starting with default flags.*"+want.defaults, run("WAIT=200ms HOIST_ADDR="+down.URL+program))
		output, err := try("WAIT=1m" + program)
		require.Error(t, err, output)
		require.Contains(t, output, "OfflineFile")
	}
	require.Regexp(t, "(?s)order true.*variant=on.*the new checkout.*commit failed", run("go test -vet=off -count=1 -v ./shop"))
}
