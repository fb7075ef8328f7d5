// Command goservice is the Go SDK's test service for the contract tests; see sdk/spec/contract.md. It must compile with Go 1.24.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/client/hoisttest"
)

type object = map[string]any

type options struct {
	Addr, Token, Tenant, Environment, CacheFile, OfflineFile, TestFile, WhenStale string
	Application, ApplicationVersion, Instance                                     string
	StaleAfterMs, StartTimeoutMs                                                  int64
	CacheWaitMs                                                                   *int64
	ReportUse                                                                     *bool
	SampleContexts                                                                bool
	ExposureAttributes, Units                                                     []string
}

type request struct {
	Op, Flag, Type, Event string
	Options               options
	Default, Serve        evaluator.Value
	Context               object
	Value                 float64
	TimeoutMs             int64
	ID, Outcome           string
	Evaluations           []request
}

// job is a running call of CountRequest.
type job struct {
	outcome chan string
	result  chan error
}

type service struct {
	client *client.Client
	test   *hoisttest.Flags // set with the option testFile
	jobs   map[string]job
	stdout sync.Mutex
}

func main() {
	s := service{jobs: map[string]job{}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		response, err := s.handle(lines.Bytes())
		if err != nil {
			response = object{"error": err.Error()}
		}
		s.print(response)
	}
	if s.client != nil {
		if err := s.client.Close(); err != nil {
			log.Print(err)
		}
	}
}

func (s *service) print(line object) {
	s.stdout.Lock()
	defer s.stdout.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		log.Fatal(err)
	}
}

func (s *service) handle(line []byte) (object, error) {
	r := request{TimeoutMs: 10_000}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	if err := decoder.Decode(&r); err != nil {
		return nil, err
	}
	if r.Op == "start" {
		return object{}, s.start(r.Options)
	}
	if s.client == nil {
		return nil, errors.New("the client is not started")
	}
	ctx, cancel := context.WithTimeout(context.Background(), milliseconds(r.TimeoutMs))
	defer cancel()
	about, err := client.ContextFrom(r.Context)
	if err != nil {
		return nil, err
	}
	switch r.Op {
	case "ready":
		return object{}, s.client.Ready(ctx)
	case "evaluate":
		return evaluate(s.client, r, about)
	case "beginRequest":
		return object{}, s.beginJob(r)
	case "endRequest":
		s.jobs[r.ID].outcome <- r.Outcome
		return object{"value": "done"}, <-s.jobs[r.ID].result
	case "clientFlags":
		flags, _ := s.client.ClientFlags(about) // without a result, the field is null
		return object{"result": flags}, nil
	case "status":
		status := s.client.Status()
		return object{
			"epoch":      status.Epoch,
			"revision":   status.Revision,
			"connected":  status.Connected,
			"unreadable": s.client.Unreadable(),
		}, nil
	case "waitCurrent":
		return object{}, s.client.WaitCurrent(ctx)
	case "track":
		s.client.Track(r.Event, about, r.Value)
		return object{}, nil
	case "flush":
		return object{"accepted": s.client.Flush(ctx) == nil}, nil
	case "set":
		return object{}, catchFailure(func() { s.test.Set(r.Flag, r.Serve) })
	case "close":
		return object{}, s.client.Close()
	}
	return nil, fmt.Errorf("unknown op %q", r.Op)
}

func (s *service) start(o options) (err error) {
	if o.TestFile != "" {
		s.test = hoisttest.New(panickingTest{})
		s.client = s.test.Client
		return catchFailure(func() { s.test.Load(o.TestFile) })
	}
	config := client.Config{
		Addr: o.Addr, Token: o.Token, Environment: o.Environment, CacheFile: o.CacheFile, OfflineFile: o.OfflineFile, StartEmpty: true,
		Tenant: o.Tenant, StaleAfter: milliseconds(o.StaleAfterMs), Application: o.Application,
		ApplicationVersion: o.ApplicationVersion, Instance: o.Instance,
		NoUseReport: o.ReportUse != nil && !*o.ReportUse, SampleContexts: o.SampleContexts, ExposureAttributes: o.ExposureAttributes,
		Units:     o.Units,
		WhenStale: map[string]client.Staleness{"default": client.ServeDefault, "error": client.ServeError}[o.WhenStale],
	}
	if o.CacheWaitMs != nil {
		wait := milliseconds(*o.CacheWaitMs)
		config.CacheWait = &wait
	}
	s.client, err = client.Open(context.Background(), config)
	if err != nil {
		return err
	}
	go func() {
		for event := range s.client.Events(context.Background()) {
			s.print(object{"event": event.Kind, "flags": event.Flags})
		}
	}()
	return nil
}

func (s *service) beginJob(r request) error {
	j, evaluated := job{make(chan string), make(chan error)}, make(chan error)
	s.jobs[r.ID] = j
	go func() {
		j.result <- s.client.CountRequest(context.Background(), func(ctx context.Context) error {
			evaluated <- evaluateAll(s.client.WithContext(ctx), r.Evaluations)
			switch <-j.outcome {
			case "throw":
				return errors.New("job failed")
			case "fail":
				client.FailRequest(ctx)
			}
			return nil
		})
	}()
	return <-evaluated
}

func evaluateAll(flags *client.Client, evaluations []request) error {
	for _, e := range evaluations {
		about, err := client.ContextFrom(e.Context)
		if err != nil {
			return err
		}
		if e.Flag == "" {
			_, err = flags.ClientFlags(about)
		} else {
			_, err = evaluate(flags, e, about)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func evaluate(flags *client.Client, r request, about *evaluator.Context) (object, error) {
	switch r.Type {
	case "boolean":
		return details(flags.BoolDetails(r.Flag, r.Default.AsBool(), about)), nil
	case "string":
		return details(flags.StringDetails(r.Flag, r.Default.AsString(), about)), nil
	case "number":
		return details(flags.FloatDetails(r.Flag, r.Default.AsNumber(), about)), nil
	case "object":
		return details(flags.ObjectDetails(r.Flag, r.Default, about)), nil
	}
	return nil, fmt.Errorf("unknown type %q", r.Type)
}

func details[T any](d client.Details[T]) object {
	return object{
		"value":     d.Value,
		"variant":   d.Variant,
		"reason":    d.Reason,
		"ruleId":    d.RuleID,
		"label":     d.Label,
		"errorCode": d.ErrorCode,
		"stale":     d.Stale,
	}
}

// panickingTest stands in for the test that hoisttest fails.
type panickingTest struct{ testing.TB }

func (panickingTest) Helper()                           {}
func (panickingTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// catchFailure returns the failure of a panickingTest as an error.
func catchFailure(call func()) (err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("%v", failure)
		}
	}()
	call()
	return nil
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
