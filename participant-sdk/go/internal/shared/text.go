package shared

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

func NilIfEmpty(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// MustJSON encodes values of the package's own types, which cannot fail.
func MustJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// FirstLine returns text that PostgreSQL can store.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(strings.ReplaceAll(text, "\x00", ""), "\n")
	return strings.ToValidUTF8(line, "?")
}

// Shortened returns valid UTF-8 of at most the given size.
func Shortened(text string, bytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), bytes)], "")
}

// OrderedXID begins with the time, so that new rows share the pages of their indexes. 80 random bits follow.
func OrderedXID() string { return fmt.Sprintf("%012x%.20s", time.Now().UnixMilli(), RandomID()) }

// RandomID returns 32 hexadecimal digits.
func RandomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}
