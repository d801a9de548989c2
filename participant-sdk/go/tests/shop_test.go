package tests

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

// This file has the code of docs/sdk/go.md and joining-go.md.

type Stock struct {
	service *concordat.Participants[*sql.Tx]
}

func (s Stock) take(response http.ResponseWriter, request *http.Request) {
	var left int
	err := s.service.WithTx(request.Context(), func(ctx context.Context, tx *sql.Tx) error {
		const statement = "UPDATE stock SET quantity = quantity - 1 WHERE sku = $1 AND quantity > 0 RETURNING quantity"
		return tx.QueryRowContext(ctx, statement, request.PathValue("sku")).Scan(&left)
	})
	switch {
	case errors.Is(err, sql.ErrNoRows):
		http.Error(response, "out of stock", http.StatusConflict)
	case err != nil:
		http.Error(response, "the database has failed", http.StatusInternalServerError)
	default:
		fmt.Fprintln(response, left)
	}
}

func (s Stock) routes() http.Handler {
	join := s.service.Join(concordat.Endpoints{Required: []string{"POST /stock/{sku}/take"}})
	router := http.NewServeMux()
	router.HandleFunc("POST /stock/{sku}/take", s.take)
	router.Handle("/v1/branches/", s.service)
	router.HandleFunc("/readyz", s.service.Ready)
	return join(router)
}

var services = &http.Client{Transport: &concordat.Transport{}, Timeout: 15 * time.Second}

func purchase(ctx context.Context, shop *concordat.Participants[*sql.Tx], stockURL, id string) error {
	options := concordat.TransactionOptions{Timeout: 30 * time.Second}
	return shop.Transaction(ctx, options, func(ctx context.Context, tx *sql.Tx) error {
		if err := send(ctx, http.MethodPost, stockURL+"/stock/lamp/take"); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES ($1, 1)", id)
		return err
	})
}

func send(ctx context.Context, method, url string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	response, err := services.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 400 {
		return fmt.Errorf("%s answered %s", request.URL.Path, response.Status)
	}
	return nil
}

const lamps = "SELECT quantity FROM stock"

// shopDatabase has no orders and three lamps.
func shopDatabase(t *testing.T) *sql.DB {
	db := open(t, databaseURL(t))
	must(t, errorOf(db.Exec("CREATE TABLE stock AS SELECT 'lamp' AS sku, 3 AS quantity")))
	t.Cleanup(func() { must(t, errorOf(db.Exec("DROP TABLE stock"))) })
	return database(t)
}

func TestTheKitRunsJoinedTransactions(t *testing.T) {
	db := shopDatabase(t)
	group := concordattest.NewGroup(t)
	shop := concordat.New(concordat.SQL(db), concordat.Options{Name: "shop", Coordinators: group.URL})
	stock := concordat.New(concordat.SQL(db), concordat.Options{Name: "stock", Coordinators: group.URL})
	group.Register("shop", shop)
	group.Register("stock", stock)
	server := httptest.NewServer(Stock{stock}.routes())
	defer server.Close()

	must(t, purchase(t.Context(), shop, server.URL, "A-1"))
	contains(t, purchase(t.Context(), shop, server.URL, "A-1"), "duplicate key")
	equal(t, column(t, db, lamps), []string{"2"})
	contains(t, send(concordat.Outside(t.Context()), http.MethodPost, server.URL+"/stock/lamp/take"), "400")
	equal(t, column(t, db, lamps), []string{"2"})
}

func TestAServiceWithoutFunctionsRegistersJoinsAndStops(t *testing.T) {
	db, coordinators, server := shopDatabase(t), node(t), httptest.NewUnstartedServer(nil)
	defer server.Close()
	ownURL := "http://" + server.Listener.Addr().String()
	service := concordat.New(concordat.SQL(db), concordat.Options{
		Name: "stock", Coordinators: coordinators, URL: ownURL,
	}).Start()
	defer service.Stop()
	server.Config.Handler = Stock{service}.routes()
	server.Start()
	awaitParticipant(t, "stock")
	take := func(ctx context.Context) error { return send(ctx, http.MethodPost, ownURL+"/stock/lamp/take") }
	client := concordat.NewClient(coordinators, concordat.ClientOptions{})
	must(t, client.Transaction(t.Context(), defaults, take))
	service.Stop()
	equal(t, column(t, db, lamps), []string{"2"})
	equal(t, metric(service, "concordat_branch_votes_total", map[string]string{"vote": "yes"}) >= 1, true)
	contains(t, client.Transaction(t.Context(), defaults, take), "503")
}
