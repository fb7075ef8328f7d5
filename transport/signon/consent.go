package signon

import (
	"crypto/sha256"
	_ "embed"
	"io"
	"net/http"
	"strings"
)

//go:embed consent.html
var consentPage string

// WithConsent asks the person before begin signs a terminal in (RFC 8252, section 8.6). Anybody can make such a link, and an issuer lets
// somebody whom it knows through without a question. The answer is a POST, which counts only from the page that asked.
func WithConsent(begin http.HandlerFunc) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		terminal, waits := TerminalOf(r.URL.RawQuery)
		if !waits || r.Method == http.MethodPost {
			begin(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Type", "text/html; charset=utf-8")
		// No form-action: browsers apply it to the redirects too, which lead through the issuer.
		h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; img-src 'self'; frame-ancestors 'none'; base-uri 'none'")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, strings.Replace(consentPage, "{code}", UserCode(terminal.Challenge), 1)) // the browser may be gone
	}))
}

// UserCode is what both the terminal and the browser show, so that a person sees whose link they opened (RFC 8628, section 5.4).
func UserCode(challenge string) string {
	const letters = "BCDFGHJKLMNPQRSTVWXZ" // no vowels, so no words
	sum := sha256.Sum256([]byte(challenge))
	code := sum[:8]
	for i, b := range code {
		code[i] = letters[int(b)%len(letters)]
	}
	return string(code[:4]) + "-" + string(code[4:])
}
