package tests

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestTheBankInstallsItsTablesAndStopsAfterItsBranches(t *testing.T) {
	url, address := bareDatabase(t), nobody()
	bank := exec.CommandContext(t.Context(), exampleProgram(t, "bank"))
	bank.Env = []string{"DATABASE_URL=" + url, "PORT=" + address[strings.LastIndex(address, ":")+1:]}
	bank.Env = append(bank.Env, "CONCORDAT_SECRET_FILE="+secretFile(t))
	bank.Stderr = os.Stderr
	must(t, bank.Start())
	eventually(t, "the bank is ready", func() bool {
		response, err := http.Get(address + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	call := func(xid, operation, account string) []byte {
		body := fmt.Sprintf(`{"operation": %q, "epoch": 1, "payload": {"account": %q, "amount": -30}}`,
			operation, account)
		path := "/v1/branches/" + xid + "/0/" + operation
		request, err := http.NewRequest(http.MethodPost, address+path, strings.NewReader(body))
		must(t, err)
		response, err := http.DefaultClient.Do(asCoordinator(request))
		must(t, err)
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		must(t, err)
		return answer
	}
	db, xid := open(t, url), rand.Text()
	must(t, errorOf(db.Exec("INSERT INTO accounts VALUES ('a', 100)")))
	equal(t, member(t, call(xid, "prepare", "a"), "vote"), "yes")
	endless, err := net.Dial("tcp", strings.TrimPrefix(address, "http://")) // a request that outlasts the stop
	must(t, err)
	defer endless.Close()
	must(t, errorOf(io.WriteString(endless, "POST /v1/branches/x/0/abort HTTP/1.1\r\nHost: bank\r\n"+
		"Authorization: Bearer "+fileSecret+"\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")))
	must(t, errorOf(endless.Read(make([]byte, 1))))
	must(t, bank.Process.Signal(syscall.SIGTERM))
	eventually(t, "the bank puts new work off", func() bool {
		return member(t, call(rand.Text(), "prepare", "absent"), "status") == 503.0
	})
	equal(t, member(t, call(xid, "commit", ""), "outcome"), "committed")
	must(t, endless.SetDeadline(time.Now().Add(time.Minute)))
	must(t, errorOf(io.ReadAll(endless)))
	must(t, bank.Wait())
	equal(t, column(t, db, "SELECT balance || ' ' || topic FROM accounts, concordat_outbox"), []string{"70 postings"})
}
