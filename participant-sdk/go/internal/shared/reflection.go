package shared

import "reflect"

// The package reaches pgx, GORM and Kafka clients by reflection where no interface can describe them without an import.
// Each function here returns the zero Value if the type is not as expected.

// Indirect follows pointers and interfaces.
func Indirect(value reflect.Value) reflect.Value {
	for value.Kind() == reflect.Pointer || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	return value
}

// Field follows a path of exported field names.
func Field(value reflect.Value, path ...string) reflect.Value {
	for _, name := range path {
		if value = Indirect(value); value.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		found, exists := value.Type().FieldByName(name)
		if !exists {
			return reflect.Value{}
		}
		value, _ = value.FieldByIndexErr(found.Index)
	}
	return value
}

// CallGetter calls a method without arguments and with one result.
func CallGetter(method reflect.Value) reflect.Value {
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return reflect.Value{}
	}
	return method.Call(nil)[0]
}

// As converts a value to the type T, if it has that type.
func As[T any](value reflect.Value) (result T, ok bool) {
	if value.IsValid() && value.CanInterface() {
		result, ok = value.Interface().(T)
	}
	return result, ok
}

func TextOf(value reflect.Value) string {
	if bytes, isBytes := As[[]byte](value); isBytes {
		return string(bytes)
	}
	text, _ := As[string](value)
	return text
}
