package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	catalogLifetime = 10 * time.Second

	runDeferred = "SET CONSTRAINTS ALL IMMEDIATE"
	changed     = " FROM json_array_elements($1::text::json) AS pair" +
		" WHERE coalesce(current_setting(pair ->> 0, true), '') <> pair ->> 1"
	restoreSettings = "SELECT count(set_config(pair ->> 0, pair ->> 1, true))" + changed
	restoreSession  = "SELECT count(set_config(pair ->> 0, pair ->> 1, false))" + changed
	compareSettings = "SELECT count(*)" + changed
)

// catalog is the result of concordat_catalog().
type catalog struct {
	Settings, Unclear []string
	Defer             string
}

type keptCatalog struct {
	mutex  sync.Mutex
	last   catalog
	readAt time.Time
}

func (db *Database) readCatalog(ctx context.Context) (catalog, error) {
	kept := &db.catalog
	kept.mutex.Lock()
	defer kept.mutex.Unlock()
	if time.Since(kept.readAt) >= catalogLifetime {
		var read catalog
		if err := db.decode(ctx, db.Decide, &read, "catalog"); err != nil {
			return read, err
		}
		kept.last, kept.readAt = read, time.Now()
	}
	return kept.last, nil
}

func (db *Database) dropCatalog() {
	db.catalog.mutex.Lock()
	defer db.catalog.mutex.Unlock()
	db.catalog.readAt = time.Time{}
}

// session is the real transaction of a joined part.
type session struct {
	opened struct {
		inner.Opening
		Closing, Commit, Rejoin string
		RejoinUnlocked          string `json:"rejoin_unlocked"`
	}
	db       *Database
	tx       adapters.TxAccess
	xid      string
	isReader bool

	catalog  catalog
	scope                      // of the latest inner transaction
	request  scope             // of those before it in this request, and of the statements between them
	original map[string]string // of the settings that the work has set for the session
	hasKept  bool              // a restart has committed some of those
}

// scope has the settings as they were at some earlier time.
type scope struct {
	before    map[string]string // the values that a commit restores
	unclear   map[string]string // the values that it only compares
	hasHidden bool              // a statement may have changed a setting that is in neither map
}

func newScope() scope { return scope{before: map[string]string{}, unclear: map[string]string{}} }

// since returns the scope from the beginning of the earlier one to the end of s, whose maps it takes.
func (s scope) since(earlier scope) scope {
	maps.Copy(s.before, earlier.before)
	maps.Copy(s.unclear, earlier.unclear)
	s.hasHidden = s.hasHidden || earlier.hasHidden
	return s
}

func (db *Database) Join(ctx context.Context, tx adapters.TxAccess, xid, name, access string) (inner.Session, error) {
	s := &session{db: db, tx: tx, xid: xid, isReader: access == "read", original: map[string]string{}}
	s.scope = newScope()
	err := db.decode(ctx, tx.Query, &s.opened, "open_part", xid, name, access)
	if err != nil || s.opened.Closing == "" {
		return nil, err
	}
	return s, nil
}

func (s *session) Opening() inner.Opening { return s.opened.Opening }

func (s *session) Restart(ctx context.Context, level sql.IsolationLevel) error {
	s.hasKept, s.scope, s.request = len(s.original) > 0, newScope(), scope{}
	return s.tx.Between(ctx, nil, s.opened.Commit+"; BEGIN ISOLATION LEVEL "+level.String()+"; "+s.opened.Rejoin)
}

func (s *session) Begin(ctx context.Context) (err error) {
	s.request, s.scope = s.since(s.request), newScope()
	if s.catalog, err = s.db.readCatalog(ctx); err != nil {
		return err
	}
	peek := func(ctx context.Context, statement string) (text string, err error) {
		err = s.tx.Between(ctx, &text, statement)
		return text, err
	}
	if err := remember(ctx, s.before, s.catalog.Settings, peek); err != nil {
		return err
	}
	return remember(ctx, s.unclear, s.catalog.Unclear, peek)
}

func (s *session) Observe(ctx context.Context, statement inner.Statement, peek adapters.PeekFunc) error {
	s.hasHidden = s.hasHidden || statement.HidesSetting || statement.HidesScope
	if err := remember(ctx, s.original, statement.Session, peek); err != nil {
		return err
	}
	for _, name := range statement.Local { // a function may have changed it already
		for _, earlier := range []scope{s.request, s.scope} {
			_, isKnown := s.request.before[name]
			if value, isUnclear := earlier.unclear[name]; isUnclear && !isKnown {
				s.request.before[name] = value
			}
		}
	}
	for _, name := range statement.Session {
		delete(s.before, name)
		delete(s.request.before, name)
	}
	for _, name := range slices.Concat(statement.Session, statement.Local) {
		delete(s.unclear, name)
		delete(s.request.unclear, name)
	}
	return remember(ctx, s.before, statement.Local, peek)
}

