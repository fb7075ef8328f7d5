package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/google/uuid"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// reportingClients are subscribers that report as SDKs do. They do not compile flags, because they share the machine with the server.
type reportingClients struct {
	subscriberGroup
	addresses   []string
	connections int                       // see confirmOptions.reportConnections
	usage       *hoistv1.ApplicationUsage // the content of every periodic report
	clients     []*subscriber
	pools       []reportPool
}

func newReportingClients(addresses []string, connections int, flags []*evaluator.Flag) *reportingClients {
	usage := &hoistv1.ApplicationUsage{Application: "bench"}
	for _, f := range flags[:min(len(flags), 20)] {
		usage.Counts = append(usage.Counts, &hoistv1.VariantCount{Flag: f.Key, Variant: f.Variants[0].Key, Count: 1000})
	}
	for _, name := range []string{"targetingKey", "country", "plan", "email", "version"} {
		usage.Attributes = append(usage.Attributes, &hoistv1.ContextAttribute{Name: name, Types: []string{"string"}})
	}
	return &reportingClients{addresses: addresses, connections: connections, usage: usage}
}

// subscribe opens size streams, and waits until all have caught up. A client reports after the first progress marker and on every
// confirmation request.
func (c *reportingClients) subscribe(ctx context.Context, size int, reporting bool) error {
	return c.start(ctx, size, func(ctx context.Context, i int) (streamReader, error) {
		s := c.addClient(i, reporting)
		return func(ready func()) error {
			caughtUp := false
			return s.read(func(f frame) (bool, error) {
				first := !caughtUp && f.kind == tagProgress
				if first || f.message.GetConfirm() != nil {
					if err := s.report(nil); err != nil {
						return false, err
					}
				}
				if first {
					caughtUp = true
					ready()
				}
				return false, nil
			})
		}, s.connect(ctx)
	})
}

// addClient creates client i, which is not connected yet.
func (c *reportingClients) addClient(i int, reporting bool) *subscriber {
	address := c.addresses[i%len(c.addresses)]
	s := newSubscriber(target{addr: address}, decodeAll)
	s.request.ReportsUse = true
	c.clients = append(c.clients, s)
	if !reporting {
		return s
	}
	s.request.Client = &hoistv1.ClientInfo{Session: uuid.NewString(), Application: "bench", ApplicationVersion: "1.0.0",
		Instance: fmt.Sprintf("bench-7d9f8c6b5-%05d", i), Sdk: "go", SdkVersion: "1.0.0"}
	if c.connections == 0 || i < len(c.addresses) {
		c.pools = append(c.pools, newReportPool(address, max(c.connections, 1)))
		s.reports = c.pools[i]
	} else {
		s.reports = c.pools[i%len(c.addresses)]
	}
	return s
}

// reportEach sends one periodic report for each sender, with a pause between them.
func (c *reportingClients) reportEach(ctx context.Context, senders []*subscriber, pause time.Duration) error {
	began := time.Now()
	for i, sender := range senders {
		if !timing.SleepUntil(ctx, began.Add(time.Duration(i)*pause)) {
			return ctx.Err()
		}
		id := &hoistv1.UsageBatchId{Session: sender.request.GetClient().GetSession(), Sequence: 1}
		if err := sender.report(&hoistv1.UsageBatch{Id: id, Applications: []*hoistv1.ApplicationUsage{c.usage}}); err != nil {
			return err
		}
	}
	return nil
}

// closeAll closes all connections.
func (c *reportingClients) closeAll() {
	c.subscriberGroup.closeAll()
	for _, pool := range c.pools {
		pool.close()
	}
}

// reportPool holds the idle report connections to one address.
type reportPool chan *reportConnection

func newReportPool(address string, size int) reportPool {
	pool := make(reportPool, size)
	for range size {
		pool <- &reportConnection{address: address}
	}
	return pool
}

func (p reportPool) close() {
	for range cap(p) {
		if c := <-p; c.connection != nil {
			_ = c.connection.Close() // it is idle
		}
	}
}

// reportConnection is an HTTP/1.1 connection that is opened on first use.
type reportConnection struct {
	address    string
	connection net.Conn
	responses  *bufio.Reader
}

func (c *reportConnection) post(request []byte) (err error) {
	if c.connection == nil {
		c.connection, err = net.Dial("tcp", c.address)
		if err != nil {
			return err
		}
		c.responses = bufio.NewReaderSize(c.connection, 512)
	}
	if _, err := c.connection.Write(request); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the server rejected a report with %s: %s", response.Status, body)
	}
	return errors.Join(err, response.Body.Close())
}
