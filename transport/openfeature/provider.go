package openfeature

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/open-feature/go-sdk/openfeature"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// startWait limits initialization if its context has no deadline, which is the OpenFeature SDK's default.
const startWait = 10 * time.Second

// flushWait limits the shutdown of a provider that does not own its client.
const flushWait = 2 * time.Second

// Provider evaluates flags of one environment. The SDK starts and stops it; it may be started again afterwards.
type Provider struct {
	cfg    client.Config
	shared *client.Client // from NewProviderWithClient; nil if the provider opens its own
	wait   time.Duration  // startWait; shorter in tests
	events chan openfeature.Event
	client atomic.Pointer[client.Client] // nil before the start and after the stop

	mu            sync.Mutex  // guards the fields below, and serializes start and shutdown
	started       chan<- bool // receives the outcome of the last start
	stop          func()      // stops the event goroutine of the last start
	hasMiddleware bool
}

var (
	_ openfeature.FeatureProvider          = (*Provider)(nil)
	_ openfeature.ContextAwareStateHandler = (*Provider)(nil)
	_ openfeature.EventHandler             = (*Provider)(nil)
	_ openfeature.Tracker                  = (*Provider)(nil)
)

// NewProvider returns a provider that has not started.
func NewProvider(cfg client.Config) *Provider {
	return &Provider{cfg: cfg, wait: startWait, events: make(chan openfeature.Event, 16)}
}

// NewProviderWithClient returns a provider for an existing client, such as that of hoisttest. Its shutdown flushes the client and leaves
// it running; the caller closes it.
func NewProviderWithClient(c *client.Client) *Provider {
	p := NewProvider(client.Config{})
	p.shared = c
	return p
}

// Middleware is client.Client.Middleware for the provider's client. Evaluations belong to the request whose context they get. It may be
// called before the provider has started.
func (p *Provider) Middleware(next http.Handler) http.Handler {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasMiddleware = true
	p.announceMiddleware()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := p.client.Load(); c != nil {
			c.Middleware(next).ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

// announceMiddleware makes the client report that it counts requests, before the first request arrives. The caller holds p.mu.
func (p *Provider) announceMiddleware() {
	if c := p.client.Load(); c != nil && p.hasMiddleware {
		c.Middleware(http.NotFoundHandler())
	}
}

// Metadata names the provider.
func (p *Provider) Metadata() openfeature.Metadata { return openfeature.Metadata{Name: "hoist"} }

// Hooks returns nil. Use client.Config.Hooks to observe evaluations.
func (p *Provider) Hooks() []openfeature.Hook { return nil }

// EventChannel returns the channel for READY, STALE, ERROR and CONFIGURATION_CHANGED events. The last lists the changed flags.
func (p *Provider) EventChannel() <-chan openfeature.Event { return p.events }

// Init is InitWithContext without a context.
func (p *Provider) Init(about openfeature.EvaluationContext) error {
	return p.InitWithContext(context.Background(), about)
}

// InitWithContext subscribes to the environment and waits as client.Client.Ready does, for at most 10 s if ctx has no deadline. After a
// timeout the provider keeps retrying, and emits READY once flags arrive.
func (p *Provider) InitWithContext(ctx context.Context, _ openfeature.EvaluationContext) error {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.wait)
		defer cancel()
	}
	c, started, err := p.start()
	if err != nil {
		return err
	}
	if !p.cfg.StartEmpty {
		err = c.Ready(ctx)
	}
	select {
	// After a successful start the SDK emits READY; otherwise forwardEvents does.
	case started <- err == nil && !p.cfg.StartEmpty:
	default: // the provider is registered under more than one name
	}
	return err
}

// start opens the client unless it is already open. Events are held back until started receives whether initialization succeeded.
func (p *Provider) start() (c *client.Client, started chan<- bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.client.Load(); c != nil {
		return c, p.started, nil
	}
	if c = p.shared; c == nil {
		cfg := p.cfg
		cfg.StartEmpty = true // InitWithContext waits
		if c, err = client.Open(context.Background(), cfg); err != nil {
			return nil, nil, err
		}
	}
	lifetime, cancel := context.WithCancel(context.Background())
	ready := make(chan bool, 1)
	var running sync.WaitGroup
	running.Go(func() {
		select {
		case first := <-ready:
			p.forwardEvents(lifetime, c, first)
		case <-lifetime.Done():
		}
	})
	p.client.Store(c)
	p.announceMiddleware()
	p.started, p.stop = ready, func() { cancel(); running.Wait() }
	return c, ready, nil
}

// Shutdown is ShutdownWithContext without a context.
func (p *Provider) Shutdown() {
	_ = p.ShutdownWithContext(context.Background()) // the interface cannot return the error
}

// WaitCurrent is client.Client.WaitCurrent, for a process that may have been frozen.
func (p *Provider) WaitCurrent(ctx context.Context) error {
	c := p.client.Load()
	if c == nil {
		return errors.New("flags are not current: the provider has not started")
	}
	return c.WaitCurrent(ctx)
}

