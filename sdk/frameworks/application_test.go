package frameworks

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// processGroups holds the IDs of the running applications, which the terminal's signals do not reach.
var processGroups sync.Map

func TestMain(m *testing.M) {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-interrupted
		for id := range processGroups.Range {
			syscall.Kill(-id.(int), syscall.SIGKILL)
		}
		os.Exit(1)
	}()
	m.Run()
}

// application is the running process of a framework.
type application struct {
	url, logPath string
	process      *os.Process
	exited       <-chan struct{}
}

// startApplication runs a row's command in dir until the test ends, and waits until it listens.
func startApplication(t *testing.T, dir string, f framework, hoistURL string) *application {
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	_, port, _ := strings.Cut(addresses[0], ":")
	app := &application{url: "http://" + addresses[0], logPath: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(app.logPath)
	require.NoError(t, err)
	defer log.Close()

	process := exec.Command(f.command[0])
	for _, argument := range f.command[1:] {
		process.Args = append(process.Args, strings.ReplaceAll(argument, "$PORT", port))
	}
	process.Dir, process.Stdout, process.Stderr, process.SysProcAttr = dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	process.Env = append(append(process.Environ(), "HOIST_ADDR="+hoistURL, "HOIST_TOKEN=test", "PORT="+port), f.env...)
	require.NoError(t, process.Start())
	processGroups.Store(process.Process.Pid, true)
	exited := make(chan struct{})
	app.process, app.exited = process.Process, exited
	go func() {
		process.Wait()
		close(exited)
	}()
	t.Cleanup(func() {
		syscall.Kill(-process.Process.Pid, syscall.SIGKILL)
		processGroups.Delete(process.Process.Pid)
		<-exited
		if t.Failed() {
			t.Logf("log of the application:\n%s", app.readLog(t))
		}
	})

	for deadline := time.After(startTimeout); ; {
		if conn, err := net.Dial("tcp", addresses[0]); err == nil {
			conn.Close()
			return app
		}
		select {
		case <-exited:
			t.Fatal("the application exited: ", process.ProcessState)
		case <-deadline:
			t.Fatal("the application does not listen on ", addresses[0])
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// terminate sends SIGTERM, and waits until the application has exited.
func (a *application) terminate(t *testing.T) {
	require.NoError(t, a.process.Signal(syscall.SIGTERM))
	select {
	case <-a.exited:
	case <-time.After(waitTimeout):
		t.Fatal("the application still runs after SIGTERM")
	}
}

func (a *application) readLog(t require.TestingT) string {
	data, err := os.ReadFile(a.logPath)
	require.NoError(t, err)
	return string(data)
}
