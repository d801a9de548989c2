// Package pgxpool is pgx's pool without the method Hijack of its connections.
package pgxpool

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
)

type Conn struct{ Release func() }

type Pool struct{ *pgxpool.Pool }

func (p Pool) Acquire(ctx context.Context) (*Conn, error) {
	conn, err := p.Pool.Acquire(ctx)
	return &Conn{conn.Release}, err
}
