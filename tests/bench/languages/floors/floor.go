// The floor of Go: pgx and net/http, without the library. It is unsafe, and serves only ../run.py.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const take = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2"

func check(_ any, err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func answer(pool *pgxpool.Pool, path, body string) string {
	ctx, parts := context.Background(), strings.Split(path, "/")
	name := "'" + parts[3] + ":" + parts[4] + "'"
	connection, err := pool.Acquire(ctx)
	check(nil, err)
	defer connection.Release()
	if parts[5] == "commit" {
		check(connection.Exec(ctx, "COMMIT PREPARED "+name))
		return `{"status": 200, "outcome": "committed"}`
	}
	var call struct {
		Payload struct {
			SKU      string
			Quantity int64
		}
	}
	check(nil, json.Unmarshal([]byte(body), &call))
	var work pgx.Batch
	work.Queue("BEGIN")
	work.Queue(take, call.Payload.SKU, call.Payload.Quantity)
	check(nil, connection.SendBatch(ctx, &work).Close())
	check(connection.Exec(ctx, "PREPARE TRANSACTION "+name))
	return `{"status": 200, "vote": "yes"}`
}

func answerBatch(pool *pgxpool.Pool, body []byte) string {
	var batch struct{ Requests []struct{ Path, Body string } }
	check(nil, json.Unmarshal(body, &batch))
	answers := make([]string, len(batch.Requests))
	var calls sync.WaitGroup
	calls.Add(len(answers))
	for position, one := range batch.Requests {
		go func() {
			defer calls.Done()
			answers[position] = answer(pool, one.Path, one.Body)
		}()
	}
	calls.Wait()
	return `{"answers": [` + strings.Join(answers, ",") + `]}`
}

func main() {
	pool, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL")+"?pool_max_conns=16")
	check(nil, err)
	http.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		check(nil, err)
		text := "{}"
		if strings.HasSuffix(request.URL.Path, "/batch") {
			text = answerBatch(pool, body)
		} else if request.Method == http.MethodPost {
			text = answer(pool, request.URL.Path, string(body))
		}
		response.Header().Set("Concordat-Batch", "requests")
		response.Header().Set("Concordat-Batch-Prepares", "1")
		_, _ = io.WriteString(response, text)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
