package tests

import (
	"database/sql"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
)

const bookings = "SELECT item FROM booking ORDER BY id"

// trips runs the example of that name.
type trips struct {
	t             *testing.T
	url, database string
	db            *sql.DB
}

func newTrips(t *testing.T) trips {
	url := bareDatabase(t)
	example := trips{t, nobody(), url, open(t, url)}
	must(t, errorOf(example.db.Exec(concordat.Schema())))
	exchange(t, http.MethodPut, node(t)+"/v1/participants/trips", `{"base_url": "`+example.url+`/trips"}`)
	return example
}

func (e trips) command(arguments ...string) *exec.Cmd {
	command := exec.CommandContext(e.t.Context(), exampleProgram(e.t, "trips"), arguments...)
	port := e.url[strings.LastIndex(e.url, ":")+1:]
	command.Env = []string{"DATABASE_URL=" + e.database, "CONCORDAT_COORDINATORS=" + node(e.t), "PORT=" + port}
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
		answer = exchange(e.t, http.MethodPost, e.url+"/trips/v1/branches/"+xid+"/0/"+operation, body)
		reason, _ := answer["reason"].(string)
		return answer["status"] != 503.0 || strings.Contains(reason, "waits until")
	})
	return answer
}

func (e trips) awaitBookings(count int) {
	eventually(e.t, "the bookings are as expected", func() bool { return len(column(e.t, e.db, bookings)) == count })
}

func exchange(t *testing.T, method, url, body string) (answer map[string]any) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	must(t, err)
	request.Close = true // the example is restarted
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
	awaitParticipant(t, "rooms")
	awaitParticipant(t, "flights")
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
	kill = e.start(e.command())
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

	kill()
	guarded, secret := e.command(), filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(secret, []byte("0123456789abcdef\n"), 0o600))
	guarded.Env = append(guarded.Env, "CONCORDAT_SECRET_FILE="+secret)
	e.start(guarded)
	equal(t, e.call("trip-3", "commit-one-phase", rome)["status"], 401.0)
}