// ShutdownWithContext ends the subscription and saves the cache file, or only flushes the client of NewProviderWithClient. It takes at
// most 5 s.
func (p *Provider) ShutdownWithContext(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.client.Swap(nil)
	if c == nil {
		return nil
	}
	p.stop()
	if p.shared == nil {
		return c.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	return c.Flush(ctx)
}

// forwardEvents forwards client events to the SDK until ctx ends. If first is true, it skips an initial READY, which the SDK emits itself.
func (p *Provider) forwardEvents(ctx context.Context, c *client.Client, first bool) {
	for e := range c.Events(ctx) {
		out := openfeature.Event{ProviderName: p.Metadata().Name, EventType: eventType(e.Kind)}
		left := first && e.Kind == client.EventReady
		if first = false; left {
			continue
		}
		out.FlagChanges = e.Flags
		if e.Err != nil {
			out.Message, out.ErrorCode = e.Err.Error(), openfeature.GeneralCode
		}
		out.EventMetadata = map[string]any{"hoist.revision": e.Revision}
		select {
		case p.events <- out:
		case <-ctx.Done():
			return
		}
	}
}

func eventType(kind client.EventKind) openfeature.EventType {
	switch kind {
	case client.EventReady:
		return openfeature.ProviderReady
	case client.EventStale:
		return openfeature.ProviderStale
	case client.EventChanged:
		return openfeature.ProviderConfigChange
	default:
		return openfeature.ProviderError
	}
}

// BooleanEvaluation implements openfeature.FeatureProvider.
func (p *Provider) BooleanEvaluation(
	ctx context.Context, flag string, otherwise bool, about openfeature.FlattenedContext,
) openfeature.BoolResolutionDetail {
	return resolve(ctx, p, flag, otherwise, about, (*client.Client).BoolDetails)
}

// StringEvaluation implements openfeature.FeatureProvider.
func (p *Provider) StringEvaluation(
	ctx context.Context, flag, otherwise string, about openfeature.FlattenedContext,
) openfeature.StringResolutionDetail {
	return resolve(ctx, p, flag, otherwise, about, (*client.Client).StringDetails)
}

// FloatEvaluation implements openfeature.FeatureProvider.
func (p *Provider) FloatEvaluation(
	ctx context.Context, flag string, otherwise float64, about openfeature.FlattenedContext,
) openfeature.FloatResolutionDetail {
	return resolve(ctx, p, flag, otherwise, about, (*client.Client).FloatDetails)
}

// IntEvaluation implements openfeature.FeatureProvider.
func (p *Provider) IntEvaluation(
	ctx context.Context, flag string, otherwise int64, about openfeature.FlattenedContext,
) openfeature.IntResolutionDetail {
	return resolve(ctx, p, flag, otherwise, about, (*client.Client).IntDetails)
}

// ObjectEvaluation implements openfeature.FeatureProvider. Objects are map[string]any.
func (p *Provider) ObjectEvaluation(
	ctx context.Context, flag string, otherwise any, about openfeature.FlattenedContext,
) openfeature.InterfaceResolutionDetail {
	d := resolve(ctx, p, flag, evaluator.Value{}, about, (*client.Client).ObjectDetails)
	out := openfeature.InterfaceResolutionDetail{Value: otherwise, ProviderResolutionDetail: d.ProviderResolutionDetail}
	if d.Value.Kind() == evaluator.KindObject {
		out.Value = toNative(d.Value)
	}
	return out
}

// Track implements openfeature.Tracker: it reports an outcome for experiments, and returns at once. Only the value of the details is sent.
func (p *Provider) Track(_ context.Context, event string, about openfeature.EvaluationContext, details openfeature.TrackingEventDetails) {
	c := p.client.Load()
	if c == nil {
		return
	}
	evalContext := about.Attributes()
	if key := about.TargetingKey(); key != "" {
		evalContext[openfeature.TargetingKey] = key
	}
	if known, err := client.ContextFrom(evalContext); err == nil { // the interface cannot return the error
		c.Track(event, known, details.Value())
	}
}

// resolve evaluates a flag with the client and converts the result for OpenFeature. It implements all typed evaluation methods.
func resolve[T any](ctx context.Context, p *Provider, flag string, otherwise T, about openfeature.FlattenedContext,
	evaluate func(*client.Client, string, T, *evaluator.Context) client.Details[T]) openfeature.GenericResolutionDetail[T] {
	out := openfeature.GenericResolutionDetail[T]{Value: otherwise}
	c := p.client.Load()
	if c == nil {
		out.Reason = openfeature.ErrorReason
		out.ResolutionError = openfeature.NewProviderNotReadyResolutionError("the provider has not started")
		return out
	}
	evalContext, err := client.ContextFrom(about)
	if err != nil {
		out.Reason, out.ResolutionError = openfeature.ErrorReason, openfeature.NewInvalidContextResolutionError(err.Error())
		return out
	}
	d := evaluate(c.WithContext(ctx), flag, otherwise, evalContext)
	out.Value, out.Variant, out.Reason = d.Value, d.Variant, openfeature.Reason(d.Reason)
	if d.ErrorCode != "" {
		out.ResolutionError = resolutionError(d.ErrorCode, d.Detail)
		return out
	}
	out.FlagMetadata = metadata(d.Metadata, d.RuleID, d.Label, d.Revision)
	return out
}

func resolutionError(code evaluator.ErrorCode, detail string) openfeature.ResolutionError {
	switch code {
	case evaluator.ErrorFlagNotFound:
		return openfeature.NewFlagNotFoundResolutionError(detail)
	case evaluator.ErrorTypeMismatch:
		return openfeature.NewTypeMismatchResolutionError(detail)
	case evaluator.ErrorTargetingKeyMissing:
		return openfeature.NewTargetingKeyMissingResolutionError(detail)
	case evaluator.ErrorInvalidContext:
		return openfeature.NewInvalidContextResolutionError(detail)
	case evaluator.ErrorProviderNotReady:
		return openfeature.NewProviderNotReadyResolutionError(detail)
	default:
		return openfeature.NewGeneralResolutionError(detail)
	}
}
