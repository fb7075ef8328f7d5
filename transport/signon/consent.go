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

// WithConsent shows a consent page before begin signs a terminal in (RFC 8252, section 8.6). Anyone can craft a sign-in link, and an issuer
// does not prompt a user who is already signed in. Consent is a POST, which is accepted only from the same origin.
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
		h.Set("Content-Security-Policy",
			"default-src 'none'; style-src 'self'; font-src 'self'; img-src 'self'; frame-ancestors 'none'; base-uri 'none'")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, strings.Replace(consentPage, "{code}", UserCode(terminal.Challenge), 1)) // the browser may be gone
	}))
}

// UserCode returns the code that both the terminal and the browser display, so that users can check that the link is their own (RFC 8628,
// section 5.4).
func UserCode(challenge string) string {
	const letters = "BCDFGHJKLMNPQRSTVWXZ" // no vowels, so no words
	sum := sha256.Sum256([]byte(challenge))
	code := sum[:8]
	for i, b := range code {
		code[i] = letters[int(b)%len(letters)]
	}
	return string(code[:4]) + "-" + string(code[4:])
}
