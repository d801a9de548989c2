// Package events has the events of the outbox, and reads the records of Kafka clients for the inbox.
package events

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"uuid"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxKeyBytes     = 4096
	maxTypeBytes    = 255
	maxHeadersBytes = 8192
	maxInsertRows   = 128
	maxInsertBytes  = 1_000_000 // of payloads: MySQL limits the size of a statement
)

var (
	validTopic = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)
	validID    = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// Event is a row of the outbox.
type Event struct {
	ID, Topic, Key, Type string
	Headers              map[string]string
	Payload              []byte // nil for a tombstone
}

// Check returns an error if the relay cannot send the event as it is.
func (e Event) Check(maxPayloadBytes int) error {
	switch {
	case e.Topic == "":
		return errors.New("concordat: the event has no topic")
	case !validTopic.MatchString(e.Topic):
		return errors.New("concordat: the topic is invalid: use up to 249 letters, digits, '.', '_' and '-'")
	case len(e.Key) > maxKeyBytes || len(e.Type) > maxTypeBytes:
		return fmt.Errorf("concordat: the key of an event may have %d bytes, and its type %d", maxKeyBytes, maxTypeBytes)
	case e.ID != "" && !validID.MatchString(e.ID):
		return errors.New("concordat: the ID of an event must be a UUID")
	case len(e.Payload) > maxPayloadBytes:
		return fmt.Errorf("concordat: the payload of an event may have %d bytes: "+
			"if the relay takes more, raise MaxPayloadBytes", maxPayloadBytes)
	case len(e.headersJSON())+2*len(e.Headers)-1 > maxHeadersBytes: // the database adds spaces
		return fmt.Errorf("concordat: the headers of an event may have %d bytes as JSON", maxHeadersBytes)
	}
	for _, name := range []string{"id", "ce_id", "outbox-created-at"} {
		if _, isSet := e.Headers[name]; isSet {
			return errors.New("concordat: the relay drops the header " + name + ": set Event.ID to identify an event")
		}
	}
	return nil
}

// InOneInsert returns how many of the first rows one INSERT takes. A power of two leaves few statements to prepare.
func InOneInsert(rows []Event) int {
	count, bytes := 1, 0
	for i, row := range rows[:min(len(rows), maxInsertRows)] {
		if bytes += len(row.Payload); i+1 == 2*count && bytes <= maxInsertBytes {
			count *= 2
		}
	}
	return count
}

// Values returns the parameters of the INSERT: the id, topic, key, type, headers and payload of each row.
func Values(rows []Event) (values []any) {
	for _, e := range rows {
		id, headers := cmp.Or(strings.ToLower(e.ID), uuid.NewV4().String()), shared.NilIfEmpty(e.headersJSON())
		values = append(values, id, e.Topic, BytesOf(e.Key), e.Type, headers, Nullable(e.Payload))
	}
	return values
}

func (e Event) headersJSON() string {
	var text strings.Builder
	if len(e.Headers) > 0 {
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(e.Headers) // never fails
	}
	return strings.TrimSpace(text.String())
}

// BytesOf returns a binary parameter, which is NULL for an empty text.
func BytesOf(text string) any {
	if text == "" {
		return nil
	}
	return []byte(text)
}

// Nullable returns a parameter that is NULL for a nil slice with every driver.
func Nullable(value []byte) any {
	if value == nil {
		return nil
	}
	return value
}
