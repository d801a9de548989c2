package shared

import (
	"database/sql"
	"errors"
)

// CheckLevel returns nil for a level that PostgreSQL and MySQL have. Its String is then SQL.
func CheckLevel(level sql.IsolationLevel) error {
	switch level {
	case sql.LevelDefault, sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead,
		sql.LevelSerializable:
		return nil
	}
	return errors.New("concordat: the databases have no isolation level " + level.String())
}
