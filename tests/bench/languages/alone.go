// Alone sends the statements of the languages' benchmark straight to the database, and prints the rate as JSON.
// run.py builds it in the module of tests/languages/go.
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"log"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
)

// dialect has the messages of one branch. The first value is its name, and the second its work.
type dialect struct{ driver, source, prepare, commit string }

func dialectOf(database string) dialect {
	address := must(url.Parse(database))
	if address.Scheme != "mysql" {
		return dialect{"pgx", database, "BEGIN; %[2]s; PREPARE TRANSACTION '%[1]s'", "COMMIT PREPARED '%s'"}
	}
	source := fmt.Sprintf("%s@tcp(%s)%s?multiStatements=true", address.User, address.Host, address.Path)
	return dialect{"mysql", source, "XA START '%[1]s'; %[2]s; XA END '%[1]s'; XA PREPARE '%[1]s'", "XA COMMIT '%s'"}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	database := flag.String("database", "", "the URL of a database with the table stock")
	clients := flag.Int("clients", 1, "connections, each with one transaction at a time")
	rows := flag.Int64("rows", 1, "rows for each branch")
	prepares := flag.Bool("prepare", true, "false commits each branch at once")
	duration := flag.Duration("time", time.Second, "the measured window")
	work := flag.String("work", "UPDATE stock SET quantity = quantity - 1 WHERE sku = '{branch}{row}' AND quantity >= 1",
		"the statements of a branch, in which {branch} becomes a or b, and {row} a number")
	flag.Parse()

	ctx, messages := context.Background(), dialectOf(*database)
	pool := must(sql.Open(messages.driver, messages.source))
	var transactions atomic.Int64
	transact := func(connection *sql.Conn) {
		number := transactions.Add(1)
		for _, letter := range "ab" {
			name := fmt.Sprintf("alone-%c%d", letter, number)
			update := strings.NewReplacer("{branch}", string(letter), "{row}", fmt.Sprint(number%*rows)).Replace(*work)
			if *prepares {
				must(connection.ExecContext(ctx, fmt.Sprintf(messages.prepare, name, update)))
				must(connection.ExecContext(ctx, fmt.Sprintf(messages.commit, name)))
			} else {
				must(connection.ExecContext(ctx, update))
			}
		}
	}
	connections := make([]*sql.Conn, *clients)
	for i := range connections {
		connections[i] = must(pool.Conn(ctx))
		transact(connections[i]) // fills the session's caches
	}
	transactions.Store(0)
	began := time.Now()
	var running sync.WaitGroup
	for _, connection := range connections {
		running.Go(func() {
			for time.Since(began) < *duration {
				transact(connection)
			}
		})
	}
	running.Wait()
	count := transactions.Load()
	fmt.Printf(`{"per_second": %f, "committed": %d}`, float64(count)/time.Since(began).Seconds(), count+int64(*clients))
}
