package otlp

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// timeoutDefault is the specification's limit for one export.
const timeoutDefault = 10 * time.Second

// environment reads the OTEL_ variables that the SDK leaves to its caller. As the specification asks, empty
// is unset, case does not matter in a choice, and a malformed value is logged and ignored.
type environment struct{ log *slog.Logger }

// ignore does not quote the value, which may be a secret.
func (e environment) ignore(name, want string) {
	e.log.Warn("ignoring a malformed value in the environment", "variable", name, "want", want)
}

// choice returns one of the allowed values of a variable, by default the first.
func (e environment) choice(name string, allowed ...string) string {
	text := cmp.Or(strings.TrimSpace(os.Getenv(name)), allowed[0])
	for _, value := range allowed {
		if strings.EqualFold(text, value) {
			return value
		}
	}
	e.ignore(name, strings.Join(allowed, " or "))
	return allowed[0]
}

// number reads a variable of up to 31 bits. ok is false if it is unset, malformed or less than least.
func (e environment) number(name string, least int64) (n int64, ok bool) {
	text := strings.TrimSpace(os.Getenv(name))
	n, err := strconv.ParseInt(text, 10, 32)
	ok = err == nil && n >= least
	if !ok && text != "" {
		e.ignore(name, "a whole number of at least "+strconv.FormatInt(least, 10))
	}
	return n, ok
}

// pairs returns the well-formed members of a list of key=value, whose values are percent-encoded.
func (e environment) pairs(name string) (members []string) {
	for member := range strings.SplitSeq(os.Getenv(name), ",") {
		key, value, ok := strings.Cut(member, "=")
		if _, err := url.PathUnescape(value); ok && err == nil && strings.TrimSpace(key) != "" {
			members = append(members, member)
		} else if strings.TrimSpace(member) != "" {
			e.ignore(name, "key=value,key=value with % written as %25")
		}
	}
	return members
}

func (e environment) disabled() bool {
	off := e.choice("OTEL_SDK_DISABLED", "false", "true") == "true" || e.choice("OTEL_TRACES_EXPORTER", "otlp", "none") == "none"
	if off {
		e.log.Info("traces are off: OTEL_SDK_DISABLED or OTEL_TRACES_EXPORTER overrides the traces setting")
	}
	return off
}

// repair takes malformed values out of the process's environment, which the SDK reads by itself: it
// fails on an empty member of a list, panics on a negative size and spins on a delay of 0.
func (e environment) repair() {
	const attributes = "OTEL_RESOURCE_ATTRIBUTES"
	if os.Getenv(attributes) != "" {
		os.Setenv(attributes, strings.Join(e.pairs(attributes), ","))
	}
	for name, least := range map[string]int64{
		"OTEL_BSP_MAX_QUEUE_SIZE": 1, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE": 1, "OTEL_BSP_SCHEDULE_DELAY": 1, "OTEL_BSP_EXPORT_TIMEOUT": 0,
	} {
		if n, ok := e.number(name, least); ok {
			os.Setenv(name, strconv.FormatInt(n, 10))
		} else {
			os.Unsetenv(name)
		}
	}
}

// exporterVariable names the variable of an exporter option: that for traces if it is set, else that for all signals.
func exporterVariable(option string) string {
	if name := "OTEL_EXPORTER_OTLP_TRACES_" + option; os.Getenv(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + option
}

func (e environment) header() http.Header {
	name, header := exporterVariable("HEADERS"), make(http.Header)
	for _, member := range e.pairs(name) {
		key, value, _ := strings.Cut(member, "=")
		value, _ = url.PathUnescape(strings.TrimSpace(value)) // checked by pairs
		key = strings.TrimSpace(key)
		if httpguts.ValidHeaderFieldName(key) && httpguts.ValidHeaderFieldValue(value) {
			header.Set(key, value)
		} else {
			e.ignore(name, "HTTP headers")
		}
	}
	return header
}

func (e environment) timeout() time.Duration {
	if ms, ok := e.number(exporterVariable("TIMEOUT"), 0); ok {
		return time.Duration(ms) * time.Millisecond
	}
	return timeoutDefault
}

func (e environment) gzip() bool {
	return e.choice(exporterVariable("COMPRESSION"), "none", "gzip") == "gzip"
}
