package concordat

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/mysql"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
	"example.org/concordat.git/participant-sdk/go/internal/recovery"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const stopPollInterval = 50 * time.Millisecond

// Participants holds the participants of a service. It is the [net/http.Handler] for all paths below /v1/branches/.
// On and WithDecisionPool must be called before Start. Any goroutine may call the other methods.
type Participants[Tx any] struct {
	protocol       *protocol[Tx]
	options        Options
	groups         *Groups
	decisions      *adapters.DecisionPool
	mysqlDecisions *mysql.Decisions // takes the place of decisions on MySQL, and is nil otherwise
	lender         *adapters.Lender
	hasSecondPool  bool
	registrations  []*participant.Registration
	identity       *participant.Identity
	facts          *participant.Facts
	cleanUp        *participant.CleanUp
	token          *shared.Token
	places         *participant.Places
	questions      participant.Questions
	repetitions    participant.Repetitions
	replica        *joining.Replica
	openParts      sync.Map // of *openPart[Tx], by the name of the step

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
// on other machines cannot call Options.URL, or if Options.Name, Groups, InstanceURL or Settings is invalid. It also
// panics if the pool lacks [Driver], [WatchPgx] or [WatchGORM], unless it is on PostgreSQL and has no participants.
func New[Tx any](store Store[Tx], options Options) *Participants[Tx] {
	if isUncallable(options) {
		panic("concordat: coordinators on other machines cannot call " + options.URL +
			": set URL to this service's host or load balancer")
	}
	joining.CheckName(options.Name)
	options.checkGroups()
	checkPool(store, options.Name != "" || options.URL != "" || options.SecretFile != "")
	options = options.withDefaults(connectionsOf(store))
	options.checkInstanceURL()
	p := &Participants[Tx]{options: options, token: shared.NewToken(options.Token, options.TokenFile, options.Log)}
	p.decisions = adapters.NewDecisionPool(queryOf(store, nil))
	if builtin, isBuiltin := store.(*adapters.Store[Tx]); isBuiltin {
		p.lender = builtin.Lender
	}
	p.cleanUp = &participant.CleanUp{Log: options.Log}
	p.protocol = &protocol[Tx]{
		store:   store,
		pool:    adapters.WithTimeout(queryOf(store, nil), options.PoolTimeout),
		decide:  p.decisions.Query,
		options: options,
		funcs:   map[string]Func[Tx]{},
		tracker: participant.NewTracker(options.Log),
		metrics: participant.NewMetrics(p.cleanUp),
	}
	p.protocol.doubts = &shared.Doubts{Log: options.Log, Count: func(kind string) {
		p.protocol.metrics.Count(participant.DoubtsMetric, kind)
	}}
	p.protocol.decidesApart = p.decidesApart
	if pool := mysqlPoolOf(store); pool != nil {
		if len(options.Settings) > 0 {
			panic("concordat: Settings needs PostgreSQL: on MySQL use Metadata")
		}
		p.mysqlDecisions = mysql.NewDecisions(pool)
		p.protocol.db = &mysql.Database{
			Decisions: p.mysqlDecisions, Statements: MySQLSchemaStatements,
			MaxPrepares: options.prepares(), IgnoredTables: options.IgnoredTables, Log: options.Log,
		}
	} else {
		p.protocol.db = &postgres.Database{
			Decide: p.decisions.Query, Application: queryOf(store, nil),
			Schema: schema, MaxPrepares: options.prepares(),
		}
	}
	p.questions.DB, p.cleanUp.DB = p.protocol.db, p.protocol.db
	p.places = &participant.Places{
		Count: options.MaxPrepares, MaxQueued: options.MaxQueued, Room: p.roomOfPool(),
		IsHolder: p.protocol.tracker.HasXID, Ask: p.questions.Ask,
	}
	p.identity = &participant.Identity{DB: p.protocol.db}
	p.facts = &participant.Facts{
		DB: p.protocol.db, Service: options.facts(), CleanUp: p.cleanUp, Client: shared.NewHTTPClient(options.TLS),
	}
	p.background, p.stopBackground = context.WithCancel(context.Background())
	p.groups = newGroups(options.allGroups(), ClientOptions{
		Token: options.Token, TokenFile: options.TokenFile, TLS: options.TLS, Propagator: options.Propagator,
		Name: options.Name,
	})
	p.replica = joining.NewReplica(options.Name, options.InstanceURL, options.URL, options.TLS, p.secrets, options.Log)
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

// On adds a participant with the result of [Work], [Step] or [Reserve]. It panics if the name is taken, or if the
// pool is not watched.
func (p *Participants[Tx]) On(name string, work Func[Tx]) *Participants[Tx] {
	if _, isTaken := p.protocol.funcs[name]; isTaken {
		panic("concordat: the participant " + name + " is added twice")
	}
	if checkPool(p.protocol.store, true); name != p.options.Name {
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
		if p.options.URL != "" && len(shared.URLsOf(group.Coordinators)) > 0 {
			wantsSecret := p.options.SecretFile == ""
			one := participant.NewRegistration(name, group.Name, group.Coordinators, p.options.URL, p.token, wantsSecret)
			one.MetadataKeys = p.options.Metadata
			p.registrations = append(p.registrations, one)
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
		p.mysqlDecisions.SetPool(mysqlPoolOf(store))
	}
	p.decisions.Fallback, p.lender, p.hasSecondPool = queryOf(store, nil), nil, true
	p.places.Room = p.roomOfPool()
	return p
}

// Start registers the participants and ends branches in doubt, both in the background. Call it before the
// application's migrations, because they may wait for a branch that an earlier process has prepared.
func (p *Participants[Tx]) Start() *Participants[Tx] {
	if p.isStarted.Swap(true) {
		return p
	}
	p.decisions.SetLender(p.lender)
	p.mysqlDecisions.KeepIdle(adapters.DecisionConnections)
	p.logWarnings()
	branches, isFirst := p.newRecovery(), true
	p.repeat(recovery.Interval, func(ctx context.Context) {
		if isFirst {
			isFirst = false
			if p.lender != nil {
				_ = adapters.Ping(ctx, p.decisions.Query) // database/sql is pinned from the second statement on
			}
			p.logProblem(ctx)
			p.repeat(recovery.Interval, p.cleanUp.RunIfDue)
			p.loops.Go(func() { // it may wait for the application's pool
				p.warnOfPooler(ctx)
				p.warnOfLevel(ctx)
			})
		}
		branches.Register(ctx, p.identity, p.registrations)
		branches.RecoverPrepared(ctx)
	})
	if len(p.protocol.ReservationNames()) > 0 { // these wait for the application's pool, so they have their own loop
		p.repeat(recovery.Interval, p.newRecovery().RecoverReservations)
	}
	if p.options.Name != "" {
		p.repeat(recovery.PartInterval, p.newRecovery().FetchDecisions)
	}
	return p
}

func (p *Participants[Tx]) newRecovery() *recovery.Recovery {
	o := p.options
	return recovery.New(p.protocol, p.protocol.db, p.protocol.metrics, recovery.Options{
		Name: o.Name, Coordinators: o.Coordinators, Token: p.token, TLS: o.TLS, Grace: o.Grace, Log: o.Log,
	})
}

// repeat calls the function at once, and then at each interval until Stop.
func (p *Participants[Tx]) repeat(interval time.Duration, round func(context.Context)) {
	p.loops.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for p.background.Err() == nil {
			round(p.background)
			select {
			case <-ticker.C:
			case <-p.background.Done():
			}
		}
	})
}

// Stop puts new work off. It waits up to Options.StopTimeout for the branches that this process has prepared or keeps
// open, and for their hooks. Then it rolls back what is still open, ends recovery and releases its connections. Call it
// before the HTTP server shuts down, so that further requests and the decisions can still arrive.
//
// [Participants.Transaction] works during and after Stop, for the requests that the server is still draining.
func (p *Participants[Tx]) Stop() {
	if !p.isStopping.Swap(true) {
		p.drain()
		p.stopBackground()
	}
	<-p.background.Done()
	p.awaitOpenParts()
	p.replica.Close()
	p.loops.Wait()
	p.decisions.Close()
	p.mysqlDecisions.KeepIdle(0)
}

func (p *Participants[Tx]) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), p.options.StopTimeout)
	defer cancel()
	ticker := time.NewTicker(stopPollInterval)
	defer ticker.Stop()
	for p.places.InUse() > 0 || p.protocol.tracker.Size() > 0 {
		select {
		case <-ticker.C:
			_ = p.protocol.SettleEnded(ctx, 0) // recovery logs the errors of the database
		case <-ctx.Done():
			p.options.Log.Warn("concordat: the service stops with open branches, which recovery will end",
				"branches", p.places.InUse()+p.protocol.tracker.Size())
			return
		}
	}
}

// InDoubt lists the prepared branches of the database that are at least as old as minAge. It returns the numbers of
// the branches by xid, for the oldest 100 branches. The error is that of the database.
func (p *Participants[Tx]) InDoubt(ctx context.Context, minAge time.Duration) (map[string][]int, error) {
	branches, err := p.protocol.db.InDoubt(ctx, minAge, recovery.DoubtsPerRound)
	numbers := map[string][]int{}
	for _, branch := range branches {
		numbers[branch.XID] = append(numbers[branch.XID], branch.Branch)
	}
	return numbers, err
}
