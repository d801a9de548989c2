package events

import (
	"encoding/hex"
	"encoding/json"
	"reflect"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Hex is a hexadecimal text in JSON. A nil value is null, and differs from an empty one.
type Hex []byte

func (h Hex) MarshalJSON() ([]byte, error) {
	if h == nil {
		return []byte("null"), nil
	}
	return json.Marshal(hex.EncodeToString(h))
}

func (h *Hex) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode([]byte{}, text)
	return err
}

// HeadersJSON returns the headers of a client's record for concordat_inbox_park_record(). It returns "" for the public
// Record, whose map may lack headers and has no order.
func HeadersJSON(record any) string {
	headers := shared.Field(shared.Indirect(reflect.ValueOf(record)), "Headers")
	if headers.Kind() != reflect.Slice {
		return ""
	}
	pairs := [][2]Hex{}
	for _, header := range headers.Seq2() {
		value, _ := shared.As[[]byte](shared.Field(header, "Value"))
		pairs = append(pairs, [2]Hex{Hex(shared.TextOf(shared.Field(header, "Key"))), value})
	}
	text, _ := json.Marshal(pairs) // never fails
	return string(text)
}
