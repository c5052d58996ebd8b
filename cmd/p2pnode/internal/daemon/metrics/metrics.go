// Package metrics serves Prometheus metrics and the liveness and readiness checks. It exports the
// node's own counters, and measures only the gateway's requests itself.
//
// Names that begin with p2pnode_ are stable, for dashboards and alerts. docs/reference/counters.md lists them.
package metrics

import (
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/libp2p/go-libp2p/config"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/p2pnode/p2pnode/node"
)

// Metrics is the Prometheus registry of one process.
type Metrics struct {
	registry *prometheus.Registry
	begun    *prometheus.HistogramVec
	done     *prometheus.HistogramVec
	aborted  prometheus.Counter
}

// New returns the metrics of a process that runs the given version.
func New(version string) *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		begun: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "p2pnode_gateway_first_byte_seconds",
			Help:    "Time to the first byte of a gateway response.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9), // up to a minute
		}, []string{"code"}),
		done: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "p2pnode_gateway_request_seconds",
			Help:    "Duration of gateway requests.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 12), // up to an hour
		}, []string{"code", "method"}),
		aborted: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "p2pnode_gateway_aborted_total",
			Help: "Gateway responses aborted after the header.",
		}),
	}
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "p2pnode_build_info", Help: "Always 1; the label holds the p2pnode version.",
		ConstLabels: prometheus.Labels{"version": version},
	}, func() float64 { return 1 })
	m.registry.MustRegister(m.begun, m.done, m.aborted, build,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Host is a libp2p option that registers the host's metrics with m.
func (m *Metrics) Host(c *config.Config) error {
	c.DisableMetrics = false
	c.PrometheusRegisterer = m.registry
	return nil
}

// Gateway measures the requests that h answers. A response that h aborts, by panicking,
// has no final status and is counted apart.
func (m *Metrics) Gateway(h http.Handler) http.Handler {
	h = promhttp.InstrumentHandlerTimeToWriteHeader(m.begun, promhttp.InstrumentHandlerDuration(m.done, h))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		complete := false
		defer func() {
			if !complete && r.Context().Err() == nil { // a client that leaves is not a failure
				m.aborted.Inc()
			}
		}()
		h.ServeHTTP(w, r)
		complete = true
	})
}

// condition returns a gauge that is 1 while holds returns true.
func condition(name, help string, holds func() bool) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(oneIf(holds())) })
}

// Server serves /metrics, /healthz and /readyz of a node.
func (m *Metrics) Server(n *node.Node) *http.Server {
	m.registry.MustRegister(counters{n}, versions{n},
		condition("p2pnode_ready", "1 while /readyz returns 200.", func() bool { return n.Ready() == nil }),
		condition("p2pnode_store_writable", "0 while the repo is full or read-only.", func() bool {
			err := n.Ready() // it reports the repo first
			return err == nil || errors.Is(err, node.ErrAlone)
		}))
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := n.Ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		io.WriteString(w, "ready\n")
	})
	return m.server(mux)
}

// ProcessServer serves /metrics and /healthz of a process that has no node of its own.
func (m *Metrics) ProcessServer() *http.Server { return m.server(http.NewServeMux()) }

func (m *Metrics) server(mux *http.ServeMux) *http.Server {
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: scrapesMax}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok\n") })
	return &http.Server{Handler: mux, ReadHeaderTimeout: clientTimeout, WriteTimeout: clientTimeout, MaxHeaderBytes: headerSizeMax}
}

const (
	scrapesMax    = 4 // at a time; a scraper comes only every few seconds
	clientTimeout = 10 * time.Second
	headerSizeMax = 16 << 10 // bytes
)
