package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

const (
	firstUndoBranch = 32768
	schemaVersion   = 1
	prepare         = "prepare"
	commit          = "commit"
	abort           = "abort"
	commitOnePhase  = "commit-one-phase"
)

var (
	// no such prepared transaction, another database's, another replica is ending it
	notHere     = []string{"42704", "0A000", "55000"}
	errPrepared = errors.New("prepared")
	errKnown    = errors.New("another delivery has done the work, or is at it")
)

// call is a branch, and what is to be done with it.
type call struct {
	operation  string
	xid        string
	branch     int
	body       map[string]json.RawMessage
	work       *string // the header Concordat-Work
	capability *string
}

func (c call) isWork() bool { return c.operation == prepare || c.operation == commitOnePhase }

// home is what concordat_ready() says.
type home struct {
	Version                 int
	Schema, Prefix, Problem string
	Confirm                 bool
}

// protocol is a participant's side. What it remembers is read from the database again when that says something else.
type protocol[Tx any] struct {
	store       Store[Tx]
	works       map[string]Func[Tx]
	names       []string
	maxPrepares int
	log         *slog.Logger
	mutex       sync.Mutex // of home
	home        *home
}

// look: the error is what keeps the service from taking part, with what mends it. There may be a home all the same.
func (p *protocol[Tx]) look(ctx context.Context) (*home, error) {
	var text string
	found := &home{}
	if err := p.store.Query(ctx, nil, &text, "SELECT concordat_ready($1)", p.maxPrepares); err != nil {
		if sqlstate(err) == "42883" {
			return nil, errors.New("the database lacks Concordat's functions, or search_path does not lead to them: concordat schema apply --database URL")
		}
		return nil, fmt.Errorf("the database does not answer: %w", err)
	}
	if err := json.Unmarshal([]byte(text), found); err != nil {
		return nil, err
	}
	if found.Version < schemaVersion {
		return nil, errors.New("the functions of Concordat are of an earlier version: concordat schema apply --database URL")
	}
	p.mutex.Lock()
	p.home = found
	p.mutex.Unlock()
	if found.Problem != "" {
		return found, errors.New(found.Problem)
	}
	return found, nil
}

func (p *protocol[Tx]) at(ctx context.Context) (*home, error) {
	p.mutex.Lock()
	known := p.home
	p.mutex.Unlock()
	if known != nil {
		return known, nil
	}
	found, err := p.look(ctx)
	if found != nil {
		return found, nil
	}
	return nil, err
}

// call scans the answer of one of the SQL functions, wherever search_path leads to.
func (p *protocol[Tx]) call(ctx context.Context, tx *Tx, to any, function string, values ...any) error {
	at, err := p.at(ctx)
	if err != nil {
		return err
	}
	marks := make([]string, len(values))
	for i := range values {
		marks[i] = fmt.Sprintf("$%d", i+1)
	}
	return p.store.Query(ctx, tx, to, fmt.Sprintf("SELECT %s.concordat_%s(%s)", at.Schema, function, strings.Join(marks, ", ")), values...)
}

// ask is for functions that answer the coordinator. NULL is an empty answer.
func (p *protocol[Tx]) ask(ctx context.Context, function string, values ...any) (string, error) {
	var text *string
	if err := p.call(ctx, nil, &text, function, values...); err != nil || text == nil {
		return "", err
	}
	return *text, nil
}

// answer is the JSON to send.
func (p *protocol[Tx]) answer(ctx context.Context, c call) (string, error) {
	switch c.operation {
	case prepare, commitOnePhase:
		return p.carryOut(ctx, c)
	case commit, abort:
		return p.finish(ctx, c.operation, c.xid, c.branch)
	}
	text, err := json.Marshal(c.body)
	if err != nil {
		return "", err
	}
	return p.ask(ctx, "serve", c.operation, c.xid, c.branch, string(text), c.capability)
}

