// Package web serves the web UI at /ui/ and manages its session and sign-in cookies. The UI is a client of the public API and has no
// endpoints of its own. Its files come from the top-level package web.
package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/transport/internal/negotiate"
	ui "github.com/hoistflags/hoist/web"
)

// policy is the Content-Security-Policy. It allows only same-origin scripts, styles, fonts and data.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; connect-src 'self'; img-src 'self' data:; " +
	"form-action 'self'; frame-ancestors 'none'; base-uri 'none'; require-trusted-types-for 'script'"

// types maps file extensions to content types. The system's table varies by machine, and browsers do not run a script with the wrong type.
var types = map[string]string{
	".html":  "text/html; charset=utf-8",
	".js":    "text/javascript; charset=utf-8",
	".css":   "text/css; charset=utf-8",
	".svg":   "image/svg+xml",
	".txt":   "text/plain; charset=utf-8",
	".woff2": "font/woff2",
}

// compressed caches gzipped files by name. The files never change, so each is compressed once.
var compressed sync.Map

func compress(name string, content []byte) []byte {
	known, _ := compressed.Load(name)
	if packed, ok := known.([]byte); ok {
		return packed
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	_, _ = w.Write(content)                                    // writing to a bytes.Buffer cannot fail
	_ = w.Close()
	compressed.Store(name, packed.Bytes())
	return packed.Bytes()
}

// Handler serves the web UI under /ui/.
func Handler() http.Handler {
	files, err := fs.Sub(ui.Files, "dist")
	if err != nil {
		panic(err) // the directory is embedded in the binary
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(r.URL.Path, "/ui/")
		if name == "" {
			name = "index.html"
		}
		name = path.Clean(name)
		content, err := fs.ReadFile(files, name)
		if err != nil {
			http.Error(w, "file not found; the web UI is at /ui/", http.StatusNotFound)
			return
		}
		h := w.Header()
		h.Set("Content-Type", types[path.Ext(name)])
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer") // URLs contain flag keys
		h.Add("Vary", "Accept-Encoding")
		if negotiate.AcceptsGzip(r) {
			content = compress(name, content)
			h.Set("Content-Encoding", "gzip")
		}
		// Servers of two releases may share one address, so browsers must revalidate on every request.
		sum := sha256.Sum256(content)
		tag := `"` + hex.EncodeToString(sum[:12]) + `"`
		h.Set("Cache-Control", "no-cache")
		h.Set("Etag", tag)
		if r.Header.Get("If-None-Match") == tag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		_, _ = w.Write(content) // the browser may be gone
	})
}
