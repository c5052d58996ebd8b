package catalog

import (
	"os"
	"os/exec"
	"runtime"
)

// A need is something that a campaign asks of the machine.
type need struct {
	name   string
	debian string // the package that meets it, if there is one
	isMet  func() bool
}

func linux() need {
	return need{name: "Linux", isMet: func() bool { return runtime.GOOS == "linux" }}
}

func root() need {
	return need{name: "root on Linux", isMet: func() bool { return runtime.GOOS == "linux" && os.Geteuid() == 0 }}
}

// program needs a program on the PATH. Debian is empty if Debian 12 has no package with a version that suffices.
func program(name, debian string) need {
	return need{name: name, debian: debian, isMet: func() bool {
		_, err := exec.LookPath(name)
		return err == nil
	}}
}

// programs needs programs whose Debian packages have their names.
func programs(names ...string) (needs []need) {
	for _, name := range names {
		needs = append(needs, program(name, name))
	}
	return needs
}

// disks needs what it takes to make and mount small file systems.
func disks() []need {
	return []need{root(), program("mkfs.ext4", "e2fsprogs"), program("mkfs.xfs", "xfsprogs"), program("mount", "mount")}
}

func variable(name string) need {
	return need{name: "$" + name, isMet: func() bool { return os.Getenv(name) != "" }}
}

// The release that users have, with which this code must work together.
const (
	releaseCommit  = "aaf81967"
	releaseSource  = "dist/_0.6.0" // the underscore hides it from ./...
	releaseProgram = "dist/p2pnode-0.6.0"
)

// release needs the release's commit, which a shallow clone lacks.
func release() need {
	return need{name: "release 0.6.0 in the git history", debian: "git", isMet: func() bool {
		return exec.Command("git", "cat-file", "-e", releaseCommit).Run() == nil
	}}
}

// buildRelease leaves the release's source and program in dist. Go's cache makes every build after the first a quick one.
func buildRelease() []step {
	return []step{
		command("git archive --prefix", releaseSource+"/", "-o", releaseSource+".tar", releaseCommit),
		command("tar -xf", releaseSource+".tar"),
		command("go build -C", releaseSource, "-buildvcs=false", "-o", "../../"+releaseProgram, "./cmd/p2pnode"),
	}
}
