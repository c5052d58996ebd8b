package daemon

import (
	"fmt"
	"net"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
)

// openMetrics has the daemon serve its metrics, if the configuration says where.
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

// newMetrics returns nil when the configuration wants none.
func newMetrics(c *config.Config, repo string) *metrics.Metrics {
	if c.Metrics == config.Off {
		return nil
	}
	m := metrics.New(version.Current().Version)
	m.Folders(folders.List{Repo: repo}.Reports)
	return m
}
