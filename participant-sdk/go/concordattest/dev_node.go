package concordattest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

const (
	startTimeout = time.Minute
	stopTimeout  = 10 * time.Second
	pollInterval = 10 * time.Millisecond

	remedy = "unpack the archive of Concordat's programs or install the wheel concordat-programs, " +
		"and put concordatd on the PATH or its path in CONCORDATD"
)

var readyLine = regexp.MustCompile(`concordatd is ready for development on (\S+)\n`)

// DevNodeOptions configures a [DevNode]. Both fields are optional.
type DevNodeOptions struct {
	// Program is the path of concordatd. The default is the variable CONCORDATD, or else the PATH.
	Program string
	// Settings has settings of the node, such as "transactions.default_timeout".
	Settings map[string]string
}

// DevNode is a real coordinator on a free port. It ends with this process at the latest. Any goroutine may use it.
type DevNode struct {
	// URL is the value for concordat.Options.Coordinators.
	URL string
	// Client is a client for the node.
	Client *concordat.Client

	process *exec.Cmd
	input   io.Closer // the node ends with its standard input
	ended   chan struct{}
	mutex   sync.Mutex
	file    *os.File // a full pipe would block the node
	log     string
}

// NewDevNode starts a node for the test, and stops it when the test ends. A failed test shows the node's log.
func NewDevNode(t testing.TB, options DevNodeOptions) *DevNode {
	t.Helper()
	node, err := StartDevNode(options)
	if err != nil {
		t.Fatalf("concordattest: %v", err)
	}
	t.Cleanup(func() {
		node.Stop()
		if t.Failed() {
			t.Logf("the log of concordatd:\n%s", node.Log())
		}
	})
	return node
}

// StartDevNode starts `concordatd --dev`, and waits until it is ready. Use it in TestMain for a node that tests share.
// If the node does not start, the error has its log.
func StartDevNode(options DevNodeOptions) (*DevNode, error) {
	settings := map[string]string{"log.fsync": "false", "node.drain_deadline": "1s"}
	maps.Copy(settings, options.Settings)
	program := cmp.Or(options.Program, os.Getenv("CONCORDATD"), "concordatd")
	process := exec.Command(program, "--dev", "--until-eof", "--listen", "127.0.0.1:0")
	for key, value := range settings {
		process.Args = append(process.Args, "--set="+key+"="+value)
	}
	file, err := os.CreateTemp("", "concordatd-*.log")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name())
	process.Stdout, process.Stderr = file, file
	n := &DevNode{process: process, ended: make(chan struct{}), file: file}
	if n.input, err = process.StdinPipe(); err == nil {
		err = process.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s cannot be run (%w): %s", program, err, remedy), file.Close())
	}
	go func() {
		_ = process.Wait()
		close(n.ended)
	}()
	if n.URL, err = n.awaitURL(); err != nil {
		n.Stop()
		return nil, fmt.Errorf("%w:\n%s", err, n.Log())
	}
	n.Client = concordat.NewClient(n.URL, concordat.ClientOptions{})
	return n, nil
}

// Log returns what the node has logged, also after it has stopped.
func (n *DevNode) Log() string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if text, err := io.ReadAll(io.NewSectionReader(n.file, 0, math.MaxInt64)); err == nil {
		n.log = string(text)
	}
	return n.log
}

// Stop stops the node, which deletes its data. Further calls do nothing.
func (n *DevNode) Stop() {
	_ = n.input.Close()
	_ = n.process.Process.Signal(syscall.SIGTERM)
	if !n.endsWithin(stopTimeout) {
		_ = n.process.Process.Kill()
		<-n.ended
	}
	n.Log()
	_ = n.file.Close()
}

func (n *DevNode) awaitURL() (string, error) {
	for end := time.Now().Add(startTimeout); time.Now().Before(end); {
		if ready := readyLine.FindStringSubmatch(n.Log()); ready != nil {
			return ready[1], nil
		} else if n.endsWithin(pollInterval) {
			return "", fmt.Errorf("concordatd has ended with the status %d", n.process.ProcessState.ExitCode())
		}
	}
	return "", fmt.Errorf("concordatd is not ready after %v", startTimeout)
}

func (n *DevNode) endsWithin(limit time.Duration) bool {
	select {
	case <-n.ended:
		return true
	case <-time.After(limit):
		return false
	}
}
