package env

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"net/url"

	golog "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/gologshim"
	"go.uber.org/zap"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

// Logger returns the logger of the process, which the first call's configuration describes. It is safe for concurrent use.
func (a *Env) Logger(c *config.Config) *slog.Logger {
	a.logOnce.Do(func() {
		o := &slog.HandlerOptions{Level: c.Level()}
		if c.LogFormat == config.JSON {
			a.log = logs.NewHandler(slog.NewJSONHandler(a.Stderr, o))
		} else {
			a.log = logs.NewHandler(slog.NewTextHandler(a.Stderr, o))
		}
		divertMDNSLog(slog.New(a.log))
	})
	return slog.New(a.log)
}

// divertMDNSLog turns the output of the mDNS library into debug records. The library has no logger
// option, and prints to the standard logger whenever a machine lacks IPv4 or IPv6 multicast.
func divertMDNSLog(to *slog.Logger) {
	rest := log.Writer()
	if earlier, ok := rest.(mdnsLog); ok {
		rest = earlier.rest
	}
	log.SetOutput(mdnsLog{to, rest})
}

// mdnsLog is an output of the standard logger, which calls Write once per message.
type mdnsLog struct {
	to   *slog.Logger
	rest io.Writer
}

func (m mdnsLog) Write(message []byte) (int, error) {
	for _, prefix := range []string{"[zeroconf] ", "[ERR] zeroconf: ", "[WARN] mdns: ", "failed to unregister: "} {
		if i := bytes.Index(message, []byte(prefix)); i >= 0 {
			m.to.Debug("mDNS library", "message", string(bytes.TrimSpace(message[i:])))
			return len(message), nil
		}
	}
	return m.rest.Write(message)
}

// EscapeLibraryLogs escapes control characters in the global loggers of libraries, which quote peers.
func EscapeLibraryLogs(to io.Writer) {
	stderr := terminal.NewWriter(to)
	log.SetOutput(stderr)
	c := golog.GetConfig()
	open := func(*url.URL) (zap.Sink, error) { return logSink{stderr}, nil }
	if !c.Stderr || c.URL != "" || zap.RegisterSink("escaped", open) != nil {
		return
	}
	c.Stderr, c.URL = false, "escaped:stderr"
	if c.Format == golog.ColorizedOutput {
		c.Format = golog.PlaintextOutput
	}
	golog.SetupLogging(c)
}

// logSink is a writer as go-log takes it.
type logSink struct{ *terminal.Writer }

func (logSink) Sync() error { return nil }

// UseJSONStderr turns the rest of what a daemon writes to standard error into JSON too:
// its greeting, its last error, and the messages of libraries, whose loggers are global.
func (a *Env) UseJSONStderr() {
	a.Notices = slog.New(slog.NewJSONHandler(a.Stderr, nil))
	slog.SetDefault(a.Notices)
	c := golog.GetConfig()
	c.Format = golog.JSONOutput
	golog.SetupLogging(c)
	gologshim.SetDefaultHandler(golog.SlogHandler())
}
