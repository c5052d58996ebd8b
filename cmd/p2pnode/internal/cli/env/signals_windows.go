package env

import (
	"os"
	"syscall"
)

// endSignals returns the signals that start a graceful shutdown: Ctrl-C, and the end of the window or the session.
func endSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// catchBrokenPipes does nothing: a broken pipe is an error already.
func catchBrokenPipes() {}
