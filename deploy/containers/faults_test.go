//go:build campaign

package containers

import (
	"fmt"
	"strings"
	"testing"
)

const (
	fileSize  = 8 << 20
	largeSize = 600 << 20 // above a container's memory limit
)

type file struct{ cid, sum string }

// add pins new random bytes, and waits for a container that is restarting.
func (l lab) add(name string, size int) file {
	sum := l.sh("head -c %d /dev/urandom | tee input | cksum", size)
	return file{l.until("docker exec -i %s p2pnode add -q - <input | grep .", name), sum}
}

// readAlone disconnects a container, so that it cannot fetch lost blocks again, and reads its files.
func (l lab) readAlone(name string, files ...file) {
	l.sh("docker network disconnect p2pnode_lab %s; docker exec %[1]s p2pnode verify", name)
	pins := l.sh("docker exec %s p2pnode pin ls", name)
	for _, f := range files {
		if !strings.Contains(pins, f.cid) || l.sh("docker exec %s p2pnode cat %s | cksum", name, f.cid) != f.sum {
			l.t.Errorf("%s has lost %s", name, f.cid)
		}
	}
}

// trial is a deployment, and everything that its peers have acknowledged.
type trial struct {
	lab
	peers   []string
	members []string // of the private document
	pins    map[string][]file
	keys    []string // in the document
}

// TestFaults starts from an earlier image, and wants no acknowledged pin or edit lost.
func TestFaults(t *testing.T) {
	r := &trial{lab: newLab(t), pins: make(map[string][]file)}
	r.sh("docker tag p2pnode-test:earlier p2pnode:dev")
	r.follow(r.manual("flash-crowd compose")[1:4]...)
	r.awaitConnected()
	r.peers = r.names("peer")
	r.members = r.peers[:4]
	r.sh("docker exec %s p2pnode doc create notes --private", r.members[0])
	for _, name := range r.members[1:] {
		r.sh("docker exec %s p2pnode doc share notes --role write | docker exec -i %s p2pnode doc open - --name notes --wait-role", r.members[0], name)
	}
	for _, step := range []struct {
		name string
		run  func()
	}{{"upgrade", r.upgrade}, {"partition", r.partition}, {"crash", r.crash}, {"lost volumes", r.loseVolumes}, {"memory", r.fillMemory}} {
		passed := t.Run(step.name, func(t *testing.T) {
			r.t = t
			step.run()
			r.awaitConnected()
			r.edit(r.members...)
			r.converge(r.members, r.keys)
		})
		if !passed {
			return
		}
	}
	r.t = t
	count := 0
	for name, files := range r.pins {
		r.readAlone(name, files...)
		count += len(files)
	}
	t.Logf("checked %d pins and %d edits", count, len(r.keys))
}

// edit has each member set a new key, and overwrite a common one. It returns the new keys.
func (r *trial) edit(members ...string) []string {
	first := len(r.keys)
	for _, name := range members {
		key := fmt.Sprintf("key%04d", len(r.keys))
		r.until("docker exec %s p2pnode doc set notes /last %[1]s; docker exec %[1]s p2pnode doc set notes /%s 1 | grep .", name, key)
		r.keys = append(r.keys, key)
	}
	return r.keys[first:]
}

// converge waits until the members have the same document, which must have the keys, and returns it.
func (r *trial) converge(members, keys []string) string {
	r.t.Helper()
	text := r.until(`first=$(docker exec %s p2pnode doc get notes)
		for c in %s; do docker exec $c p2pnode doc get notes | diff - <(echo "$first"); done; echo "$first"`, members[0], strings.Join(members[1:], " "))
	for _, key := range keys {
		if !strings.Contains(text, key) {
			r.t.Errorf("the document has lost %s", key)
		}
	}
	return text
}

