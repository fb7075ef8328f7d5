package main

import (
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	"github.com/hoistflags/hoist/transport/client"
)

func serveChi(flags *client.Client) {
	router := chi.NewRouter()
	router.Use(flags.Middleware)
	router.Use(middleware.Logger, middleware.Recoverer)
	router.Get("/{case}", newCaseHandler(flags))
	serveUntilSignal(&http.Server{Handler: router})
}
