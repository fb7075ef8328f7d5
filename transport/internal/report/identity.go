package report

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"unicode"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

const (
	maxNameBytes = 128
	module       = "github.com/hoistflags/hoist"
)

// Identity is what an application configured about itself. Empty fields get defaults.
type Identity struct {
	Application, ApplicationVersion, Instance string
	Edge                                      bool
}

// Check returns an error that names the first invalid field.
func (id Identity) Check() error {
	fields := [][2]string{
		{"Application", id.Application},
		{"ApplicationVersion", id.ApplicationVersion},
		{"Instance", id.Instance},
	}
	for _, field := range fields {
		if value := strings.TrimSpace(field[1]); counter.Clip(value, maxNameBytes) != value ||
			strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("invalid %s %q: expected one line of at most %d bytes", field[0], value, maxNameBytes)
		}
	}
	return nil
}

// clientInfo fills in the defaults and starts a new session. The Node and Python SDKs read the same variables.
func (id Identity) clientInfo() *hoistv1.ClientInfo {
	host, _ := os.Hostname() // an unknown host is reported as empty
	var program string
	if len(os.Args) > 0 {
		program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}
	mainVersion, sdkVersion := buildVersions()
	info := &hoistv1.ClientInfo{
		Session:            rand.Text(),
		Application:        firstName(id.Application, os.Getenv("HOIST_APPLICATION"), os.Getenv("OTEL_SERVICE_NAME"), program),
		ApplicationVersion: firstName(id.ApplicationVersion, os.Getenv("HOIST_APPLICATION_VERSION"), mainVersion),
		Instance:           firstName(id.Instance, os.Getenv("HOIST_INSTANCE"), host),
		Sdk:                "go",
		SdkVersion:         firstName(sdkVersion, "devel"),
	}
	if id.Edge {
		info.Sdk, info.SdkVersion, info.MarksClientEvents = "edge", info.ApplicationVersion, true
	}
	return info
}

// firstName returns the first candidate that is not blank, cut to the length limit.
func firstName(candidates ...string) string {
	for _, name := range candidates {
		if name = strings.TrimSpace(name); name != "" {
			return counter.Clip(name, maxNameBytes)
		}
	}
	return ""
}

// buildVersions returns the versions of the main module and of hoist, as far as the binary records them.
func buildVersions() (main, sdk string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "", ""
	}
	if info.Main.Version != "(devel)" {
		main = info.Main.Version
	}
	if info.Main.Path == module {
		return main, main
	}
	for _, dependency := range info.Deps {
		if dependency.Path == module {
			sdk = cmp.Or(dependency.Replace, dependency).Version
		}
	}
	return main, strings.TrimPrefix(sdk, "(devel)")
}
