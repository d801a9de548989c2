package shared

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strconv"
	"strings"
)

const (
	safeDigits = 15 // of an integer that every float64 holds
	beyondIDs  = 1 << 64
	deepest    = 100 // an UnmarshalJSON method may build a cycle
)

var errRounded = errors.New("the type any would round an integer: declare int64 or json.Number, or send a string")

// UnmarshalExactly is json.Unmarshal, but fails if a value of the type any gets a rounded integer.
func UnmarshalExactly(text []byte, to any) error {
	if err := json.Unmarshal(text, to); err != nil || !hasManyDigits(text) {
		return err
	}
	rounded, tokens := map[float64]bool{}, json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		if number, isNumber := token.(json.Number); isNumber && !strings.ContainsAny(string(number), ".eE") {
			value, _ := number.Float64()
			// A float can also lack a fraction. Beyond 64 bits it is enough that it prints the same.
			printsSame := strconv.FormatFloat(value, 'f', -1, 64) == string(number)
			if !printsSame || math.Abs(value) <= beyondIDs && strconv.FormatFloat(value, 'f', 0, 64) != string(number) {
				rounded[value] = true
			}
		}
	}
	if len(rounded) > 0 && hasUntyped(reflect.ValueOf(to), rounded, 0) {
		return errRounded
	}
	return nil
}

func hasManyDigits(text []byte) bool {
	digits := 0
	for _, character := range text {
		if digits++; character < '0' || character > '9' {
			digits = 0
		} else if digits > safeDigits {
			return true
		}
	}
	return false
}

// hasUntyped tells whether an interface in the value holds one of the numbers.
func hasUntyped(value reflect.Value, numbers map[float64]bool, depth int) (has bool) {
	visit := func(inner reflect.Value) { has = has || depth < deepest && hasUntyped(inner, numbers, depth+1) }
	switch value.Kind() {
	case reflect.Interface:
		has = value.Elem().CanFloat() && numbers[value.Elem().Float()]
		visit(value.Elem())
	case reflect.Pointer:
		visit(value.Elem())
	case reflect.Struct:
		for i := range value.NumField() {
			if field := value.Type().Field(i); field.IsExported() || field.Anonymous {
				visit(value.Field(i))
			}
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, inner := range value.Seq2() {
			visit(inner)
		}
	default:
	}
	return has
}
