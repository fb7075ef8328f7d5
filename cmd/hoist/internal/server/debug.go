package server

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/pprof"
	"path/filepath"
	"runtime"
	runtimepprof "runtime/pprof"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
)

// debugInfo serves diagnostics under /debug/. They contain no secrets: settings hold only the paths of secret files, and tokens are never
// logged.
type debugInfo struct {
	settings settings
	log      *recentLog
}

// handler serves Go profiles and the debug bundle. The API checks for an admin token first.
func (d *debugInfo) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/bundle", d.bundle)
	return mux
}

// maxProfileSeconds limits the duration of a bundle's CPU profile.
const maxProfileSeconds = 60

// bundle sends all diagnostics as one archive, except metrics, which have their own endpoint. The seconds parameter (default 5) is the
// duration of the CPU profile, and 0 omits it.
func (d *debugInfo) bundle(w http.ResponseWriter, r *http.Request) {
	seconds, err := strconv.Atoi(r.FormValue("seconds"))
	if r.FormValue("seconds") == "" {
		seconds, err = 5, nil
	}
	if err != nil || seconds < 0 || seconds > maxProfileSeconds {
		http.Error(w, fmt.Sprintf("invalid seconds: expected a number from 0 to %d", maxProfileSeconds), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/gzip")
	zip := gzip.NewWriter(w)
	archive := tar.NewWriter(zip)
	for _, part := range d.parts(r, seconds) {
		data, err := part.read()
		if err != nil { // the other files are still useful
			part.name, data = part.name+".error", []byte(err.Error()+"\n")
		}
		head := &tar.Header{Name: part.name, Mode: 0o600, Size: int64(len(data)), ModTime: time.Now()}
		if archive.WriteHeader(head) != nil {
			return // the client has disconnected
		}
		if _, err := archive.Write(data); err != nil {
			return
		}
	}
	// If this fails, the client detects the truncated archive.
	if archive.Close() == nil {
		_ = zip.Close()
	}
}

// bundleFile is one file of the bundle.
type bundleFile struct {
	name string
	read func() ([]byte, error)
}

// parts lists the files of the bundle. Each is read on demand, so a slow client does not keep them all in memory. The CPU profile is last,
// because it takes seconds.
func (d *debugInfo) parts(r *http.Request, seconds int) []bundleFile {
	// Detail 0 selects the binary pprof format, and higher values select text.
	profile := func(name string, detail int) bundleFile {
		suffix := ".pprof"
		if detail > 0 {
			suffix = ".txt"
		}
		return bundleFile{name + suffix, func() ([]byte, error) {
			var out bytes.Buffer
			err := runtimepprof.Lookup(name).WriteTo(&out, detail)
			return out.Bytes(), err
		}}
	}
	all := []bundleFile{
		{"build.json", func() ([]byte, error) {
			return json.MarshalIndent(map[string]any{
				"version":    build.Version,
				"commit":     build.Commit,
				"go":         runtime.Version(),
				"system":     runtime.GOOS + "/" + runtime.GOARCH,
				"processors": runtime.GOMAXPROCS(0),
				"time":       time.Now().UTC(),
			}, "", "  ")
		}},
		{"settings.json", func() ([]byte, error) { return json.MarshalIndent(d.settings.values(), "", "  ") }},
		{"log.txt", func() ([]byte, error) { return d.log.text(), nil }},
		{"files.txt", d.files},
		profile("goroutine", 2), profile("heap", 0),
	}
	if seconds > 0 {
		all = append(all, bundleFile{"cpu.pprof", func() ([]byte, error) {
			var out bytes.Buffer
			if err := runtimepprof.StartCPUProfile(&out); err != nil {
				return nil, err
			}
			select {
			case <-time.After(time.Duration(seconds) * time.Second):
			case <-r.Context().Done():
			}
			runtimepprof.StopCPUProfile()
			return out.Bytes(), nil
		}})
	}
	return all
}

// files lists the names, sizes and modification times in the data directory, without file contents.
func (d *debugInfo) files() ([]byte, error) {
	var out bytes.Buffer
	err := filepath.WalkDir(d.settings.DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			fmt.Fprintf(&out, "%12d  %s  %s\n", info.Size(), info.ModTime().UTC().Format(time.RFC3339), path)
		}
		return nil // ignore files that were deleted in the meantime
	})
	return out.Bytes(), err
}
