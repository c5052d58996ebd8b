package download

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

// The temporary repo and the stage of an interrupted get are removed after keptTime.
const (
	keptPrefix = "get-"
	keptTime   = 7 * 24 * time.Hour
)

// cacheFolder holds the folders of gets without a repo.
func cacheFolder() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "p2pnode")
	if runtime.GOOS == "windows" { // there dir is the default repo, and serves only to finish the gets of earlier releases
		if earlier, _ := fs.Glob(os.DirFS(dir), keptPrefix+"*"); len(earlier) == 0 {
			return dir + "-cache"
		}
	}
	return dir
}

// RemoveExpired removes the temporary repos that have expired.
func RemoveExpired() {
	cache := cacheFolder()
	entries, err := os.ReadDir(cache)
	if err != nil {
		return // there is nothing yet
	}
	for _, e := range entries {
		dir := filepath.Join(cache, e.Name())
		info, err := os.Stat(filepath.Join(dir, "lock")) // written by each get
		if err != nil || !strings.HasPrefix(e.Name(), keptPrefix) || time.Since(info.ModTime()) < keptTime {
			continue
		}
		RemoveIdle(dir)
	}
}

// RemoveIdle removes the repo of a get, unless that runs or has unfinished files that have not expired.
func RemoveIdle(dir string) {
	if locked, err := node.Locked(dir); err == nil && !locked && len(StagesOf(dir)) == 0 {
		_ = outfile.RemoveAll(dir) // the next get tries again
	}
}

// TempRepo returns the folder that holds a ticket's blocks until all have arrived, so an interrupted get resumes.
func TempRepo(t ticket.Ticket) string {
	return cachedRepo(t.Secret.Key().String()[10:30])
}

// IsTempRepo reports whether dir is a repo that a command has made for itself.
func IsTempRepo(dir string) bool {
	return filepath.Dir(dir) == cacheFolder() && strings.HasPrefix(filepath.Base(dir), keptPrefix)
}

// FollowerRepo returns the folder that holds the inner nodes, peers and ticket of a follower. It is not inside the
// followed folder, which a web server may expose. It expires like a TempRepo.
func FollowerRepo(source, dir string) string {
	sum := sha256.Sum256([]byte(source + "\x00" + dir))
	return cachedRepo(fmt.Sprintf("live-%x", sum[:10]))
}

// MountRepo returns the folder that holds the blocks of a mount without a daemon. It expires like a TempRepo.
func MountRepo(ref, dir string) string {
	sum := sha256.Sum256([]byte(ref + "\x00" + dir))
	return cachedRepo(fmt.Sprintf("mount-%x", sum[:10]))
}

// cachedRepo returns the folder of a disposable repo. Its name ends in the repo format. A repo from before format 3 has
// none in its name, and is moved there with its key and progress.
func cachedRepo(name string) string {
	earlier := filepath.Join(cacheFolder(), keptPrefix+name)
	current := fmt.Sprintf("%s-f%d", earlier, repodir.Format)
	if node.CheckRepo(earlier) != nil {
		return current
	}

	if locked, err := node.Locked(earlier); err == nil && locked {
		return earlier // the same download is running, which the lock reports
	}
	_ = os.Rename(earlier, current) // if both exist, the earlier one expires
	return current
}