// remember adds the present values of the names that it lacks. The names have no quotes.
func remember(ctx context.Context, values map[string]string, names []string, peek adapters.PeekFunc) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, has := values[name]; return has })
	if len(names) == 0 {
		return nil
	}
	text, err := peek(ctx, "SELECT json_object_agg(name, coalesce(current_setting(name, true), ''))::text "+
		"FROM unnest(ARRAY['"+strings.Join(names, "', '")+"']) AS name")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), &values)
}

func (s *session) Commit(ctx context.Context) (hasUnclearSetting bool, err error) {
	if s.catalog.Defer != "" {
		if err := s.tx.Between(ctx, nil, runDeferred); err != nil {
			return false, err
		}
	}
	differing, err := countChanged(ctx, s.tx.Between, compareSettings, s.unclear)
	if err == nil {
		_, err = countChanged(ctx, s.tx.Between, restoreSettings, s.before)
	}
	if err == nil && s.catalog.Defer != "" {
		if err = s.tx.Between(ctx, nil, s.catalog.Defer); err != nil {
			s.db.dropCatalog() // a migration may have dropped a constraint
		}
	}
	return differing > 0 || s.hasHidden, err
}

// countChanged lists the user and the role first, because they decide which settings may change.
func countChanged(
	ctx context.Context, tx adapters.QueryFunc, statement string, values map[string]string,
) (count int, err error) {
	var pairs [][2]string
	for name, value := range values {
		pairs = append(pairs, [2]string{name, value})
	}
	rank := func(pair [2]string) int { return slices.Index([]string{"role", "session_authorization"}, pair[0]) }
	slices.SortFunc(pairs, func(a, b [2]string) int { return rank(b) - rank(a) })
	if len(pairs) > 0 {
		err = tx(ctx, &count, statement, shared.MustJSON(pairs))
	}
	return count, err
}

func (s *session) HasWritten(ctx context.Context) (hasWritten bool, err error) {
	err = s.tx.Between(ctx, &hasWritten, "SELECT pg_current_xact_id_if_assigned() IS NOT NULL")
	return hasWritten, err
}

func (s *session) End(ctx context.Context, hasHooks, _ bool) (hasWritten bool, err error) {
	if err = s.tx.Query(ctx, nil, s.opened.Closing); err == nil {
		err = s.db.call(ctx, s.tx.Query, &hasWritten, "has_written", s.xid)
	}
	if err == nil && !hasWritten && hasHooks && s.isReader {
		s.Abandon(ctx)
		err = s.tx.Query(ctx, nil, "ROLLBACK; BEGIN; "+s.opened.RejoinUnlocked+"; "+s.opened.Closing)
	}
	return hasWritten, err
}

func (s *session) Send(ctx context.Context, statement string) error {
	return s.tx.Between(ctx, nil, statement)
}

func (s *session) LimitIdleTime(ctx context.Context, limit time.Duration) error {
	milliseconds := strconv.FormatInt(max(participant.Milliseconds(limit), 1), 10)
	return s.tx.Query(ctx, nil, "SET LOCAL idle_in_transaction_session_timeout = "+milliseconds)
}

func (s *session) NextRequest() { s.scope, s.request = s.since(s.request), scope{} }

func (s *session) Abandon(ctx context.Context) {
	if s.hasKept && s.tx.Query(ctx, nil, "ROLLBACK; BEGIN READ ONLY") == nil {
		_, _ = countChanged(ctx, s.tx.Query, restoreSession, s.original) // it fails only with its connection
		_ = s.tx.Query(ctx, nil, "COMMIT; BEGIN")
	}
}

func (db *Database) ClaimJoined(
	ctx context.Context, tx adapters.TxAccess, key participant.BranchKey,
) (participant.WorkEnding, error) {
	ending, err := db.text(ctx, tx.Query, "claim_joined", key.XID, key.Branch)
	return endingOf(tx, ending), err
}

// Isolate gives a level to a transaction that has run no statement.
func (db *Database) Isolate(ctx context.Context, tx adapters.QueryFunc, level sql.IsolationLevel) error {
	return tx(ctx, nil, "SET TRANSACTION ISOLATION LEVEL "+level.String())
}
