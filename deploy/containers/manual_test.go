//go:build campaign

package containers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestManual follows the manual word for word.
func TestManual(t *testing.T) {
	l := newLab(t)
	lines := l.manual("flash-crowd compose")
	l.follow(lines[:len(lines)-1]...)
	l.sh("docker run --rm --network none p2pnode:dev version | sed -n 1p | grep -vE 'dirty|source'")
	l.sh("docker volume inspect p2pnode_{bootstrap-{0,1,2},gateway}")
	l.sh("docker network inspect -f '{{.Internal}}' p2pnode_lab | grep true")
	confinement := l.sh("docker ps -q %s | xargs docker inspect -f '{{.Config.User}} {{with .HostConfig}}{{.ReadonlyRootfs}} {{.CapDrop}} {{.Memory}}{{end}}' | uniq -c", ours)
	if confinement != fmt.Sprint(*peers+4, " 65532:65532 true [ALL] 536870912") {
		t.Errorf("number, user, read-only root, dropped capabilities and memory limit:\n%s", confinement)
	}

	// An internal network publishes no port.
	peer := l.names("peer")[0]
	cid := l.sh("echo hello | docker exec -i %s p2pnode add -q -", peer)
	address := l.sh("docker inspect -f '{{.NetworkSettings.Networks.p2pnode_lab.IPAddress}}' %s", l.names("gateway")[0])
	l.sh("curl -fsS --noproxy '*' -H 'Host: 127.0.0.1:8080' http://%s:8080/ipfs/%s | grep hello", address, cid)

	// These two write outside a repo.
	ticket := l.sh("echo hello | docker exec -i %s p2pnode share --bundle -", peer)
	l.sh("docker run --rm --read-only --network p2pnode_lab -w /data p2pnode:dev get %s", ticket)

	l.follow(lines[len(lines)-1])
	if left := l.sh("docker ps -aq %s; docker volume ls -q %[1]s", ours); left != "" {
		t.Errorf("left behind:\n%s", left)
	}
}

// TestCluster wants two copies of a pin again after a holder is removed with its volumes.
func TestCluster(t *testing.T) {
	l := newLab(t)
	if l.sh("docker images -q p2pnode-test:cluster") == "" {
		t.Skip("needs ipfs-cluster: CLUSTER=FOLDER go run ./testground campaign containers")
	}
	l.sh("docker tag p2pnode-test:now p2pnode:dev")
	l.follow(l.manual("flash-crowd compose")[1:3]...)
	source := l.names("bootstrap")[0]
	f := l.add(source, fileSize)
	for _, line := range l.manual("--profile cluster") {
		l.until("%s", strings.ReplaceAll(line, "CID", f.cid)) // a pin is refused until the members have met
	}
	holders := func() []string {
		return strings.Fields(l.until(`found=$(for c in %s; do ! docker exec $c p2pnode pin ls | grep %s >&2 || echo $c; done)
			[ $(wc -w <<<$found) = 2 ]; echo $found`, strings.Join(l.names("store"), " "), f.cid))
	}
	lost := slices.Index(l.names("store"), holders()[0])
	l.sh("docker exec %s p2pnode pin rm %s; docker exec %[1]s p2pnode gc", source, f.cid)
	l.sh("docker rm -f %s %s; docker volume rm p2pnode_{member,store}-%d", l.names("member")[lost], l.names("store")[lost], lost)
	for _, name := range holders() {
		l.readAlone(name, f)
	}
}