// transfer has one peer add a file, and others fetch it at once. A command dies with its container, and is repeated.
func (r *trial) transfer(size int, from string, to ...string) {
	f := r.add(from, size)
	r.onEach(to, "pin add --timeout 4m "+f.cid+" | grep .")
	for _, name := range append([]string{from}, to...) {
		r.pins[name] = append(r.pins[name], f)
	}
}

// underLoad runs a command during transfers and edits. Every daemon must keep its identity.
func (r *trial) underLoad(command string) {
	identities := func() string { return r.onEach(r.daemons(), "id | sed -n 1p") }
	before := identities()
	r.transfer(fileSize, r.peers[0], r.peers[1:]...)
	r.edit(r.members...)
	done := make(chan error, 1)
	go func() {
		_, err := r.try("%s", command)
		done <- err
	}()
	for i, n := 0, len(r.peers); len(done) == 0; i++ {
		r.transfer(fileSize, r.peers[i%n], r.peers[(i+n/3)%n], r.peers[(i+2*n/3)%n])
		r.edit(r.members[i%len(r.members)])
	}
	if err := <-done; err != nil {
		r.t.Fatal(err)
	}
	if after := identities(); after != before {
		r.t.Errorf("the peer IDs were\n%s\nand are\n%s", before, after)
	}
}

func (r *trial) upgrade() {
	r.sh("docker tag p2pnode-test:now p2pnode:dev")
	r.underLoad(strings.Join(r.manual("COMPOSE_PARALLEL_LIMIT")[1:], "\n")) // the first line builds
	r.sh("docker ps -q %s | xargs docker inspect -f '{{.Image}}' | uniq | diff - <(docker inspect -f '{{.Id}}' p2pnode:dev)", ours)
}

// partition moves half of the peers, two members among them, and a bootstrap peer to another network and back.
func (r *trial) partition() {
	move := func(from, to string) {
		const line = "docker network disconnect %s %s; docker network connect --alias %s %s %[2]s"
		r.sh(line, from, r.names("bootstrap-2")[0], "bootstrap-2", to)
		for _, name := range r.peers[2 : 2+len(r.peers)/2] {
			r.sh(line, from, name, "peer", to)
		}
	}
	r.sh("docker network create --internal --label com.docker.compose.project=p2pnode p2pnode_cut")
	move("p2pnode_lab", "p2pnode_cut")
	here, there := r.members[:2], r.members[2:]
	keysHere, keysThere := r.edit(here...), r.edit(there...)
	if strings.Contains(r.converge(there, keysThere), keysHere[0]) || strings.Contains(r.converge(here, keysHere), keysThere[0]) {
		r.t.Error("an edit has crossed the partition")
	}
	move("p2pnode_cut", "p2pnode_lab")
}

// crash kills all containers at once, and recreates them on their volumes.
func (r *trial) crash() {
	r.underLoad("docker ps -q " + ours + " | xargs docker kill; " + r.manual("flash-crowd compose")[3] + " --force-recreate")
}

// loseVolumes replaces a peer and a bootstrap peer by empty ones.
func (r *trial) loseVolumes() {
	lost := r.peers[len(r.members)]
	r.sh("docker rm -fv %s %s; docker volume rm p2pnode_bootstrap-0", lost, r.names("bootstrap-0")[0])
	lines := r.manual("flash-crowd compose")
	r.follow(lines[1 : len(lines)-1]...)
	r.peers = r.names("peer")
	files, heir := r.pins[lost], r.peers[len(r.peers)-1]
	delete(r.pins, lost)
	for _, f := range files {
		r.sh("docker exec %s p2pnode pin add --timeout 4m %s", heir, f.cid)
	}
	r.pins[heir] = append(r.pins[heir], files...)
}

func (r *trial) fillMemory() {
	r.transfer(largeSize, r.peers[0], r.peers[1:3]...)
	r.t.Log(r.sh("docker ps -q %s | xargs docker inspect -f '/proc/{{.State.Pid}}/status' | xargs grep -h VmHWM | sort -nk2 | tail -3", ours))
}
