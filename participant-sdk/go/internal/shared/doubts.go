package shared

import (
	"log/slog"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const maxDoubtPlaces = 1000

var module = strings.TrimSuffix(reflect.TypeFor[Doubt]().PkgPath(), "/internal/shared")

// libraries are the beginnings of the functions that are not the application's.
var libraries = []string{
	module + ".", module + "/internal/", "database/", "net/", "reflect.", "runtime.", "gorm.io/", "github.com/jackc/",
}

// Doubt says why work may differ from the same work alone. docs/internals/inner-transactions.md lists the kinds.
type Doubt struct{ Kind, Text string }

func (d *Doubt) Error() string { return d.Kind + ": " + d.Text }

// Doubts counts doubts, and logs each once for its place in the application's code.
type Doubts struct {
	Log   *slog.Logger
	Count func(kind string) // may be nil

	mutex  sync.Mutex
	logged map[string]bool
}

// Raise counts and logs the doubt, and returns it.
func (d *Doubts) Raise(doubt *Doubt) error {
	if d.Count != nil {
		d.Count(doubt.Kind)
	}
	if place := placeInApplication(); d.isNew(doubt.Kind + place) {
		d.Log.Warn("concordat: "+doubt.Error(), "place", place)
	}
	return doubt
}

func (d *Doubts) isNew(key string) bool {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.logged[key] || len(d.logged) >= maxDoubtPlaces {
		return false
	}
	if d.logged == nil {
		d.logged = map[string]bool{}
	}
	d.logged[key] = true
	return true
}

func placeInApplication() string {
	frame := FindCaller(func(function string) bool {
		return !slices.ContainsFunc(libraries, func(one string) bool { return strings.HasPrefix(function, one) })
	})
	if frame.File == "" {
		return ""
	}
	return frame.File + ":" + strconv.Itoa(frame.Line)
}

// FindCaller returns the innermost frame of this goroutine whose function fits, or an empty one.
func FindCaller(fits func(function string) bool) runtime.Frame {
	var counters [256]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(2, counters[:])])
	for {
		frame, hasMore := frames.Next()
		if fits(frame.Function) {
			return frame
		} else if !hasMore {
			return runtime.Frame{}
		}
	}
}
