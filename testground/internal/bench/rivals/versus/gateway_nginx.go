package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// nginxName is the program, and the name of its samples.
const nginxName = "nginx"

var errNoNginx = errors.New("nginx is not installed")

// nginxConfig has the usual settings for static files. Its arguments are the folder for nginx's own files, the address
// and the root. The user matters only if root runs the benchmark, whose files nobody else may read.
//
// Ranges do without sendfile: together with tcp_nopush, it makes every other one stall for 40 ms on loopback.
const nginxConfig = `daemon off; user root; worker_processes auto; pid %[1]q; error_log stderr notice;
events {}
http {
	sendfile on; tcp_nopush on; access_log off; keepalive_requests 1000000000;
	server { listen %[2]s; root %[3]q; location / { if ($http_range) { sendfile off; } } }
}
`

// nginx is a running web server.
type nginx struct {
	*process.Process
	addr string
}

// startNginx serves the files below root on loopback.
func startNginx(ctx context.Context, dir, root string) (*nginx, error) {
	binary, err := exec.LookPath(nginxName)
	if err != nil {
		return nil, errNoNginx
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	addr := free.Addr().String()
	free.Close()

	config := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, nginxConfig, filepath.Join(dir, "nginx.pid"), addr, root), 0o644); err != nil {
		return nil, err
	}
	p, err := process.Start(ctx, process.Command{Path: binary, Args: []string{"-e", "stderr", "-c", config}})
	if err != nil {
		return nil, err
	}
	if _, err := p.Await(ctx, func(line string) bool { return strings.Contains(line, "start worker process") }); err != nil {
		p.Kill()
		return nil, fmt.Errorf("start nginx: %w", err)
	}
	return &nginx{p, addr}, nil
}
