package mysql

import (
	"context"
	"database/sql"
	"strconv"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const showWrites = "SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update', " +
	"'Com_update_multi', 'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select', 'Com_load')"

// openedPart is the result of concordat_open_part().
type openedPart struct {
	inner.Opening
	Part, ID, Lock string // Lock is empty unless the part is a reader that has not written
	Begin          []string
}

// session is the XA transaction of a joined part.
type session struct {
	opened openedPart
	tx     *adapters.MySQLTransaction

	shown  inner.Effect // the strongest that a statement has shown
	writes *int         // the session's count before the first statement that may hide a write
}

func (db *Database) Join(ctx context.Context, tx adapters.TxAccess, xid, name, access string) (inner.Session, error) {
	if err := tx.Query(ctx, nil, "ROLLBACK"); err != nil {
		return nil, err
	}
	part, err := decoded[*openedPart](db.Decisions.procedures.Call(ctx, tx.Query, "open_part", xid, name, access))
	if part == nil || err != nil {
		return nil, err
	}
	tx.MySQL.Part, part.IsMySQL = part.Part, true
	if err = tx.MySQL.Begin(ctx, part.Begin...); shared.MySQLErrorOf(err).Number == shared.MySQLDuplicateKey {
		return nil, nil
	}
	return &session{opened: *part, tx: tx.MySQL}, err
}

func (s *session) Opening() inner.Opening { return s.opened.Opening }

func (s *session) Restart(ctx context.Context, level sql.IsolationLevel) error {
	s.shown, s.writes = inner.None, nil
	id := s.opened.ID
	ending := []string{"XA END " + id, "XA ROLLBACK " + id, "SET TRANSACTION ISOLATION LEVEL " + level.String()}
	return s.tx.SendTogether(ctx, append(ending, s.opened.Begin...))
}

func (s *session) Begin(context.Context) error { return nil }

func (s *session) Observe(ctx context.Context, statement inner.Statement, peek adapters.PeekFunc) error {
	if s.shown = max(s.shown, statement.Effect); s.shown == inner.Writes || s.writes != nil {
		return nil
	}
	writes, err := countWrites(ctx, peek)
	s.writes = &writes
	return err
}

func countWrites(ctx context.Context, peek adapters.PeekFunc) (sum int, err error) {
	text, err := peek(ctx, showWrites)
	for _, cell := range strings.Fields(text) {
		count, _ := strconv.Atoi(cell) // the other cells are names
		sum += count
	}
	return sum, err
}

// Commit has nothing to do, because MySQL has neither local settings nor deferred constraints.
func (s *session) Commit(context.Context) (bool, error) { return false, nil }

func (s *session) HasWritten(ctx context.Context) (bool, error) {
	if s.shown != inner.Writes && s.writes != nil {
		writes, err := countWrites(ctx, s.tx.Peek)
		if err != nil {
			return false, err
		} else if writes != *s.writes {
			s.shown = inner.Writes
		}
	}
	return s.shown == inner.Writes, nil
}

func (s *session) End(ctx context.Context, _, isRedirect bool) (holdsRows bool, err error) {
	isReader := s.opened.Lock != ""
	if err := s.tx.Check(ctx); err != nil || !isReader && !isRedirect && s.shown >= inner.Locks {
		return true, err
	}
	hasWritten, err := s.HasWritten(ctx)
	if hasWritten && isReader {
		if err = s.tx.Begin(ctx, s.opened.Lock); shared.MySQLErrorOf(err).Number == shared.MySQLDuplicateKey {
			err = participant.ErrJoinedMeanwhile
		}
		s.opened.Lock = ""
	}
	return hasWritten, err
}

func (s *session) Send(ctx context.Context, statement string) error {
	return s.tx.SendTogether(ctx, []string{statement})
}

func (s *session) LimitIdleTime(ctx context.Context, limit time.Duration) error {
	return s.tx.LimitIdleTime(ctx, limit)
}

// NextRequest has nothing to do, because MySQL has no local settings.
func (s *session) NextRequest() {}

// Abandon has nothing to do, because no rollback undoes a SET of MySQL.
func (s *session) Abandon(context.Context) {}

func (db *Database) ClaimJoined(
	ctx context.Context, tx adapters.TxAccess, key participant.BranchKey,
) (participant.WorkEnding, error) {
	if claim, err := db.call(ctx, tx.Query, "claim_joined", key.XID, key.Branch, tx.MySQL.Part); claim == "" {
		return nil, err
	}
	return tx.MySQL.Prepare, nil
}

// Isolate begins the store's transaction anew, because MySQL takes a level only outside one.
func (db *Database) Isolate(ctx context.Context, tx adapters.QueryFunc, level sql.IsolationLevel) (err error) {
	for _, statement := range []string{"ROLLBACK", "SET TRANSACTION ISOLATION LEVEL " + level.String(), "BEGIN"} {
		if err == nil {
			err = tx(ctx, nil, statement)
		}
	}
	return err
}
