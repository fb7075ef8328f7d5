package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"time"

	hoist "github.com/hoistflags/hoist/transport/client"
)

// timingOut is a handler that only its timeout ends.
var timingOut = http.TimeoutHandler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { select {} }), time.Millisecond, "")

func serveHTTP(flags *hoist.Client) {
	mux := http.NewServeMux()
	mux.HandleFunc("/without-context", func(http.ResponseWriter, *http.Request) { flags.Bool("without-context", false, visitor) })
	mux.Handle("/{case}", newCaseHandler(flags))
	serveUntilSignal(&http.Server{Handler: flags.Middleware(mux)})
}

func newCaseHandler(flags *hoist.Client) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("case")
		flags.WithContext(r.Context()).Bool(name, false, visitor)
		switch name {
		case "redirect":
			http.Redirect(w, r, "/ok", http.StatusFound)
		case "not-found":
			http.NotFound(w, r)
		case "error":
			http.Error(w, "broken", http.StatusInternalServerError)
		case "exception":
			panic("broken")
		case "handled-exception":
			hoist.FailRequest(r.Context())
		case "logged-error":
			slog.With("user", "ann").WithGroup("order").ErrorContext(r.Context(), "message of logged-error")
		case "logged-warning":
			slog.WarnContext(r.Context(), "message of logged-warning")
		case "caller-timeout":
			waitAtGate(r.Context(), name)
			http.Error(w, r.Context().Err().Error(), http.StatusInternalServerError)
		case "server-timeout":
			timingOut.ServeHTTP(w, r)
		case "write-timeout":
			exitOnError(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(-time.Second)))
			fmt.Fprintln(w, "too late")
		case "stream", "stream-left":
			fmt.Fprintln(w, "first")
			exitOnError(http.NewResponseController(w).Flush())
			waitAtGate(r.Context(), name)
		}
	}
}
