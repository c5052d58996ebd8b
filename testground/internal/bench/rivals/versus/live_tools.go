package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// A site is a host with a copy of the folder. The first of a group publishes.
type site struct {
	*netns.Host
	home    string
	process *process.Process // nil if the site only pulls
	pulled  float64          // CPU seconds of its pulls
}

func (s *site) path(at string) string { return filepath.Join(s.home, "folder", at) }

func (s *site) command(binary string, args ...string) process.Command {
	return process.Command{Path: binary, Args: args, Dir: s.home, On: s.Do, Tied: true,
		Env: []string{"HOME=" + s.home, "XDG_DATA_HOME=", "XDG_CONFIG_HOME=", "XDG_CACHE_HOME=", "P2PNODE_REPO=", "P2PNODE_MDNS=false", "STMONITORED=yes"}}
}

func (s *site) start(ctx context.Context, binary string, args ...string) (err error) {
	s.process, err = process.Start(ctx, s.command(binary, args...))
	return err
}

// pull runs a receiver's command to its end.
func (s *site) pull(ctx context.Context, binary string, args ...string) error {
	p, err := process.Start(ctx, s.command(binary, args...))
	if err != nil {
		return err
	}
	s.pulled += p.Used().Seconds()
	return p.Wait()
}

func (s *site) remove() {
	if s.process != nil {
		s.process.Kill()
	}
	os.RemoveAll(s.home)
}

// cpu returns the seconds that the site's programs and their ended children have used.
func (s *site) cpu() float64 {
	if s.process == nil {
		return s.pulled
	}
	return cpuSeconds(s.process.Pid())
}

// cpuSeconds returns the time that a process and its ended children have used, or 0 on other systems than Linux.
func cpuSeconds(pid int) float64 {
	used, _ := process.CPUTime(pid)
	return used.Seconds()
}

// A syncer is a program that keeps folders equal.
type syncer struct {
	name   string
	binary string
	start  func(ctx context.Context, sites []*site) error
	pull   func(ctx context.Context, from, to *site) error // nil if it notices changes by itself
}

func (v *versus) syncers() []syncer {
	ours := syncer{v.ours.name, v.ours.binary, v.ours.startFollowers, nil}
	if v.table.paired {
		return []syncer{ours, {v.kubo.name, v.kubo.binary, v.kubo.startFollowers, nil}}
	}
	return []syncer{ours, {"syncthing", "syncthing", startSyncthing, nil}, {"rsync", "rsync", startRsync, pullRsync}}
}

func (build side) startFollowers(ctx context.Context, sites []*site) error {
	if err := sites[0].start(ctx, build.binary, "share", "--live", "folder"); err != nil {
		return err
	}
	text, err := sites[0].process.Await(ctx, func(line string) bool { return strings.HasPrefix(line, string(ticket.File)) })
	for _, s := range sites[1:] {
		if err == nil {
			err = s.start(ctx, build.binary, "follow", text, "folder")
		}
	}
	return err
}

// syncthingConfig has the defaults of a new folder, and turns off every service on the internet.
const syncthingConfig = `<configuration version="36">
<folder id="f" path="%s" type="%s" rescanIntervalS="3600" fsWatcherEnabled="true" fsWatcherDelayS="10">%s</folder>%[3]s
<gui enabled="false"></gui>
<options><listenAddress>tcp://0.0.0.0:22000</listenAddress><globalAnnounceEnabled>false</globalAnnounceEnabled>
<localAnnounceEnabled>false</localAnnounceEnabled><relaysEnabled>false</relaysEnabled><natEnabled>false</natEnabled>
<urAccepted>-1</urAccepted><autoUpgradeIntervalH>0</autoUpgradeIntervalH><crashReportingEnabled>false</crashReportingEnabled>
<setLowPriority>false</setLowPriority></options></configuration>`

func startSyncthing(ctx context.Context, sites []*site) error {
	devices := ""
	for _, s := range sites {
		if _, err := process.Run(ctx, s.command("syncthing", "generate", "--home=st", "--no-default-folder")); err != nil {
			return err
		}
		text, err := os.ReadFile(filepath.Join(s.home, "st", "config.xml"))
		if err != nil {
			return err
		}
		devices += fmt.Sprintf(`<device id="%s"><address>tcp://%s:22000</address></device>`, regexp.MustCompile(`(\w{7}-){7}\w{7}`).Find(text), s.Addr())
	}
	role := "sendonly"
	for _, s := range sites {
		err := os.WriteFile(filepath.Join(s.home, "st", "config.xml"), fmt.Appendf(nil, syncthingConfig, s.path(""), role, devices), 0o600)
		if err == nil {
			err = s.start(ctx, "syncthing", "serve", "--home=st", "--no-browser", "--no-restart", "--no-upgrade")
		}
		if err == nil {
			_, err = s.process.Await(ctx, func(line string) bool { return strings.Contains(line, "Completed initial scan") })
		}
		if err != nil {
			return err
		}
		role = "receiveonly"
	}
	return nil
}

func startRsync(ctx context.Context, sites []*site) error {
	return serveRsync(ctx, sites[0], fmt.Sprintf("[f]\npath = %s\n", sites[0].path("")))
}

// serveRsync starts a daemon with the modules of a configuration file.
func serveRsync(ctx context.Context, s *site, modules string) error {
	config := []byte("log file = /dev/stdout\nreverse lookup = no\nuse chroot = no\nuid = 0\n" + modules)
	err := os.WriteFile(filepath.Join(s.home, "rsyncd.conf"), config, 0o600)
	if err == nil {
		err = s.start(ctx, "rsync", "--daemon", "--no-detach", "--config=rsyncd.conf")
	}
	if err == nil {
		_, err = s.process.Await(ctx, func(line string) bool { return strings.Contains(line, "listening on port") })
	}
	return err
}

func pullRsync(ctx context.Context, from, to *site) error {
	return to.pull(ctx, "rsync", "-az", "--delete", fmt.Sprintf("rsync://%s/f/", from.Addr()), to.path(""))
}
