package badgerdb

import (
	"errors"
	"runtime"
	"strings"
)

// AbortOpen is for the output of the standard logger, which only a program may set. If badger cannot open or map its
// file DISCARD, it calls log.Fatal. Given that message, AbortOpen does not return: the call of Open fails with it
// instead. It ignores all other messages.
func AbortOpen(message []byte) {
	callers := make([]uintptr, 32) // badger's lie within ten frames of the logger's output
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	fatal := false
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fatal = fatal || f.Function == "log.Fatalf"
		if fatal && strings.HasSuffix(f.Function, "/badgerdb.open") {
			panic(errors.New(strings.Join(strings.Fields(string(message)), " ")))
		}
	}
}
