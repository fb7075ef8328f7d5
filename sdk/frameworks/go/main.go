// Command go serves the cases of ../README.md with the framework that its argument names.
package main

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	hoist "github.com/hoistflags/hoist/transport/client"
)

var visitor = evaluator.NewContext("ann")

// errHandled is the error to which an error handler responds with the status 200.
var errHandled = errors.New("broken")

var address = "127.0.0.1:" + os.Getenv("PORT")

var frameworks = map[string]func(*hoist.Client){
	"net-http":     serveHTTP,
	"chi":          serveChi,
	"echo":         serveEcho,
	"gin":          serveGin,
	"connect":      serveConnect,
	"grpc-go":      serveGRPC,
	"grpc-go-http": serveGRPCOverHTTP,
}

func main() {
	handler := slog.NewTextHandler(os.Stderr, nil)
	slog.SetDefault(slog.New(failOnError{handler}))
	go func() {
		for range time.Tick(time.Minute) {
			slog.Info("timer")
		}
	}()
	flags, err := hoist.Open(context.Background(), hoist.Config{
		Addr: os.Getenv("HOIST_ADDR"), Token: os.Getenv("HOIST_TOKEN"), Application: "shop",
	})
	exitOnError(err)

	frameworks[os.Args[1]](flags)
	exitOnError(flags.Close())
}

func serveUntilSignal(server *http.Server) {
	server.Addr = address
	stopping, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	draining, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := server.Shutdown(draining); err != nil {
		log.Print(err)
	}
}

// waitAtGate returns when the caller has acted. If the case's caller leaves, it also waits for the end of ctx.
func waitAtGate(ctx context.Context, name string) {
	response, err := http.Get(os.Getenv("HOIST_ADDR") + "/gate/" + name)
	exitOnError(err)
	exitOnError(response.Body.Close())
	if name == "caller-timeout" || name == "stream-left" {
		<-ctx.Done()
	}
}

func exitOnError(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
