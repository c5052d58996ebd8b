package deploy_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

func shell(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	out, err := process.Run(t.Context(), process.Command{Path: "sh", Dir: dir, Args: append([]string{"-ec", script, "sh"}, args...)})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// buildImage follows the Containerfile, with this machine's Go on the current commit, and returns the image's root.
// This machine stands in for the builder's image, so it provides the CA roots. Only /out moves to a temporary folder.
func buildImage(t *testing.T) string {
	t.Helper()
	src, stage, root := t.TempDir(), t.TempDir(), t.TempDir()
	shell(t, "..", `git clone -q . "$1"; cd "$1"; rm -rf $(grep -v '^#' .dockerignore)`, src)
	for _, in := range instructions(t) {
		switch w := strings.Fields(in.rest); {
		case in.word == "RUN":
			shell(t, src, strings.ReplaceAll(in.rest, " /out/", " "+stage+"/out/"))
		case in.word == "COPY" && w[0] == "--from=build":
			from := w[len(w)-2]
			if strings.HasPrefix(from, "/out/") {
				from = stage + from
			}
			to := root + w[len(w)-1]
			shell(t, root, `mkdir -p "$(dirname "$2")"; cp -r "$1" "$2"`, from, to)
			if owner, ok := strings.CutPrefix(w[1], "--chown="); ok {
				shell(t, root, `chown -R "$1" "$2"`, owner, to)
			}
		}
	}
	shell(t, root, "mkdir -p etc dev/shm; touch etc/hosts; chmod -R a+rX .") // what an engine adds
	return root
}

// kubelet runs pods in chroots, each with a network and mounts of its own.
type kubelet struct {
	t       *testing.T
	root    string
	objects cluster
	unused  []*netns.Host
	pods    []*instance
}

// instance is a pod of a StatefulSet. Its volume outlives its processes.
type instance struct {
	*kubelet
	name   string // in DNS
	spec   pod
	labels labels
	volume string

	host   *netns.Host
	daemon *exec.Cmd
	log    bytes.Buffer
}

func (k *kubelet) create(set string, i int) *instance {
	s := k.objects["StatefulSet"][set].Spec
	p := &instance{kubelet: k, name: fmt.Sprintf("%s-%d.%s", set, i, s.ServiceName),
		spec: s.Template.Spec, labels: s.Template.Metadata.Labels, volume: k.t.TempDir()}
	k.pods = append(k.pods, p)
	k.t.Cleanup(func() {
		if p.daemon != nil {
			p.daemon.Wait() // the test's context has killed it
		}
		if k.t.Failed() {
			k.t.Logf("%s:\n%s", p.name, &p.log)
		}
	})
	p.start()
	return p
}

// start starts the pod at a new address, with the daemon as process 1, and waits for its startup probe.
func (p *instance) start() {
	p.host, p.unused = p.unused[0], p.unused[1:]
	hosts := "127.0.0.1 localhost\n"
	for _, other := range p.pods {
		hosts += fmt.Sprintln(other.host.Addr(), other.name)
	}
	// Kubernetes applies fsGroup to every file, at every start.
	shell(p.t, p.volume, `chgrp -R "$1" .; chmod -R g+rwX .; find . -type d -exec chmod g+s {} +`, fmt.Sprint(p.spec.SecurityContext.FSGroup))
	if err := errors.Join(os.WriteFile(p.root+"/etc/hosts", []byte(hosts), 0o644), p.host.Do(p.confine)); err != nil {
		p.t.Fatal(err)
	}
	c := p.spec.Containers[0]
	p.daemon = p.command(append(words(p.t, last(p.t, "ENTRYPOINT")), c.Args...))
	p.daemon.SysProcAttr.Cloneflags, p.daemon.Stderr = unix.CLONE_NEWPID, &p.log
	if err := p.host.Do(p.daemon.Start); err != nil {
		p.t.Fatal(err)
	}
	period := time.Tick(time.Duration(c.StartupProbe.PeriodSeconds) * time.Second)
	for failures := 1; p.probe(c.StartupProbe) != nil; failures++ {
		if failures == c.StartupProbe.FailureThreshold {
			p.t.Fatalf("%s did not start", p.name)
		}
		<-period
	}
}

// confine sets up the calling thread, whose children inherit the result.
func (p *instance) confine() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	return errors.Join(
		unix.Mount(p.root, p.root, "", unix.MS_BIND, ""),
		unix.Mount("", p.root, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""),
		unix.Mount(p.volume, p.root+p.spec.Containers[0].VolumeMounts[0].MountPath, "", unix.MS_BIND, ""),
		unix.Mount("shm", p.root+"/dev/shm", "tmpfs", 0, "size=64m"),
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
	)
}

