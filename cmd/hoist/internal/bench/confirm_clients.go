package bench

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// reportingClients are subscribers that report as SDKs do. They do not compile flags, because they share the machine with the server.
type reportingClients struct {
	addresses   []string
	connections int                       // see confirmOptions.reportConnections
	usage       *hoistv1.ApplicationUsage // the content of every periodic report
	all         []*reportingClient
	pools       []reportPool
	running     sync.WaitGroup
	failed      atomic.Pointer[error] // the first error of a stream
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

// reportingClient is one subscriber.
type reportingClient struct {
	subscriber
	connection net.Conn
	pool       reportPool // nil if the client does not report

	mu     sync.Mutex // guards status
	status *hoistv1.ClientStatus
}

// subscribe opens size streams, and waits until all have caught up.
func (c *reportingClients) subscribe(ctx context.Context, size int, reporting bool) error {
	began := time.Now()
	for i := range size {
		if !timing.SleepUntil(ctx, began.Add(time.Duration(i)*time.Second/subscribeRate)) {
			return ctx.Err()
		}
		address := c.addresses[i%len(c.addresses)]
		one := &reportingClient{status: &hoistv1.ClientStatus{Form: evaluator.NewestForm}}
		if reporting {
			one.status.Client = &hoistv1.ClientInfo{Session: uuid.NewString(), Application: "bench", ApplicationVersion: "1.0.0",
				Instance: fmt.Sprintf("bench-7d9f8c6b5-%05d", i), Sdk: "go", SdkVersion: "1.0.0"}
			if c.connections == 0 || i < len(c.addresses) {
				c.pools = append(c.pools, newReportPool(address, max(c.connections, 1)))
				one.pool = c.pools[i]
			} else {
				one.pool = c.pools[i%len(c.addresses)]
			}
		}
		body, err := proto.Marshal(&hoistv1.FollowRequest{Form: evaluator.NewestForm, ReportsUse: true, Client: one.status.GetClient()})
		if err != nil {
			return err
		}
		var dialer net.Dialer
		if one.connection, err = dialer.DialContext(ctx, "tcp", address); err != nil {
			return fmt.Errorf("subscriber %d: %w", i, err)
		}
		one.ready, c.all = make(chan error, 1), append(c.all, one)
		envelope := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
		if _, err := one.connection.Write(rawPost(hoistv1connect.SyncServiceFollowProcedure, "application/connect+proto", envelope)); err != nil {
			return fmt.Errorf("subscriber %d: %w", i, err)
		}
		c.running.Go(func() {
			if err := one.follow(); !errors.Is(err, net.ErrClosed) {
				c.failed.CompareAndSwap(nil, &err)
				one.signalReady(err)
			}
		})
	}
	for i, one := range c.all {
		if err := <-one.ready; err != nil {
			return fmt.Errorf("subscriber %d: %w", i, err)
		}
	}
	return nil
}

func (c *reportingClients) failure() error {
	if err := c.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// reportEach sends one periodic report for each sender, with a pause between them.
func (c *reportingClients) reportEach(ctx context.Context, senders []*reportingClient, pause time.Duration) error {
	began := time.Now()
	for i, one := range senders {
		if !timing.SleepUntil(ctx, began.Add(time.Duration(i)*pause)) {
			return ctx.Err()
		}
		id := &hoistv1.UsageBatchId{Session: one.status.GetClient().GetSession(), Sequence: 1}
		if err := one.report(&hoistv1.UsageBatch{Id: id, Applications: []*hoistv1.ApplicationUsage{c.usage}}); err != nil {
			return err
		}
	}
	return nil
}

// closeAll closes all connections.
func (c *reportingClients) closeAll() {
	for _, one := range c.all {
		_ = one.connection.Close() // stops the reader
	}
	c.running.Wait()
	for _, pool := range c.pools {
		pool.close()
	}
	c.all, c.pools = nil, nil
}

// follow reads the stream until it fails. It reports after the first progress mark and on every confirmation request.
func (c *reportingClient) follow() error {
	frames, err := openFrames(c.connection)
	for caughtUp := false; err == nil; {
		var m hoistv1.FollowResponse
		if err = readFrame(frames, &m); err != nil {
			break
		}
		c.apply(&m)
		if first := !caughtUp && m.GetProgress() != nil; first {
			caughtUp, err = true, c.report(nil)
			c.signalReady(err)
		} else if m.GetConfirm() != nil {
			err = c.report(nil)
		}
	}
	return err
}

func readFrame(frames io.Reader, into *hoistv1.FollowResponse) error {
	var head [5]byte
	if _, err := io.ReadFull(frames, head[:]); err != nil {
		return err
	}
	if head[0]&lastEnvelope != 0 {
		return errors.New("the server ended the stream; its subscriber limit may have been reached")
	}
	body := make([]byte, binary.BigEndian.Uint32(head[1:]))
	if _, err := io.ReadFull(frames, body); err != nil {
		return err
	}
	return proto.Unmarshal(body, into)
}

// apply moves the client's position to the end of a frame.
func (c *reportingClient) apply(m *hoistv1.FollowResponse) {
	snapshot, difference := m.GetSnapshot(), m.GetDifference()
	if revision := cmp.Or(snapshot.GetRevision(), difference.GetTo()); revision > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.status.Epoch, c.status.Revision = cmp.Or(snapshot.GetEpoch(), difference.GetEpoch()), revision
		c.status.LastChange = &hoistv1.LastChange{Epoch: c.status.GetEpoch(), Revision: revision, ChangedAt: cmp.Or(snapshot.GetChangedAt(), difference.GetChangedAt())}
	}
}

// report sends the client's status, and usage if it is not nil.
func (c *reportingClient) report(usage *hoistv1.UsageBatch) error {
	if c.pool == nil {
		return nil
	}
	c.mu.Lock()
	c.status.Sequence++
	body, err := proto.Marshal(&hoistv1.ReportUseRequest{Status: c.status, Usage: usage})
	c.mu.Unlock()
	if err != nil {
		return err
	}
	connection := <-c.pool
	defer func() { c.pool <- connection }()
	return connection.post(rawPost(hoistv1connect.SyncServiceReportUseProcedure, "application/proto", body))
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
		if c.connection, err = net.Dial("tcp", c.address); err != nil {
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
