package shared

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
)

// PanicError is a recovered panic. It does not wrap the value, so a panic is always a refusal.
type PanicError struct {
	value any
	Stack []byte
}

func (e *PanicError) Error() string { return fmt.Sprint("panic: ", e.value) }

// Recovering calls a function of the application, and turns its panic into an error.
func Recovering(function func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &PanicError{value, debug.Stack()}
		}
	}()
	return function()
}

// ResumePanic continues a panic that recovering has stopped. It logs the original stack, which the new panic lacks.
func ResumePanic(ctx context.Context, log *slog.Logger, err error) {
	if panicked, ok := errors.AsType[*PanicError](err); ok {
		if panicked.value != http.ErrAbortHandler {
			log.ErrorContext(ctx, "concordat: the work has failed", "error", err, "stack", string(panicked.Stack))
		}
		panic(panicked.value)
	}
}
