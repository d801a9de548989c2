package tests

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

const bookings = "SELECT item FROM booking ORDER BY id"

// trips runs the example of that name.
type trips struct {
	t                *testing.T
	url, database    string
	node, secretFile string
	secret           string // of the program
	db               *sql.DB
}

func newTrips(t *testing.T) trips {
	url := bareDatabase(t)
	clusterSecret := secretFile(t)
	needsNode(t)
	node := concordattest.NewDevNode(t, concordattest.DevNodeOptions{
		Settings: map[string]string{"participants.secret_file": clusterSecret},
	})
	var secrets []string
	for _, name := range []string{"trips", "rooms", "flights"} {
		program := filepath.Join(filepath.Dir(os.Getenv("CONCORDATD")), "concordat")
		secret, err := exec.Command(program, "participant", "secret", name, "--group-secret-file", clusterSecret).Output()
		must(t, err)
		secrets = append(secrets, strings.TrimSpace(string(secret)))
	}
	example := trips{t, nobody(), url, node.URL, writeFile(t, strings.Join(secrets, "\n")), secrets[0], open(t, url)}
	must(t, errorOf(example.db.Exec(concordat.Schema())))
	exchange(t, http.MethodPut, node.URL+"/v1/participants/trips", `{"base_url": "`+example.url+`/trips"}`, nil)
	return example
}

func (e trips) command(arguments ...string) *exec.Cmd {
	command := exec.CommandContext(e.t.Context(), exampleProgram(e.t, "trips"), arguments...)
	port := e.url[strings.LastIndex(e.url, ":")+1:]
	command.Env = []string{"DATABASE_URL=" + e.database, "CONCORDAT_COORDINATORS=" + e.node, "PORT=" + port}
	command.Env = append(command.Env, "CONCORDAT_SECRET_FILE="+e.secretFile)
	return command
}

func (e trips) start(command *exec.Cmd) (kill func()) {
	must(e.t, command.Start())
	kill = func() { _, _ = command.Process.Kill(), command.Wait() }
	e.t.Cleanup(kill)
	awaitOK(e.t, e.url+"/readyz")
	return kill
}

// call repeats a coordinator's call until the answer has an outcome or says that the program waits.
func (e trips) call(xid, operation, order string) (answer map[string]any) {
	body := `{"payload": {"timeout": "1h", "input": ` + order + `}}`
	eventually(e.t, "the program answers", func() bool {
		answer = exchange(e.t, http.MethodPost, e.url+"/trips/v1/branches/"+xid+"/0/"+operation, body, bearer(e.secret))
		reason, _ := answer["reason"].(string)
		return answer["status"] != 503.0 || strings.Contains(reason, "waits until")
	})
	return answer
}

func (e trips) awaitBookings(count int) {
	eventually(e.t, "the bookings are as expected", func() bool { return len(column(e.t, e.db, bookings)) == count })
}

func exchange(t *testing.T, method, url, body string, header http.Header) (answer map[string]any) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	must(t, err)
	request.Close = true // the example is restarted
	maps.Copy(request.Header, header)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	must(t, json.NewDecoder(response.Body).Decode(&answer))
	return answer
}

func TestAProgramEndsCompleteOrUndone(t *testing.T) {
	const rome, waiting = `{"cities": ["Rome"]}`, `{"cities": ["Bern"], "cool_off": 3000}`
	e := newTrips(t)
	kill := e.start(e.command())
	awaitOK(t, e.node+"/v1/participants/rooms")
	awaitOK(t, e.node+"/v1/participants/flights")
	must(t, errorOf(e.db.Exec(`INSERT INTO sold_out VALUES ('day'), ('Oslo');
		CREATE FUNCTION put_off() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER closed BEFORE INSERT ON booking
			FOR EACH ROW WHEN (NEW.item = 'night') EXECUTE FUNCTION put_off()`)))

	// Client and program die between room and flight. The coordinators complete the trip.
	killClient := e.start(e.command("trip-1", rome))
	e.awaitBookings(1)
	killClient()
	kill()
	must(t, errorOf(e.db.Exec("DROP TRIGGER closed ON booking")))
	e.start(e.command())
	e.awaitBookings(2)
	printed, err := e.command("trip-1", rome).Output()
	must(t, err)
	ids := column(t, e.db, "SELECT id FROM booking ORDER BY id")
	equal(t, string(printed), `{"rooms":[`+ids[0]+`],"flight":`+ids[1]+"}\n")
	equal(t, e.call("trip-1", "seal", "null")["outcome"], "committed")

	printed, _ = e.command("trip-2", `{"cities": ["Riga", "Oslo"]}`).CombinedOutput()
	contains(t, errors.New(string(printed)), "Oslo is sold out")

	equal(t, e.call("waits", "commit-one-phase", waiting)["retry_after_ms"], 60_000.0)
	for _, xid := range []string{"waits", "never-ran"} {
		equal(t, e.call(xid, "seal", "null")["outcome"], "aborted")
		equal(t, e.call(xid, "commit-one-phase", rome)["outcome"], "aborted")
	}
	e.awaitBookings(2)
	equal(t, column(t, e.db, bookings), []string{"Rome", "night"})

	e.secret = "0123456789abcdef"
	equal(t, e.call("trip-3", "commit-one-phase", rome)["status"], 401.0)
}

func TestTripsDoesNotServeWithoutASecretFile(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, exampleProgram(t, "trips"))
	command.Env = []string{"DATABASE_URL=" + databaseURL(t) + "_absent", "PORT=0"}
	printed, _ := command.CombinedOutput()
	contains(t, errors.New(string(printed)), "set CONCORDAT_SECRET_FILE")
}
