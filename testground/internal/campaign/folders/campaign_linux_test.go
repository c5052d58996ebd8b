//go:build campaign

package folders

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var (
	binaryFlag   = flag.String("folders.binary", "", "p2pnode binary to test (default: build it)")
	killsFlag    = flag.Int("folders.kills", 2, "kills in the first half of the run, of the publisher and a follower in turn")
	seedFlag     = flag.Uint64("folders.seed", 1, "seed of the tools' pauses and of the kills")
	versionsFlag = flag.Int("folders.versions", 40, "versions that have to reach a follower")
)

const (
	followerCount = 3
	// secret is in every excluded file.
	secret = "excluded-from-the-share"
	// stallMax exceeds two of a follower's longest waits before a retry.
	stallMax = 3 * time.Minute
)

type campaign struct {
	*testing.T
	binary    string
	testdata  string
	reports   string // a pipe, to which the followers' hooks write
	publisher *machine
	followers []*machine
}

func TestUnattended(t *testing.T) {
	testbed.Long(t)
	t.Logf("seed %d", *seedFlag)
	c := newCampaign(t)
	must.Succeed(t, unix.Mkfifo(c.reports, 0o600))
	pipe, err := os.OpenFile(c.reports, os.O_RDWR, 0) // as a writer too, so that it does not end with a hook
	must.Succeed(t, err)
	defer pipe.Close()
	c.remember()
	for _, m := range c.machines() {
		m.start()
	}
	stopTools := c.publisher.startTools()
	defer stopTools()
	reports := bufio.NewScanner(pipe)
	c.publishVersions(pipe, reports)
	stopTools()
	c.awaitRest()
	must.Succeed(t, pipe.SetReadDeadline(time.Now().Add(time.Second)))
	for reports.Scan() {
		c.judge(reports.Text())
	}
	for _, m := range c.machines() {
		m.checkLevels()
		must.Succeed(t, m.runner.Stop())
	}
	for _, m := range c.followers {
		m.checkCopies()
	}
}

func newCampaign(t *testing.T) *campaign {
	for _, tool := range []string{"git", "sqlite3", "logrotate"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	latency := func(_, _ int) time.Duration { return 5 * time.Millisecond }
	lab, err := netns.Open(netns.Options{Hosts: 1 + followerCount, Latency: latency, Parallel: true})
	if _, unavailable := errors.AsType[*netns.UnavailableError](err); unavailable {
		t.Skip(err)
	}
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, lab.Close()) })
	c := &campaign{T: t, binary: *binaryFlag, reports: filepath.Join(t.TempDir(), "reports")}
	c.testdata, err = filepath.Abs("testdata")
	must.Succeed(t, err)
	if c.binary == "" {
		c.binary, err = process.Build(t.Context(), t.TempDir())
		must.Succeed(t, err)
	}
	c.publisher = c.newMachine("publisher", lab.Hosts()[0])
	for i, host := range lab.Hosts()[1:] {
		c.followers = append(c.followers, c.newMachine(fmt.Sprint("follower ", i+1), host))
	}
	return c
}

func (c *campaign) machines() []*machine { return append([]*machine{c.publisher}, c.followers...) }

func (c *campaign) script(name string) string { return filepath.Join(c.testdata, name) }

// remember sets up every folder on every machine. No flag is typed again afterwards.
func (c *campaign) remember() {
	hook := fmt.Sprintf("sh '%s' $PPID", c.script("inspect.sh"))
	for _, folder := range folderNames() {
		must.Succeed(c.T, os.Mkdir(c.publisher.Path(folder), 0o755))
		must.Succeed(c.T, c.publisher.work(folder, 0))
		share := append([]string{"share", "-q", "--live", "--remember", folder}, c.exclude(folder)...)
		ticket := c.publisher.Do(share...)
		for _, m := range c.followers {
			m.Do("follow", "--remember", "--trash-max", "8MB", "--exec", hook, ticket, folder)
		}
	}
}

// exclude returns the flags for a folder's exclusions, and writes those of its ignore file.
func (c *campaign) exclude(folder string) (flags []string) {
	flags = []string{"--exclude=*.key"}
	patterns := append(ignoredIn(folder), ".env")
	if toolOf(folder) != "git" {
		must.Succeed(c.T, os.WriteFile(c.publisher.Path(folder+"/.gitignore"), []byte(strings.Join(patterns, "\n")), 0o644))
		return append(flags, "--gitignore")
	}
	for _, pattern := range append(patterns, "!.git") { // its .git must arrive
		flags = append(flags, "--exclude="+pattern)
	}
	return flags
}

