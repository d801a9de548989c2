package concordat

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const stopPollInterval = 50 * time.Millisecond

// Options configures [Participants]. Every field is optional.
type Options struct {
	// Coordinators has the base URLs of all nodes, separated by commas.
	Coordinators string
	// Groups lists all groups, in place of Coordinators, for a service that takes part in several.
	Groups []Group
	// URL is the base URL at which coordinators and other participants reach this service. If it is set, the service
	// registers its participants.
	URL string
	// SecretFile names a file with the output of `concordat participant secret NAME`, one secret a line. Without it,
	// any client that reaches the service can commit and abort.
	SecretFile string
	// Token authenticates the service at coordinators that have an access file.
	Token string
	// TLS configures connections to coordinators and participants with https:// URLs.
	TLS *tls.Config
	// MaxPrepares limits the functions that run at the same time. The default is 8. The limit is at most the size of
	// the pool less 2.
	MaxPrepares int
	// MaxQueued limits the calls that wait up to 500 ms for one of these places. The default is 64. With a negative
	// value no call waits.
	MaxQueued int
	// Batches lets coordinators send several calls in one request, which saves processor time under load. The context
	// of such a call has no values of the HTTP request.
	Batches bool
	// Grace is the time after which the service asks for the outcome of a prepared branch. The default is 5 s.
	Grace time.Duration
	// Log receives warnings and errors. The default is slog.Default().
	Log *slog.Logger
	// PoolTimeout limits the wait for a connection of the application's pool. The coordinator then repeats its call.
	// The default is 3 s.
	PoolTimeout time.Duration
	// StopTimeout limits the wait of Stop. The default is 10 s. With a negative value Stop does not wait.
	StopTimeout time.Duration
	// Propagator connects the service to the application's tracer. See [OpenTelemetry].
	Propagator Propagator
	// Name is the participant under which the service joins transactions. It matches [a-z0-9-]{1,63}.
	// [Participants.Join] and [Participants.Transaction] need it, and also Coordinators.
	Name string
	// NoPreparedTransactions is for a service with only sagas and reservations. It then needs neither PostgreSQL's
	// max_prepared_transactions nor MySQL's XA. Other prepares get a no, and the service cannot join transactions.
	NoPreparedTransactions bool
	// IgnoredTables lists the tables on MySQL that are not InnoDB and that no branch writes. Any other such table is a
	// problem for readiness.
	IgnoredTables []string
}

// prepares returns how many transactions the service may prepare at the same time.
func (o Options) prepares() int {
	if o.NoPreparedTransactions {
		return 0
	}
	return o.MaxPrepares
}

// allGroups returns Groups, or else Coordinators as a group without a name. Recovery reads only Coordinators, so with
// Groups it asks only the nodes that a branch names.
func (o Options) allGroups() groupList {
	if len(o.Groups) > 0 {
		return o.Groups
	}
	return groupList{{Coordinators: o.Coordinators}}
}

func (o Options) checkGroups() {
	if len(o.Groups) == 0 {
		return
	} else if len(urlsOf(o.Coordinators)) > 0 {
		panic("concordat: set either Coordinators or Groups, not both")
	} else if err := groupList(o.Groups).check(); err != nil {
		panic("concordat: " + err.Error())
	}
}

func (o Options) withDefaults(connections int) Options {
	o.MaxPrepares = cmp.Or(o.MaxPrepares, 8)
	if connections > 0 {
		o.MaxPrepares = max(1, min(o.MaxPrepares, connections-2))
	}
	o.MaxQueued = cmp.Or(o.MaxQueued, 64)
	o.Grace = cmp.Or(o.Grace, 5*time.Second)
	o.Log = cmp.Or(o.Log, slog.Default())
	o.PoolTimeout = cmp.Or(o.PoolTimeout, 3*time.Second)
	o.StopTimeout = cmp.Or(o.StopTimeout, 10*time.Second)
	return o
}

// Participants holds the participants of a service. It is the [net/http.Handler] for all paths below /v1/branches/.
// On and WithDecisionPool must be called before Start. Any goroutine may call the other methods.
type Participants[Tx any] struct {
	protocol       *protocol[Tx]
	options        Options
	groups         *Groups
	decisions      *decisionPool
	mysqlDecisions *mysqlDecisions // takes the place of decisions on MySQL, and is nil otherwise
	lender         *lender
	hasSecondPool  bool
	registrations  []*registration
	places         *places

	background     context.Context // ends with Stop
	stopBackground context.CancelFunc
	loops          sync.WaitGroup
	isStarted      atomic.Bool
	isStopping     atomic.Bool
	isStoreChecked atomic.Bool
	batched        atomic.Int32 // unfinished calls of batches
	cannotJoinOnce sync.Once
}