func (p *protocol[Tx]) carryOut(ctx context.Context, c call) (string, error) {
	payload := c.body["payload"]
	if payload == nil {
		payload = json.RawMessage("null")
	}
	delete(c.body, "payload")
	if c.operation == prepare {
		told, err := json.Marshal(c.body)
		if err != nil {
			return "", err
		}
		if known, err := p.ask(ctx, "enter", c.xid, c.branch, string(told), string(payload), c.work); known != "" || err != nil {
			return known, err
		}
	}
	var result *string
	isEnding := false
	err := p.store.Transaction(ctx, func(tx Tx) error {
		var ending *string
		if err := p.call(ctx, &tx, &ending, "claim", c.xid, c.branch, c.operation != prepare); err != nil {
			return err
		} else if ending == nil {
			return errKnown
		}
		undone, done, err := p.work(ctx, tx, c, payload)
		if err != nil {
			return err
		}
		result, isEnding = done, true
		if err := p.store.Query(ctx, &tx, nil, *ending); err != nil {
			return err
		} else if c.operation == prepare {
			return errPrepared // so that the store rolls back, an empty transaction
		}
		return p.call(ctx, &tx, new(bool), "leave", c.xid, c.branch, undone, result)
	})
	switch {
	case errors.Is(err, errKnown):
		return p.ask(ctx, "answer", c.operation, c.xid, c.branch)
	case err != nil && !errors.Is(err, errPrepared):
		return p.refuse(ctx, c, err, isEnding)
	}
	if at, err := p.at(ctx); err != nil || at.Confirm { // this call waits for the synchronous standby
		return p.ask(ctx, "answer", c.operation, c.xid, c.branch)
	} else if c.operation == prepare {
		return `{"status": 200, "vote": "yes"}`, nil
	} else if result != nil {
		return `{"status": 200, "outcome": "committed", "result": ` + *result + `}`, nil
	}
	return `{"status": 200, "outcome": "committed"}`, nil
}

// refuse comes after an error in the transaction, unless its effect is unknown: then the coordinator asks again.
func (p *protocol[Tx]) refuse(ctx context.Context, c call, err error, isEnding bool) (string, error) {
	var refused refusal
	state, isRefusal := sqlstate(err), errors.As(err, &refused)
	if !isRefusal {
		if isConnectionLost(err) || isEnding && state == "" {
			return "", err
		}
		p.log.Warn("concordat: the work has failed", "xid", c.xid, "branch", c.branch, "error", err)
	}
	return p.ask(ctx, "answer", c.operation, c.xid, c.branch, reasonOf(err, state), state)
}

// work gives the branch of the step that was undone, and the result as JSON.
func (p *protocol[Tx]) work(ctx context.Context, tx Tx, c call, payload json.RawMessage) (undone *int, result *string, err error) {
	var name string
	if len(p.names) == 1 {
		name = p.names[0]
	} else if told := c.body["participant"]; told != nil {
		_ = json.Unmarshal(told, &name)
	}
	work, isKnown := p.works[name]
	if !isKnown {
		return nil, nil, Refuse("this service has no participant " + name)
	}
	if c.operation == commitOnePhase && c.branch >= firstUndoBranch {
		var order struct {
			Compensates     *string
			Branch          int
			Payload, Result json.RawMessage
		}
		if json.Unmarshal(payload, &order) == nil && order.Compensates != nil {
			if work.undo == nil {
				return nil, nil, Refuse("this service has no undo " + name)
			}
			return &order.Branch, nil, work.undo(ctx, tx, order.Payload, order.Result)
		}
	}
	done, err := work.do(ctx, tx, payload)
	if err != nil || done == nil || c.operation == prepare { // only steps have results
		return nil, nil, err
	}
	text, err := json.Marshal(done)
	said := string(text)
	return nil, &said, err
}

// finish commits or aborts a branch, whatever its state.
func (p *protocol[Tx]) finish(ctx context.Context, operation, xid string, branch int) (string, error) {
	at, err := p.at(ctx)
	if err != nil {
		return "", err
	}
	verb, reason := "COMMIT", (*string)(nil)
	if operation == abort {
		why := "the transaction was aborted"
		verb, reason = "ROLLBACK", &why
	}
	err = p.store.Query(ctx, nil, nil, fmt.Sprintf("%s PREPARED '%s:%s:%d'", verb, at.Prefix, xid, branch))
	if err == nil && operation == commit && !at.Confirm {
		return `{"status": 200, "outcome": "committed"}`, nil
	} else if err != nil {
		if !slices.Contains(notHere, sqlstate(err)) {
			return "", err
		}
		_, _ = p.look(ctx) // the prefix may be another one now
	}
	return p.ask(ctx, "answer", operation, xid, branch, reason)
}

// reasonOf is one line, which clients read. Of an error of the server it is the message, without what drivers write
// around it.
func reasonOf(err error, state string) string {
	text := err.Error()
	var refused refusal
	var ofServer serverError
	if errors.As(err, &refused) {
		text = string(refused)
	} else if errors.As(err, &ofServer) {
		if _, message, hasSeverity := strings.Cut(ofServer.Error(), ": "); hasSeverity {
			text = message
		}
		text = strings.TrimSuffix(text, " (SQLSTATE "+state+")")
	}
	line, _, _ := strings.Cut(strings.ReplaceAll(text, "\x00", ""), "\n")
	return line
}
