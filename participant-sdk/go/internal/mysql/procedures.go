package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
)

const (
	revisionsLifetime = 30 * time.Second
	oldestSchema      = 25 // the last migration of version 0.9.0
)

const listRevisions = "SELECT CAST(JSON_ARRAYAGG(routine_name) AS CHAR) FROM information_schema.routines " +
	"WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' " +
	"AND LEFT(routine_name, 10) = 'concordat_' AND RIGHT(routine_name, 2) <> '_1'"

var revisedName = regexp.MustCompile(`"concordat_(\w+)_([1-9][0-9]{0,8})"`)

// Procedures calls the highest revision that one database has of each procedure.
type Procedures struct {
	mutex     sync.Mutex
	revisions map[string]int
	readAt    time.Time
}

// Call returns the text that a procedure selects. NULL becomes "".
func (p *Procedures) Call(ctx context.Context, query adapters.QueryFunc, name string, values ...any) (string, error) {
	var result sql.NullString
	marks := strings.TrimPrefix(strings.Repeat(", ?", len(values)), ", ")
	statement := fmt.Sprintf("CALL concordat_%s_%d(%s)", name, p.revisionOf(name), marks)
	if err := query(ctx, &result, statement, values...); err != nil {
		return "", err
	}
	return result.String, nil
}

func (p *Procedures) revisionOf(name string) int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return max(1, p.revisions[name])
}

// Refresh reads the revisions if they are old. It must not run in the work's transaction, whose snapshot it could fix.
func (p *Procedures) Refresh(ctx context.Context, query adapters.QueryFunc) error {
	p.mutex.Lock()
	age := time.Since(p.readAt)
	p.mutex.Unlock()
	if age < revisionsLifetime {
		return nil
	}
	return p.read(ctx, query)
}

// areCurrent is false if the last list lacks the oldest supported schema. Refresh then reads it again at once.
func (p *Procedures) areCurrent() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for _, revision := range p.revisions {
		if revision >= oldestSchema {
			return true
		}
	}
	p.readAt = time.Time{}
	return false
}

func (p *Procedures) read(ctx context.Context, query adapters.QueryFunc) error {
	var names sql.NullString
	begun, revisions := time.Now(), map[string]int{}
	if err := query(ctx, &names, listRevisions); err != nil {
		return err
	}
	for _, parts := range revisedName.FindAllStringSubmatch(names.String, -1) {
		revision, _ := strconv.Atoi(parts[2])
		revisions[parts[1]] = max(revisions[parts[1]], revision)
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !begun.Before(p.readAt) { // a later read may have ended first
		p.revisions, p.readAt = revisions, begun
	}
	return nil
}

// withLiterals writes the values into the statement, because by default the driver prepares one with parameters in a
// round trip of its own. Texts become hexadecimal, which no sql_mode or character set can misread.
func withLiterals(query adapters.QueryFunc) adapters.QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		literals := make([]any, len(values))
		for i, value := range values {
			if text, isOptional := value.(*string); isOptional && text != nil {
				value = *text
			}
			switch value := value.(type) {
			case int:
				literals[i] = value
			case string:
				literals[i] = fmt.Sprintf("_utf8mb4 X'%x'", value)
			case *string:
				literals[i] = "NULL"
			default:
				return query(ctx, to, statement, values...)
			}
		}
		return query(ctx, to, fmt.Sprintf(strings.ReplaceAll(statement, "?", "%v"), literals...))
	}
}
