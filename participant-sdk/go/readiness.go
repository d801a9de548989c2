package concordat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
)

const smallestUsefulPool = 4 // for two functions at a time

// Ready is a handler for readiness probes. It answers 200, or 503 with the error of [Participants.Problem].
func (p *Participants[Tx]) Ready(response http.ResponseWriter, request *http.Request) {
	if problem := p.Problem(request.Context()); problem != nil {
		http.Error(response, problem.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(response, "ready\n")
}

// Problem returns nil if the service can take part in transactions. Otherwise the error says what is wrong with the
// database, the store, the secret or the registration, and how to correct it.
func (p *Participants[Tx]) Problem(ctx context.Context) error {
	if err := p.problemOfInstallation(ctx); err != nil || !p.isStarted.Load() {
		return err
	}
	if p.lacksSecretFile() {
		return participant.ErrNeedsSecretFile
	}
	if p.protocol.metrics.HasBranchesInDoubt() { // their outcomes must reach the service
		return nil
	}
	for _, one := range p.registrations {
		if problem, _ := one.Problem.Load().(string); problem != "" {
			return errors.New(problem)
		}
	}
	return nil
}

// lacksSecretFile is true if the service has participants, and no way to authenticate their coordinators.
func (p *Participants[Tx]) lacksSecretFile() bool {
	hasParticipants := len(p.protocol.names) > 0 || p.options.Name != ""
	return hasParticipants && p.options.SecretFile == "" && len(p.registrations) == 0
}

func (p *Participants[Tx]) problemOfInstallation(ctx context.Context) error {
	if secrets, err := p.secrets(); err != nil {
		return fmt.Errorf("the secret file cannot be read: %w", err)
	} else if p.options.SecretFile != "" && len(secrets) == 0 {
		return fmt.Errorf("the secret file is empty: concordat participant secret NAME --group-secret-file FILE > %s",
			p.options.SecretFile)
	}
	store, isBuiltin := p.protocol.store.(*adapters.Store[Tx])
	if isBuiltin && store.IsClosed != nil && store.IsClosed() {
		return errors.New("the application's pool is closed: give the migration tool a pool of its own")
	}
	if err := p.protocol.db.CheckDatabase(ctx); err != nil {
		return err
	}
	if len(p.options.Metadata) > 0 && !p.protocol.db.Known().KeepsResults {
		return errors.New(participant.TooOldFor("Metadata and Settings"))
	}
	return p.problemOfStore(ctx)
}

// problemOfStore checks the hooks of the package's own stores. With any other store it tries a transaction, until one
// has worked. A pool that is busy is no problem.
func (p *Participants[Tx]) problemOfStore(ctx context.Context) error {
	if store, isBuiltin := p.protocol.store.(*adapters.Store[Tx]); isBuiltin {
		return store.CheckHooks(ctx, p.options.PoolTimeout)
	}
	if p.isStoreChecked.Load() {
		return nil
	}
	var problem string
	err := transact(ctx, p.protocol.store, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) (err error) {
		problem, err = postgres.ProbeTransaction(ctx, tx.Query)
		return err
	})
	if problem != "" {
		return errors.New(problem)
	}
	if errors.As(err, new(adapters.MissingHook)) { // of a wrapped store
		return err
	}
	p.isStoreChecked.Store(err == nil)
	return nil
}

func (p *Participants[Tx]) logProblem(ctx context.Context) {
	if problem := p.problemOfInstallation(ctx); problem != nil && ctx.Err() == nil {
		p.options.Log.Error("concordat: " + problem.Error())
	}
	if p.lacksSecretFile() {
		p.options.Log.Error("concordat: " + participant.ErrNeedsSecretFile.Error())
	}
}

// logWarnings names settings with which the service works, but not well.
func (p *Participants[Tx]) logWarnings() {
	log := p.options.Log
	connections := connectionsOf(p.protocol.store)
	cannotPin := p.lender == nil || p.lender.Spare() == 0 && adapters.IsTooSmallToPin(connections)
	if cannotPin && !p.hasSecondPool && p.mysqlDecisions == nil {
		log.Warn("concordat: commits share the application's pool, and wait while it is full: call WithDecisionPool")
	}
	if connections > 0 && connections < smallestUsefulPool {
		log.Warn("concordat: the pool is so small that one function runs at a time: allow at least 10 connections",
			"connections", connections)
	}
}

// decidesApart is false if decisions on PostgreSQL wait for the application's pool.
func (p *Participants[Tx]) decidesApart(ctx context.Context) bool {
	if p.lender != nil && p.lender.Spare() == 0 {
		_ = adapters.Ping(ctx, p.decisions.Query) // shows whether database/sql keeps idle connections
	}
	return p.mysqlDecisions != nil || p.hasSecondPool || p.lender != nil && p.lender.Spare() > 0
}

func (p *Participants[Tx]) warnOfPooler(ctx context.Context) {
	ctx, cancel := adapters.WithCancelDelay(ctx)
	defer cancel()
	if p.mysqlDecisions == nil && p.decidesApart(ctx) &&
		adapters.SharesPooler(ctx, p.decisions.Query, p.protocol.pool, p.lender) {
		p.facts.SharesPooler.Store(true)
		p.options.Log.Warn("concordat: decisions share the sessions of a pooler with requests, " +
			"so requests that wait for a prepared row can block its commit: give WithDecisionPool a direct connection")
	}
}

func (p *Participants[Tx]) warnOfLevel(ctx context.Context) {
	var isAbove bool
	const query = "SELECT @@transaction_isolation IN ('REPEATABLE-READ', 'SERIALIZABLE')"
	if p.mysqlDecisions != nil && p.options.Name != "" && p.protocol.pool(ctx, &isAbove, query) == nil && isAbove {
		p.options.Log.Warn("concordat: above READ COMMITTED, a joined request cannot read in a second transaction: " +
			"add transaction_isolation=%27READ-COMMITTED%27 to the DSN, or declare the endpoint's Isolation")
	}
}
