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

// nginxConfig takes the file of nginx's process ID, further settings, the address, and the settings of the one location.
// The user matters only if root runs the benchmark, whose files nobody else may read.
const nginxConfig = `daemon off; user root; worker_processes auto; pid %q; error_log stderr notice;
events {}
http {
	sendfile on; tcp_nopush on; access_log off; keepalive_requests 1000000000; %s
	server { listen %s; location / { %s } }
}
`

// nginx is a running web server.
type nginx struct {
	*process.Process
	addr string
}

// startFileServer serves the files below root, with the usual settings. Ranges do without sendfile: together with
// tcp_nopush, it makes every other one stall for 40 ms on loopback.
func startFileServer(ctx context.Context, dir, root string) (*nginx, error) {
	return startNginx(ctx, filepath.Join(dir, "files"), "", fmt.Sprintf("root %q; if ($http_range) { sendfile off; }", root))
}

// startProxy forwards to a gateway, with the settings of docs/guides/run-a-gateway.md.
func startProxy(ctx context.Context, dir, gateway string) (*nginx, error) {
	const location = `proxy_pass http://gateway; proxy_http_version 1.1; proxy_set_header Connection "";
		proxy_set_header Host $http_host; proxy_set_header X-Forwarded-Proto $scheme; proxy_max_temp_file_size 0;`
	return startNginx(ctx, filepath.Join(dir, "proxy"), "upstream gateway { server "+gateway+"; keepalive 32; }", location)
}

// startNginx listens on loopback. The paths of its own files begin with prefix.
func startNginx(ctx context.Context, prefix, settings, location string) (*nginx, error) {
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

	config := prefix + ".conf"
	if err := os.WriteFile(config, fmt.Appendf(nil, nginxConfig, prefix+".pid", settings, addr, location), 0o644); err != nil {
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
