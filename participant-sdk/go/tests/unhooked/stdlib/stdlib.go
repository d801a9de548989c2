// Package stdlib is pgx's driver for database/sql without the method Conn of its connections.
package stdlib

import (
	"context"
	"database/sql/driver"
)

type connection interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

type Conn struct{ connection }

type Connector struct{ driver.Connector }

func (c Connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &Conn{conn.(connection)}, nil
}
