package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// source is the commit of a release, checked out for it alone.
type source struct {
	work    string // temporary folder
	dir     string // of the clone, in work
	version string
	time    time.Time // of the commit; all files have it
}

// checkOut clones the current commit into work and tags it there. Go stamps the program with that tag.
func checkOut(ctx context.Context, version, work string) (*source, error) {
	root, err := run(ctx, ".", nil, "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	changed, err := run(ctx, root, nil, "git", "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return nil, err
	}
	if changed != "" {
		return nil, fmt.Errorf("a release is made of a commit; commit these first:\n%s", changed)
	}
	dir := filepath.Join(work, "source")
	s := &source{work: work, dir: dir, version: version}
	if _, err := run(ctx, work, nil, "git", "clone", "-q", "--no-tags", "-c", "core.autocrlf=false", root, dir); err != nil {
		return nil, err
	}
	if _, err := run(ctx, dir, nil, "git", "update-ref", "refs/tags/v"+version, "HEAD"); err != nil {
		return nil, err
	}
	text, err := run(ctx, dir, nil, "git", "log", "-1", "--format=%ct")
	if err != nil {
		return nil, err
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	s.time = time.Unix(seconds, 0).UTC()
	return s, err
}

// build returns the program for a platform, and makes it the first time.
func (s *source) build(ctx context.Context, p platform) (string, error) {
	binary := s.made(p.os+"-"+p.arch, "p2pnode")
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	// The builder's own settings must not change the bytes.
	env := []string{"CGO_ENABLED=0", "GOOS=" + p.os, "GOARCH=" + p.arch, "GOAMD64=v1", "GOARM64=v8.0", "GOARM=7", "GOWORK=off", "GOFLAGS=-mod=readonly"}
	if _, err := run(ctx, s.dir, env, "go", "build", "-trimpath", "-buildvcs=true", "-ldflags=-s -w", "-o", binary, "./cmd/p2pnode"); err != nil {
		return "", err
	}
	info, err := buildinfo.ReadFile(binary)
	if err == nil && info.Main.Version != "v"+s.version {
		err = fmt.Errorf("build for %s/%s: Go stamped it %s, not v%s: use a version such as 0.1.0", p.os, p.arch, info.Main.Version, s.version)
	}
	return binary, err
}

// extras are the files beside the program: licences, manual pages and completions, which it writes itself.
func (s *source) extras(ctx context.Context) ([]member, error) {
	program, err := s.build(ctx, platform{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return nil, err
	}
	env := []string{"TZ=UTC", "SOURCE_DATE_EPOCH=" + strconv.FormatInt(s.time.Unix(), 10)}
	if _, err := run(ctx, s.dir, env, program, "man", s.made("man")); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.made("completions"), 0o755); err != nil {
		return nil, err
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		text, err := run(ctx, s.dir, nil, program, "completion", shell)
		if err == nil {
			err = os.WriteFile(s.made("completions", shell), []byte(text+"\n"), 0o644)
		}
		if err != nil {
			return nil, err
		}
	}
	var list []member
	for _, name := range []string{"README.md", "CHANGELOG.md", "LICENSE", "LICENSE-APACHE", "LICENSE-MIT"} {
		list = append(list, member{name: name, from: filepath.Join(s.dir, name), mode: 0o644})
	}
	for _, folder := range []string{"man", "completions"} {
		files, err := os.ReadDir(s.made(folder))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			list = append(list, member{name: folder + "/" + f.Name(), from: s.made(folder, f.Name()), mode: 0o644})
		}
	}
	return list, nil
}

// made returns the path of a generated file. Inside the clone, it would make Go stamp builds as dirty.
func (s *source) made(names ...string) string {
	return filepath.Join(append([]string{s.work, "made"}, names...)...)
}

// run returns what a command prints, without the last line's end.
func run(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", filepath.Base(name), strings.Join(args, " "), err)
	}
	return strings.TrimRight(string(out), "\n"), nil
}
