package env

import (
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// strayEventsMax is how many console events may be released keys and changes of focus, rather than text.
const strayEventsMax = 8

// pasteContinues reports whether a console has more input after pastePause, and reads none of it.
func pasteContinues(tty *os.File) bool {
	time.Sleep(pastePause)
	var events uint32
	return windows.GetNumberOfConsoleInputEvents(windows.Handle(tty.Fd()), &events) == nil && events > strayEventsMax
}
