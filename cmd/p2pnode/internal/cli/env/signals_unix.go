//go:build !windows

package env

import (
	"os"
	"os/signal"
	"syscall"
)

// endSignals returns the signals that start a graceful shutdown. SIGHUP stays ignored under nohup.
func endSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// catchBrokenPipes turns SIGPIPE into an error of the write. Child processes would inherit an ignored signal.
func catchBrokenPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
