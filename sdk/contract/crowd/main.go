// Command crowd runs many Go SDKs for the benchmark of kills. It prints the time, in Unix nanoseconds, when all of them have started, and
// again when all serve the kill of the flag "payments". It ends when its standard input is closed.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/hoistflags/hoist/transport/client"
)

const timeout = 3 * time.Minute

func main() {
	config := client.Config{Token: os.Getenv("HOIST_TOKEN"), Logger: slog.New(slog.DiscardHandler)}
	flag.StringVar(&config.Addr, "addr", "", "the addresses of the servers")
	flag.StringVar(&config.TLS.CA, "ca", "", "the PEM file with their CA, if they use TLS")
	size := flag.Int("size", 1, "the number of SDKs")
	flag.Parse()
	if err := run(config, *size); err != nil {
		log.Fatal(err)
	}
}

func run(config client.Config, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var waiting sync.WaitGroup
	for i := range size {
		config.Instance = fmt.Sprint(os.Getpid(), "-", i)
		flags, err := client.Open(ctx, config)
		if err != nil {
			return err
		}
		waiting.Go(func() { waitForKill(ctx, flags) })
	}
	fmt.Println(time.Now().UnixNano())
	waiting.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("the kill has not reached every SDK %s after their start", timeout)
	}
	fmt.Println(time.Now().UnixNano())
	_, err := io.Copy(io.Discard, os.Stdin) // the SDKs keep their streams, so that the other processes get no spare CPU time
	return err
}

func waitForKill(ctx context.Context, flags *client.Client) {
	for range flags.Events(ctx) {
		if !flags.Bool("payments", true, nil) {
			return
		}
	}
}
