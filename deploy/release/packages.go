package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// packages writes those that nfpm.yaml describes.
func (s *source) packages(arch, binary, out string) (names []string, err error) {
	if arch == "arm" {
		arch = "arm7" // nfpm's name for Debian's armhf and RPM's armv7hl
	}
	values := map[string]string{"VERSION": s.version, "ARCH": arch, "PROGRAM": binary, "SOURCE": s.dir, "MADE": s.made()}
	text, err := os.ReadFile(filepath.Join(s.dir, "deploy", "release", "nfpm.yaml"))
	if err != nil {
		return nil, err
	}
	c, err := nfpm.Parse(strings.NewReader(os.Expand(string(text), func(name string) string { return values[name] })))
	if err != nil {
		return nil, err
	}
	for _, format := range []string{"deb", "rpm"} {
		info, err := c.Get(format)
		if err != nil {
			return nil, err
		}
		info.MTime = s.time
		info = nfpm.WithDefaults(info)
		p, err := nfpm.Get(format)
		if err != nil {
			return nil, err
		}
		name := p.ConventionalFileName(info)
		if err := create(filepath.Join(out, name), func(w io.Writer) error { return p.Package(info, w) }); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}
