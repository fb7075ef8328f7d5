// Command go-service is a shop whose new checkout has a bug. The flag new-checkout selects the checkout, and the SDK's middleware counts
// the failed requests of each variant, so a rollout of the flag rolls back. The service simulates its own visitors.
//
//	hoist dev examples/shop
//	HOIST_TOKEN=$(hoist token create --kind server) go run .
//	hoist rollout start new-checkout --wait
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

var (
	address = flag.String("listen", "127.0.0.1:8080", "address of the shop")
	fixed   = flag.Bool("fixed", false, "run the new checkout without its bug")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	start, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	flags, err := client.Open(start, client.Config{
		Addr:  cmp.Or(os.Getenv("HOIST_ADDR"), "127.0.0.1:7700"),
		Token: os.Getenv("HOIST_TOKEN"),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, flags.Close()) }()

	mux := http.NewServeMux()
	mux.HandleFunc("/checkout", func(w http.ResponseWriter, r *http.Request) {
		user := evaluator.NewContext(r.FormValue("user"))
		if flags.WithContext(r.Context()).Bool("new-checkout", false, user) {
			newCheckout(w)
		} else {
			oldCheckout(w)
		}
	})
	handler := flags.Middleware(mux) // counts failed and slow requests by variant

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		return err
	}
	log.Println("listening on", listener.Addr())
	go simulateVisitors(ctx, "http://"+listener.Addr().String())
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	stopped := make(chan error, 1)
	go func() { stopped <- server.Serve(listener) }()
	select {
	case err := <-stopped:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}

func oldCheckout(w http.ResponseWriter) {
	fmt.Fprintln(w, "the old checkout")
}

// newCheckout has the bug: it fails one request in five.
func newCheckout(w http.ResponseWriter) {
	if !*fixed && rand.IntN(5) == 0 {
		http.Error(w, "the new checkout failed", http.StatusInternalServerError)
		return
	}
	fmt.Fprintln(w, "the new checkout")
}
