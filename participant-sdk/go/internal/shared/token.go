package shared

import (
	"errors"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"sync"
	"time"
)

var firstWord = regexp.MustCompile(`^\x{feff}?\s*([!-~]+)(?:\s|$)`)

// Token is the bearer token for coordinators: a fixed text, or the content of a file that others replace. A file that
// is missing or empty leaves the earlier token in use, and is logged once. Any goroutine may use it.
type Token struct {
	file string
	log  *slog.Logger

	mutex     sync.Mutex
	text      string
	readAt    time.Time
	hasWarned bool
}

// NewToken uses the text until the file has been read. Both may be empty.
func NewToken(text, file string, log *slog.Logger) *Token {
	return &Token{text: text, file: file, log: log}
}

// Header returns new headers with the token, if there is one. It reads the file at most once a second.
func (t *Token) Header() http.Header {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.file != "" && time.Since(t.readAt) >= time.Second {
		t.read()
	}
	if t.text == "" {
		return http.Header{}
	}
	return http.Header{"Authorization": {"Bearer " + t.text}}
}

func (t *Token) read() {
	t.readAt = time.Now()
	content, err := os.ReadFile(t.file)
	if word := firstWord.FindSubmatch(content); word != nil {
		t.text = string(word[1])
	} else if err == nil {
		err = errors.New(t.file + " has no token in ASCII")
	}
	if err != nil && !t.hasWarned {
		t.log.Warn("concordat: the token file cannot be read, so any earlier token stays in use", "error", err)
	}
	t.hasWarned = err != nil
}
