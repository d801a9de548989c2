// Package events has the events of the outbox, and reads the records of Kafka clients for the inbox.
package events

import "example.org/concordat.git/participant-sdk/go/internal/shared"

// Event has the fields of the public Event, which converts to it.
type Event struct {
	Topic     string
	Payload   any
	Key, Type string
	Headers   map[string]string
}

// HeadersJSON returns the JSON text for the outbox, or nil.
func (e Event) HeadersJSON() *string {
	if len(e.Headers) == 0 {
		return nil
	}
	return shared.NilIfEmpty(shared.MustJSON(e.Headers))
}
