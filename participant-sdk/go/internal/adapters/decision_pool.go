package adapters

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	DecisionConnections = 8
	usualConnections    = 4                // further ones stay open only while they are needed
	SpareTime           = 5 * time.Second  // for which they then still stay open
	DecisionTimeout     = 30 * time.Second // includes the wait for a connection, and repetitions
	SilenceLimit        = 10 * time.Second // for one statement of the library, whose server may have vanished
	cancelDelay         = time.Second      // a cancelled statement costs its connection
	ConnectionLifetime  = 5 * time.Minute  // newer connections have changed credentials and settings of the role
	RefusalPause        = 5 * time.Second  // after the server has refused a further connection
	renewalTimeout      = 250 * time.Millisecond
)

// DecisionPool runs commits, aborts, ballots and recovery on connections that the application cannot take.
// It borrows them on demand, and keeps them only between Start and Stop. All its statements are safe to repeat.
type DecisionPool struct {
	Fallback QueryFunc     // the application's pool, or the pool of WithDecisionPool
	slots    chan struct{} // one for each connection that is borrowed or being waited for
	idle     chan *connection
	open     atomic.Int32

	mutex    sync.Mutex
	lender   *Lender   // nil while the pool is closed
	lastPeak time.Time // when more than the usual connections were in use
}

func NewDecisionPool(fallback QueryFunc) *DecisionPool {
	return &DecisionPool{
		Fallback: fallback,
		slots:    make(chan struct{}, DecisionConnections),
		idle:     make(chan *connection, DecisionConnections),
	}
}

func (p *DecisionPool) SetLender(lender *Lender) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.lender = lender
}

// Close releases the idle connections. The others are released when their statements end.
func (p *DecisionPool) Close() {
	p.SetLender(nil)
	p.releaseIdle(false)
}

func (p *DecisionPool) releaseIdle(areLost bool) {
	for {
		select {
		case conn := <-p.idle:
			p.release(conn, areLost)
		default:
			return
		}
	}
}

// Query repeats the statement if its connection is lost.
func (p *DecisionPool) Query(ctx context.Context, to any, statement string, values ...any) error {
	ctx, cancel := context.WithTimeout(Unguarded(ctx), DecisionTimeout)
	defer cancel()
	p.mutex.Lock()
	lender := p.lender
	p.mutex.Unlock()
	if lender == nil {
		return Limited(p.Fallback)(ctx, to, statement, values...)
	}
	patient, stop := WithCancelDelay(ctx)
	defer stop()
	for attempt := 0; ; attempt++ {
		conn, err := p.take(ctx, lender)
		if err != nil {
			return err
		}
		began := time.Now()
		if err = Limited(conn.query)(patient, to, statement, values...); !shared.IsConnectionLost(err) {
			p.putBack(conn)
			return err
		}
		p.release(conn, true)
		if time.Since(began) >= SilenceLimit { // each of the others would wait as long
			p.releaseIdle(true)
		}
		if attempt == DecisionConnections || ctx.Err() != nil { // the server may have closed all idle connections
			return err
		}
	}
}

// WithSilenceLimit returns the context for one statement of the library.
func WithSilenceLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, SilenceLimit)
}

// Limited gives each statement a context from WithSilenceLimit.
func Limited(query QueryFunc) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		ctx, cancel := WithSilenceLimit(ctx)
		defer cancel()
		return query(ctx, to, statement, values...)
	}
}

// WithCancelDelay returns a context that ends cancelDelay after its parent.
func WithCancelDelay(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() { time.AfterFunc(cancelDelay, cancel) })
	return ctx, func() { stop(); cancel() }
}

// loan is the result of lender.borrow.
type loan struct {
	conn    *connection
	err     error
	mayWait bool // the server has refused this connection, but others are open
}

// take returns the first connection that is free, be it a kept one or one of the application's pool.
func (p *DecisionPool) take(ctx context.Context, lender *Lender) (*connection, error) {
	select {
	case conn := <-p.idle:
		return renewed(ctx, lender, conn), nil
	default:
	}
	slots, loans, served := p.slots, make(chan loan), make(chan struct{})
	defer close(served)
	began := time.Now()
	for {
		select {
		case conn := <-p.idle:
			return conn, nil
		case slots <- struct{}{}:
			slots = nil
			go p.borrow(lender, loans, served)
		case loan := <-loans:
			if !loan.mayWait || time.Since(began) >= RefusalPause {
				return loan.conn, loan.err
			}
			slots = p.slots
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// borrow goes on after the caller is served, because a cancelled wait can cost the application's pool a connection.
func (p *DecisionPool) borrow(lender *Lender, loans chan<- loan, served <-chan struct{}) {
	ctx, cancel := context.WithTimeout(context.Background(), DecisionTimeout)
	defer cancel()
	conn, err := lender.borrow(ctx)
	mayWait := err != nil && p.open.Load() > 0
	switch {
	case err == nil:
		p.open.Add(1)
	case mayWait:
		time.AfterFunc(RefusalPause, func() { <-p.slots })
	default:
		<-p.slots
	}
	select {
	case loans <- loan{conn, err, mayWait}:
	case <-served:
		if err == nil {
			p.putBack(conn)
		}
	}
}

// renewed exchanges an old connection, but only if the application's pool has another one.
func renewed(ctx context.Context, lender *Lender, old *connection) *connection {
	if time.Since(old.takenAt) < ConnectionLifetime {
		return old
	}
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	conn, err := lender.borrow(ctx)
	if err != nil {
		old.takenAt = time.Now()
		return old
	}
	old.release(false)
	return conn
}

func (p *DecisionPool) putBack(conn *connection) {
	p.mutex.Lock()
	if int(p.open.Load())-len(p.idle) > usualConnections {
		p.lastPeak = time.Now()
	}
	isNeeded := len(p.idle) < usualConnections || time.Since(p.lastPeak) < SpareTime
	isKept := isNeeded && p.lender != nil && len(p.idle) < p.lender.Spare()
	if isKept {
		p.idle <- conn
	}
	p.mutex.Unlock()
	if !isKept {
		p.release(conn, false)
	}
}

func (p *DecisionPool) release(conn *connection, isLost bool) {
	conn.release(isLost)
	p.open.Add(-1)
	<-p.slots
}
