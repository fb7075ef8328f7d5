package ofrep

import (
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/transport/auth"
)

// Preflight handles a CORS preflight request. It does not authenticate, because browsers send no credentials with it. It allows
// every header, such as those that tracing libraries add, because the origin and the token decide access.
func (hd *Handler) Preflight(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Vary", "Origin, Access-Control-Request-Headers")
	if hd.allowOrigin(h, r) {
		h.Set("Access-Control-Allow-Methods", "POST, GET, OPTIONS")
		h["Access-Control-Allow-Headers"] = r.Header["Access-Control-Request-Headers"]
		h.Set("Access-Control-Max-Age", "600")
	}
	w.WriteHeader(http.StatusNoContent)
}

// allowOrigin sets the CORS headers if any client token of the cluster lists the request's origin. restrictOrigin narrows this once the
// token is known. With authentication disabled, all loopback origins are allowed.
func (hd *Handler) allowOrigin(h http.Header, r *http.Request) bool {
	origin := r.Header["Origin"]
	if len(origin) != 1 || !hd.knowsOrigin(origin[0]) {
		return false
	}
	h["Access-Control-Allow-Origin"] = origin
	h["Access-Control-Expose-Headers"] = hd.fixed.expose
	return true
}

// restrictOrigin removes the CORS headers unless p lists the origin. It does nothing if p is nil.
func restrictOrigin(h http.Header, p *auth.Token) {
	if origin := h["Access-Control-Allow-Origin"]; p != nil && len(origin) == 1 && !listsOrigin(p.Pages, origin[0]) {
		delete(h, "Access-Control-Allow-Origin")
		delete(h, "Access-Control-Expose-Headers")
	}
}

// WithCORS wraps next with the same CORS policy as evaluations.
func (hd *Handler) WithCORS(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Vary"] = hd.fixed.origin
		if hd.allowOrigin(w.Header(), r) {
			caller, _ := hd.Auth.CallerOf(r.Header) // next rejects an invalid token
			restrictOrigin(w.Header(), caller.Token)
		}
		next(w, r)
	}
}

func (hd *Handler) knowsOrigin(origin string) bool {
	if hd.Auth.NoAuth {
		return auth.IsLoopback(origin)
	}
	// A server that lacks the tokens responds only with errors, which a page must be able to read.
	tokens := hd.Auth.Current()
	return listsOrigin(tokens.Origins, origin) || tokens.Unread() || hd.Environments.Source.Behind()
}

// listsOrigin reports whether list contains origin. Only loopback origins may use a wildcard port, as in http://localhost:*.
func listsOrigin(list map[string]bool, origin string) bool {
	if list[origin] {
		return true
	}
	colon := strings.LastIndexByte(origin, ':')
	return colon > 0 && auth.IsLoopback(origin) && list[origin[:colon]+":*"]
}
