package main

import (
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	hoist "github.com/hoistflags/hoist/transport/client"
)

func serveChi(flags *hoist.Client) {
	router := chi.NewRouter()
	router.Use(flags.Middleware)
	router.Use(middleware.Logger, middleware.Recoverer)
	router.Get("/{case}", newCaseHandler(flags))
	serveUntilSignal(&http.Server{Handler: router})
}