// publishVersions judges the followers' reports until enough versions have arrived, and kills processes meanwhile.
func (c *campaign) publishVersions(pipe *os.File, reports *bufio.Scanner) {
	rnd := rand.New(rand.NewPCG(*seedFlag, 0))
	versions := make(map[string]bool)
	arrivals := make(map[string]int) // by folder
	kills := 0
	for len(versions) < *versionsFlag && !c.Failed() {
		must.Succeed(c.T, pipe.SetReadDeadline(time.Now().Add(stallMax)))
		if !reports.Scan() {
			c.Fatalf("after %d versions and %d kills: %v; %v", len(versions), kills, reports.Err(), c.compare())
		}
		for _, m := range c.machines() {
			m.checkRunning()
			m.measure(len(versions) * quarters / *versionsFlag)
		}
		folder, version := c.judge(reports.Text())
		versions[version] = true
		arrivals[folder]++
		killsDue := min(*killsFlag, 2*len(versions)*(*killsFlag+1) / *versionsFlag)
		if kills < killsDue {
			victim := c.publisher
			if kills%2 == 1 {
				victim = c.followers[rnd.IntN(followerCount)]
			}
			victim.runner.Kill()
			victim.start()
			kills++
		}
	}
	c.Logf("%d versions, %d kills; inspected copies: %v", len(versions), kills, arrivals)
	if c.Failed() {
		c.FailNow()
	}
}

// judge reads a line of inspect.sh.
func (c *campaign) judge(report string) (folder, version string) {
	folder, rest, _ := strings.Cut(report, " ")
	version, verdict, _ := strings.Cut(rest, " ")
	if strings.TrimSpace(verdict) != "ok" {
		c.Errorf("version %s of %s: %s", version, folder, verdict)
	}
	return folder, version
}

func (c *campaign) awaitRest() {
	began := time.Now()
	for range time.Tick(time.Second) {
		err := c.compare()
		if err == nil {
			c.Logf("all copies are up to date %.0f s after the last change", time.Since(began).Seconds())
			return
		}
		if time.Since(began) > stallMax {
			c.Fatal(err)
		}
	}
}

// compare fails unless every follower has the publisher's files, and both sides say so.
func (c *campaign) compare() error {
	published := c.publisher.statuses()
	for _, m := range c.followers {
		followed := m.statuses()
		for _, folder := range folderNames() {
			if !agree(published[folder], followed[folder]) {
				return fmt.Errorf("the publisher says %+v, and %s says %+v", published[folder], m.name, followed[folder])
			}
			args := []string{"-rq", c.publisher.Path(folder), folder}
			for _, pattern := range append(ignoredIn(folder), ".p2pnode", "*.key", ".env") {
				args = append(args, "-x", pattern)
			}
			out, err := m.With("diff").Try(args...)
			if err != nil {
				return fmt.Errorf("%s: %w%s", m.name, err, out)
			}
		}
	}
	return nil
}

func agree(published, followed status) bool {
	for _, follower := range published.Followers {
		if !follower.Connected || follower.Version != published.Version {
			return false
		}
	}
	upToDate := published.State == "up-to-date" && followed.State == "up-to-date"
	return upToDate && followed.Version == published.Version && len(published.Followers) == followerCount
}

// checkCopies inspects a follower's repositories, and searches its whole disk, with trash and cache, for excluded bytes.
func (m *machine) checkCopies() {
	if leaks, err := m.With("grep").Try("-rlF", secret, "."); process.Code(err) != 1 {
		m.Errorf("%s has excluded bytes in %s: %v", m.name, leaks, err)
	}
	for _, folder := range folderNames() {
		if kept, _ := filepath.Glob(m.Path("." + folder + ".p2pnode-*/kept/*")); len(kept) > 0 { // usually there is no such folder
			m.Errorf("%s took published files of %s for its user's edits: %v", m.name, folder, kept)
		}
		if toolOf(folder) != "git" {
			continue
		}
		if out, err := m.With("git").Try("-C", folder, "fsck", "--strict"); err != nil {
			m.Errorf("%s: %v%s", m.name, err, out)
		}
	}
}
