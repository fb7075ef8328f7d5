// Command go serves the cases of ../README.md with the framework that its argument names.
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

var visitor = evaluator.NewContext("ann")

var frameworks = map[string]func(*client.Client, net.Listener) error{
	"net-http":     serveHTTP,
	"gin":          serveGin,
	"connect":      serveConnect,
	"grpc-go":      serveGRPC,
	"grpc-go-http": serveGRPCOverHTTP,
}

func main() {
	flags, err := client.Open(context.Background(), client.Config{Addr: os.Getenv("HOIST_ADDR"), Token: os.Getenv("HOIST_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(frameworks[os.Args[1]](flags, listener))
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
