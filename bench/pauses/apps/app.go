//go:build ignore

// The Go application of the benchmark; see `application` in ../measure.go. With a hoist binary as its argument, it uses no SDK: it starts
// that binary as an edge, and evaluates there over OFREP.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/hoistflags/hoist/transport/client"
)

var user = map[string]any{"targetingKey": "user0-00250000", "country": "DE"}

func main() {
	open, batchSize := openSDK, 200_000
	if len(os.Args) > 1 {
		open, batchSize = openEdge, 200
	}
	began := time.Now()
	evaluate, stop := open()
	defer stop()
	evaluate("f0")
	fmt.Println("start", time.Since(began).Seconds()*1000)
	done := make(chan struct{})
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		if commands.Text() == "watch" {
			go watch(evaluate, done)
			defer func() { done <- struct{}{} }()
			continue
		}
		for range 20 {
			timeBatch(evaluate, batchSize)
		}
	}
}

func watch(evaluate func(key string) bool, done <-chan struct{}) {
	var on, f0 any
	for before := time.Now(); ; {
		nextOn, nextF0, now := evaluate("switch"), evaluate("f0"), time.Now()
		if pause := now.Sub(before); pause > 3*time.Millisecond {
			fmt.Println("pause", pause.Seconds()*1000)
		}
		if nextOn != on {
			fmt.Println(map[bool]string{true: "on", false: "off"}[nextOn], float64(now.UnixMicro())/1000)
		}
		if nextF0 != f0 {
			fmt.Println("f0", map[bool]int{true: 1}[nextF0])
		}
		on, f0, before = nextOn, nextF0, now
		select {
		case <-done:
			return
		case <-time.After(time.Millisecond):
		}
	}
}

func timeBatch(evaluate func(key string) bool, size int) {
	began := time.Now()
	for range size {
		if !evaluate("f0") {
			log.Fatal("f0 is off")
		}
	}
	fmt.Println("evaluation", float64(time.Since(began))/float64(size))
}

func openSDK() (evaluate func(key string) bool, stop func()) {
	about := must(client.ContextFrom(user))
	c := must(client.Open(context.Background(), client.Config{Addr: os.Getenv("HOIST_ADDR"), Token: os.Getenv("HOIST_TOKEN")}))
	return func(key string) bool { return c.Bool(key, false, about) }, func() { check(c.Close()) }
}

func openEdge() (evaluate func(key string) bool, stop func()) {
	edge := exec.Command(os.Args[1], "edge", "--upstream", os.Getenv("HOIST_ADDR"), "--http", "127.0.0.1:0",
		"--data-dir", must(os.MkdirTemp("", "edge")), "--log-level", "error", "--stop-with-stdin")
	edge.Env, edge.Stderr = []string{"HOME=" + os.TempDir(), "HOIST_TOKEN=" + os.Getenv("EDGE_TOKEN")}, os.Stderr
	stdin, stdout := must(edge.StdinPipe()), must(edge.StdoutPipe())
	check(edge.Start())
	addr := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(must(bufio.NewReader(stdout).ReadString('\n')))
	body := string(must(json.Marshal(map[string]any{"context": user})))
	post := func(key string) (value, ok bool) {
		request := must(http.NewRequest(http.MethodPost, "http://"+addr+"/ofrep/v1/evaluate/flags/"+key, strings.NewReader(body)))
		request.Header.Set("Authorization", "Bearer "+os.Getenv("HOIST_TOKEN"))
		request.Header.Set("Content-Type", "application/json")
		response := must(http.DefaultClient.Do(request))
		defer response.Body.Close()
		var result struct{ Value bool }
		check(json.NewDecoder(response.Body).Decode(&result))
		return result.Value, response.StatusCode == http.StatusOK
	}
	for _, ok := post("f0"); !ok; _, ok = post("f0") { // the edge listens before it has flags
		time.Sleep(5 * time.Millisecond)
	}
	evaluate = func(key string) bool {
		value, ok := post(key)
		if !ok {
			log.Fatalf("the edge did not evaluate %s", key)
		}
		return value
	}
	return evaluate, func() { check(stdin.Close()); check(edge.Wait()) }
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
