package daemon

import (
	"fmt"
	"net"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
)

// openMetrics adds the endpoint for metrics, unless they are off.
func (d *Daemon) openMetrics() error {
	if d.metrics == nil {
		return nil
	}
	l, err := net.Listen("tcp", d.config.Metrics)
	if err != nil {
		return fmt.Errorf("serve metrics: %w", err)
	}
	d.addEndpoint(d.metrics.Server(d.node), l)
	d.metricsURL = "http://" + l.Addr().String() + "/metrics"
	return nil
}

// newMetrics returns nil if metrics are off.
func newMetrics(c *config.Config, repo string) *metrics.Metrics {
	if c.Metrics == config.Off {
		return nil
	}
	m := metrics.New(version.Current().Version)
	m.Folders(folders.List{Repo: repo}.Reports)
	return m
}
