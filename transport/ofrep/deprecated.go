package ofrep

import "net/http"

// Deprecated: use ContextField.
func ContextMember(body []byte) (context []byte, err error) { return ContextField(body) }

// Deprecated: use WithCORS.
func (hd *Handler) Pages(next http.HandlerFunc) http.HandlerFunc { return hd.WithCORS(next) }
