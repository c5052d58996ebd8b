// Command release builds an archive for each system, packages for Linux, their checksums and a list
// of the included modules. The same commit, version and Go release give the same bytes.
//
//	go run . -version 0.1.0 -out ../../dist
//
// It is a separate module, so that building p2pnode does not need the packaging libraries.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/CycloneDX/cyclonedx-go"
)

// platform is a system and processor, as Go names them.
type platform struct{ os, arch string }

func platforms() []platform {
	return []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"linux", "arm"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}, {"windows", "arm64"}}
}

func main() {
	version := flag.String("version", "", "`number` of the release, such as 0.1.0")
	out := flag.String("out", "dist", "`folder` for the files")
	only := flag.String("only", "", "one `system/processor` alone, such as linux/amd64")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := release(ctx, strings.TrimPrefix(*version, "v"), *out, *only); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// release builds and packs a version for every platform, or for the os/arch that only names. The packages and their
// checksums go to the folder out.
func release(ctx context.Context, version, out, only string) error {
	if version == "" {
		return fmt.Errorf("name the version: -version 0.1.0")
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "p2pnode-release-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	s, err := checkOut(ctx, version, work)
	if err != nil {
		return err
	}
	extras, err := s.extras(ctx)
	if err != nil {
		return err
	}
	var made []string
	for _, p := range platforms() {
		if only != "" && only != p.os+"/"+p.arch {
			continue
		}
		binary, err := s.build(ctx, p)
		if err != nil {
			return err
		}
		names, err := s.pack(p, binary, extras, out)
		if err != nil {
			return fmt.Errorf("pack for %s/%s: %w", p.os, p.arch, err)
		}
		made = append(made, names...)
	}
	if len(made) == 0 {
		return fmt.Errorf("no release is made for %q: name one such as linux/amd64", only)
	}
	return writeSums(out, made)
}

// pack writes the archive, the list of modules and, for Linux, the packages.
func (s *source) pack(p platform, binary string, extras []member, out string) ([]string, error) {
	base := fmt.Sprintf("p2pnode_%s_%s_%s", s.version, p.os, p.arch)
	archive, write := base+".tar.gz", writeTar
	program := member{name: "p2pnode", from: binary, mode: 0o755}
	if p.os == "windows" {
		archive, write = base+".zip", writeZip
		program.name += ".exe"
	}
	if err := write(filepath.Join(out, archive), base, append([]member{program}, extras...), s.time); err != nil {
		return nil, err
	}
	list := base + ".cdx.json"
	if err := writeModules(filepath.Join(out, list), binary, s); err != nil {
		return nil, err
	}
	made := []string{archive, list}
	if p.os == "linux" {
		packages, err := s.packages(p.arch, binary, out)
		if err != nil {
			return nil, err
		}
		made = append(made, packages...)
	}
	return made, nil
}

// writeSums writes what sha256sum -c reads.
func writeSums(out string, names []string) (err error) {
	f, err := os.Create(filepath.Join(out, "SHA256SUMS"))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	for _, name := range names {
		sum, err := sumOf(filepath.Join(out, name))
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(f, "%x  %s\n", sum, name); err != nil {
			return err
		}
		fmt.Println(name)
	}
	return nil
}

func sumOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}

// writeModules lists the modules that a program was built from, as a CycloneDX bill of materials.
func writeModules(path, binary string, s *source) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	list := []cyclonedx.Component{{Type: cyclonedx.ComponentTypeLibrary, Name: "std", Version: info.GoVersion}}
	for _, m := range info.Deps {
		m = cmp.Or(m.Replace, m)
		url := fmt.Sprintf("pkg:golang/%s@%s", m.Path, m.Version)
		list = append(list, cyclonedx.Component{Type: cyclonedx.ComponentTypeLibrary, BOMRef: url, PackageURL: url, Name: m.Path, Version: m.Version})
	}
	b := cyclonedx.NewBOM()
	b.Metadata = &cyclonedx.Metadata{
		Timestamp: s.time.Format(time.RFC3339),
		Component: &cyclonedx.Component{Type: cyclonedx.ComponentTypeApplication, Name: "p2pnode", Version: s.version},
	}
	b.Components = &list
	return create(path, func(w io.Writer) error {
		return cyclonedx.NewBOMEncoder(w, cyclonedx.BOMFileFormatJSON).SetPretty(true).Encode(b)
	})
}
