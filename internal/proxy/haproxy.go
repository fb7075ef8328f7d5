package proxy

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy/internal/lua"
)

// haproxy updates an HAProxy map through the runtime socket. It also writes the map's file, which HAProxy reads after a restart.
type haproxy struct{ folder, socket string }

//go:embed haproxy.lua
var haproxyScript string

func (h haproxy) mapFile() string { return filepath.Join(h.folder, "routes.map") }

// maxLine stays below HAProxy's limit for a command. HAProxy truncates longer commands or never responds.
const maxLine = 15 << 10

// openHAProxy writes the script that HAProxy loads, and an empty map for the first start.
func openHAProxy(s Settings) (Output, error) {
	if err := checkScriptFolder(s.Folder); err != nil {
		return nil, err
	}
	h := haproxy{s.Folder, s.Socket}
	script := strings.NewReplacer("ROUTES_MAP", h.mapFile(), "-- COOKIE_PARSER\n", lua.Cookie).Replace(haproxyScript)
	if err := writeProxyFile(filepath.Join(h.folder, "hoist.lua"), script); err != nil {
		return nil, err
	}
	if _, err := os.Stat(h.mapFile()); os.IsNotExist(err) {
		return h, writeProxyFile(h.mapFile(), "")
	}
	return h, nil
}

// Read also checks the backends, which a reload may have removed, and the map file, which the next reload will read.
func (h haproxy) Read(ctx context.Context) (map[string]State, error) {
	lines, err := h.readMap(ctx)
	if err != nil {
		return nil, err
	}
	backends, err := h.runCommand(ctx, "show backend")
	if err != nil {
		return nil, err
	}
	file, _ := os.ReadFile(h.mapFile()) // an unreadable file is rewritten
	states, stored := statesOf(lines, model.KeepsUsers), parseSplitLines(string(file), "")
	for route, state := range states {
		state.Problem, state.Rewrite = missingBackend(backends, state.Split), stored[route] != lines[route]
		states[route] = state
	}
	return states, nil
}

// readMap returns HAProxy's in-memory map by route. Each line of the response is "ADDRESS KEY VALUE".
func (h haproxy) readMap(ctx context.Context) (map[string]string, error) {
	response, err := h.runCommand(ctx, "show map "+h.mapFile())
	if err != nil {
		return nil, err
	}
	if strings.Contains(response, "Unknown map") {
		return nil, fmt.Errorf("HAProxy has not loaded the script; write `lua-load-per-thread %s` under global in haproxy.cfg",
			filepath.Join(h.folder, "hoist.lua"))
	}
	lines := map[string]string{}
	for line := range strings.Lines(response) {
		if parts := strings.Fields(line); len(parts) == 3 {
			lines[parts[1]] = parts[2]
		}
	}
	return lines, nil
}

// CheckTargets reports which targets are backends.
func (h haproxy) CheckTargets(ctx context.Context, split *Split) (map[string]bool, error) {
	backends, err := h.runCommand(ctx, "show backend")
	if err != nil {
		return nil, err
	}
	has := map[string]bool{}
	for _, target := range split.Targets {
		has[target] = hasBackend(backends, target)
	}
	return has, nil
}

func hasBackend(backends, name string) bool { return strings.Contains("\n"+backends, "\n"+name+"\n") }

func missingBackend(backends string, split *Split) error {
	for _, target := range split.Used() {
		if !hasBackend(backends, target) {
			return fmt.Errorf("HAProxy has no backend %s", target)
		}
	}
	return nil
}

// Write updates the in-memory map first, because it routes the current traffic, and then the file.
func (h haproxy) Write(ctx context.Context, split *Split) error {
	entry := h.mapFile() + " " + split.Route + " " + split.Line()
	if len(entry) > maxLine {
		return fmt.Errorf("the split has %d pieces, more than HAProxy accepts; give the flag a new split", len(split.Pieces))
	}
	backends, err := h.runCommand(ctx, "show backend")
	if err != nil {
		return err
	}
	if err := missingBackend(backends, split); err != nil {
		return err
	}
	response, err := h.runCommand(ctx, "set map "+entry)
	if err == nil && strings.Contains(response, "not found") {
		response, err = h.runCommand(ctx, "add map "+entry)
	}
	if err != nil {
		return err
	}
	if response = strings.TrimSpace(response); response != "" { // the response is empty on success
		return fmt.Errorf("HAProxy rejected the split: %s", response)
	}
	lines, err := h.readMap(ctx)
	if err != nil {
		return err
	}
	var file strings.Builder
	for key, value := range lines {
		file.WriteString(key + " " + value + "\n")
	}
	return writeProxyFile(h.mapFile(), file.String())
}

// runCommand sends one command to the socket and returns the response. HAProxy closes the connection after it.
// The runtime API has no status codes, so errors are recognized by their text.
func (h haproxy) runCommand(ctx context.Context, command string) (string, error) {
	dialer := net.Dialer{Timeout: time.Second}
	connection, err := dialer.DialContext(ctx, "unix", h.socket)
	if err != nil {
		return "", fmt.Errorf("HAProxy cannot be reached: %w", err)
	}
	defer connection.Close() //nolint:errcheck // the answer is read by then
	if err := connection.SetDeadline(time.Now().Add(2 * time.Second)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(connection, command+"\n"); err != nil {
		return "", fmt.Errorf("cannot send a command to HAProxy: %w", err)
	}
	response, err := io.ReadAll(connection)
	if err != nil {
		return "", fmt.Errorf("HAProxy does not respond: %w", err)
	}
	if strings.Contains(string(response), "Permission denied") {
		return "", fmt.Errorf("the socket %s is read-only; add `level admin` to it in haproxy.cfg", h.socket)
	}
	return string(response), nil
}