func (p *instance) command(words []string) *exec.Cmd {
	env, path := strings.Fields(last(p.t, "ENV")), ""
	for _, e := range env {
		if dir, ok := strings.CutPrefix(e, "PATH="); ok {
			path = dir
		}
	}
	for _, from := range p.spec.Containers[0].EnvFrom {
		for name, value := range p.objects["ConfigMap"][from.ConfigMapRef.Name].Data {
			env = append(env, name+"="+value)
		}
	}
	for _, e := range p.spec.Containers[0].Env {
		env = append(env, e.Name+"="+e.Value)
	}
	cmd := exec.CommandContext(p.t.Context(), filepath.Join(path, words[0]), words[1:]...)
	s := p.spec.SecurityContext
	cmd.Env, cmd.Dir = env, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: p.root, Pdeathsig: syscall.SIGKILL,
		Credential: &syscall.Credential{Uid: uint32(s.RunAsUser), Gid: uint32(s.RunAsGroup), Groups: []uint32{uint32(s.FSGroup)}}}
	return cmd
}

// exec is kubectl exec.
func (p *instance) exec(timeout time.Duration, stdin io.Reader, words ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := p.command(words)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &stdout, &stderr
	if err := p.host.Do(cmd.Start); err != nil {
		return "", err
	}
	defer time.AfterFunc(timeout, func() { cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); err != nil {
		return "", fmt.Errorf("%s: %v: %w: %s", p.name, words, err, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}

func (p *instance) p2pnode(stdin io.Reader, args ...string) string {
	p.t.Helper()
	out, err := p.exec(5*time.Minute, stdin, append([]string{"p2pnode"}, args...)...)
	if err != nil {
		p.t.Fatal(err)
	}
	return out
}

func (p *instance) id() string { return strings.Fields(p.p2pnode(nil, "id"))[0] }

func (p *instance) probe(b probe) error {
	_, err := p.exec(time.Duration(cmp.Or(b.TimeoutSeconds, 1))*time.Second, nil, b.Exec.Command...)
	return err
}

// mustBeHealthy waits for the pod to be ready, for longer than a peer waits between dials.
func (p *instance) mustBeHealthy() {
	p.t.Helper()
	c := p.spec.Containers[0]
	testbed.Retry(p.t, clusterPatience, p.name+" is ready", func() error { return p.probe(c.ReadinessProbe) })
	if err := p.probe(c.LivenessProbe); err != nil {
		p.t.Error(err)
	}
}

// end signals the daemon, and checks how it exits and how much memory it took.
func (p *instance) end(sig syscall.Signal) {
	p.daemon.Process.Signal(sig)
	defer time.AfterFunc(time.Duration(p.spec.GraceSeconds)*time.Second, func() { p.daemon.Process.Kill() }).Stop()
	if err := p.daemon.Wait(); err != nil && sig != syscall.SIGKILL {
		p.t.Errorf("%s did not stop cleanly within its grace period: %v", p.name, err)
	}
	c := p.spec.Containers[0]
	peak := uint64(p.daemon.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) << 10
	p.t.Logf("%s took up to %s of memory", p.name, humanize.IBytes(peak))
	if limit, err := humanize.ParseBytes(c.Resources.Limits["memory"]); err != nil || peak > limit {
		p.t.Errorf("%s exceeded its limit of %d bytes (%v)", p.name, limit, err)
	}
	if p.probe(c.ReadinessProbe) == nil {
		p.t.Errorf("%s is ready without a daemon", p.name)
	}
}