// New creates the participants of a service on a store. It does not use the database yet. It panics if coordinators
// on other machines cannot call Options.URL, or if Options.Name or Options.Groups is invalid.
func New[Tx any](store Store[Tx], options Options) *Participants[Tx] {
	if isUncallable(options) {
		panic("concordat: coordinators on other machines cannot call " + options.URL +
			": set URL to this service's host or load balancer")
	}
	checkName(options.Name)
	options.checkGroups()
	options = options.withDefaults(connectionsOf(store))
	p := &Participants[Tx]{options: options, places: newPlaces(options)}
	p.decisions = newDecisionPool(queryOf(store, nil))
	if builtin, isBuiltin := store.(*builtinStore[Tx]); isBuiltin {
		p.lender = builtin.lender
	}
	p.protocol = &protocol[Tx]{
		store:   store,
		pool:    withTimeout(queryOf(store, nil), options.PoolTimeout),
		decide:  p.decisions.query,
		options: options,
		funcs:   map[string]Func[Tx]{},
		tracker: &tracker{log: options.Log, prepared: map[branchKey]preparedBranch{}},
		metrics: newMetrics(),
	}
	if pool := mysqlPoolOf(store); pool != nil {
		p.mysqlDecisions = newMySQLDecisions(pool)
		p.protocol.db = &mysql{decisions: p.mysqlDecisions, options: options}
	} else {
		p.protocol.db = &postgres{decide: p.decisions.query, maxPrepares: options.prepares(), log: options.Log}
	}
	p.background, p.stopBackground = context.WithCancel(context.Background())
	p.groups = newGroups(options.allGroups(), ClientOptions{
		Token: options.Token, TLS: options.TLS, Propagator: options.Propagator, Name: options.Name,
	})
	if options.Name != "" {
		p.addRegistration(options.Name)
	}
	return p
}

func connectionsOf(store any) int {
	if sized, isSized := store.(Sized); isSized {
		return sized.Connections()
	}
	return 0
}

// On adds a participant with the result of [Work], [Step] or [Reserve]. It panics if the name is taken.
func (p *Participants[Tx]) On(name string, work Func[Tx]) *Participants[Tx] {
	if _, isTaken := p.protocol.funcs[name]; isTaken {
		panic("concordat: the participant " + name + " is added twice")
	}
	if name != p.options.Name {
		p.addRegistration(name)
	} else if work.reservation != nil {
		panic("concordat: the reservation " + name + " needs another name than Options.Name")
	}
	p.protocol.funcs[name] = work
	p.protocol.names = append(p.protocol.names, name)
	return p
}

func (p *Participants[Tx]) addRegistration(name string) {
	for _, group := range p.groups.list {
		if p.options.URL != "" && len(urlsOf(group.Coordinators)) > 0 {
			p.registrations = append(p.registrations, newRegistration(name, group, p.options))
		}
	}
}

// WithDecisionPool runs commits, aborts and recovery on a second store, whose pool the application does not use.
// It must have the same database and role. Without it, [SQL], [Pgx] and [GORM] take such connections from their pool.
//
// XA on MySQL needs the second store, unless GORM has opened the first from a DSN. There WithDecisionPool panics if
// both stores have the same pool.
func (p *Participants[Tx]) WithDecisionPool(store Store[Tx]) *Participants[Tx] {
	if p.mysqlDecisions != nil {
		p.mysqlDecisions.setPool(mysqlPoolOf(store))
	}
	p.decisions.fallback, p.lender, p.hasSecondPool = queryOf(store, nil), nil, true
	return p
}

// Start registers the participants and ends branches in doubt, both in the background. Call it before the
// application's migrations, because they may wait for a branch that an earlier process has prepared.
func (p *Participants[Tx]) Start() *Participants[Tx] {
	if p.isStarted.Swap(true) {
		return p
	}
	p.decisions.setLender(p.lender)
	p.mysqlDecisions.keepIdle(decisionConnections)
	p.logWarnings()
	branches, isFirst := newRecovery(p.protocol), true
	p.repeat(func(ctx context.Context) {
		if isFirst {
			isFirst = false
			if p.lender != nil {
				_ = ping(ctx, p.decisions.query) // database/sql is pinned from the second statement on
			}
			p.logProblem(ctx)
		}
		branches.register(ctx, p.registrations)
		branches.recoverPrepared(ctx)
	})
	if len(p.protocol.reservationNames()) > 0 { // these wait for the application's pool, so they have their own loop
		p.repeat(newRecovery(p.protocol).recoverReservations)
	}
	return p
}

// repeat calls the function at once, and then at each recoveryInterval until Stop.
func (p *Participants[Tx]) repeat(round func(context.Context)) {
	p.loops.Add(1)
	go func() {
		defer p.loops.Done()
		ticker := time.NewTicker(recoveryInterval)
		defer ticker.Stop()
		for p.background.Err() == nil {
			round(p.background)
			select {
			case <-ticker.C:
			case <-p.background.Done():
			}
		}
	}()
}

// Stop puts new work off. It waits up to Options.StopTimeout for the branches that this process has prepared, and for
// their hooks. Then it ends recovery and releases its connections. Call it before the HTTP server shuts down, so that
// the decisions can still arrive.
func (p *Participants[Tx]) Stop() {
	if !p.isStopping.Swap(true) {
		p.drain()
		p.stopBackground()
	}
	<-p.background.Done()
	p.loops.Wait()
	p.decisions.close()
	p.mysqlDecisions.keepIdle(0)
}

func (p *Participants[Tx]) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), p.options.StopTimeout)
	defer cancel()
	ticker := time.NewTicker(stopPollInterval)
	defer ticker.Stop()
	for p.places.inUse() > 0 || p.protocol.tracker.size() > 0 {
		select {
		case <-ticker.C:
			_ = p.protocol.settleEnded(ctx, 0) // recovery logs the errors of the database
		case <-ctx.Done():
			p.options.Log.Warn("concordat: the service stops with open branches, which recovery will end",
				"branches", p.places.inUse()+p.protocol.tracker.size())
			return
		}
	}
}
