//go:build campaign

package tracker

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// ethernetHeader is the bytes of a frame that are not its IP packet.
const ethernetHeader = 14

// A lan is a switch without a way out.
type lan struct {
	t       *testing.T
	thread  *process.Thread // in the switch's namespace
	devices []*device
}

func openLAN(t *testing.T) *lan {
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skipf("needs iproute2: %v", err)
	}
	l := &lan{t: t, thread: namespace(t)}
	l.ip(l.thread, "link add switch up type bridge mcast_snooping 0")
	return l
}

// namespace returns a thread in a new network namespace.
func namespace(t *testing.T) *process.Thread {
	thread := process.NewThread()
	t.Cleanup(thread.End)
	if err := thread.Do(func() error { return syscall.Unshare(syscall.CLONE_NEWNET) }); err != nil {
		t.Skipf("needs root for a network namespace: %v", err)
	}
	return thread
}

func (l *lan) ip(on *process.Thread, format string, args ...any) {
	command := process.Command{Path: "ip", Args: strings.Fields(fmt.Sprintf(format, args...)), On: on.Do}
	must.Get(process.Run(l.t.Context(), command))
}

// A device is a process on the LAN, which serves the calls of an agent.
type device struct {
	t       *testing.T
	name    string
	pid     int
	calls   *json.Encoder
	results *json.Decoder
}

// add starts a device.
func (l *lan) add(name string) *device {
	theirCalls, calls, err := os.Pipe()
	must.Do(err)
	results, theirResults, err := os.Pipe()
	must.Do(err)

	thread := namespace(l.t)
	cmd := exec.Command(must.Get(os.Executable()))
	cmd.Env = append(os.Environ(), agentVariable+"="+l.t.TempDir())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirCalls, theirResults, os.Stderr
	must.Do(thread.Do(cmd.Start))
	must.Succeed(l.t, theirCalls.Close(), theirResults.Close())
	l.t.Cleanup(func() { must.Succeed(l.t, calls.Close(), cmd.Wait(), results.Close()) })

	d := &device{l.t, name, cmd.Process.Pid, json.NewEncoder(calls), json.NewDecoder(results)}
	l.devices = append(l.devices, d)
	l.ip(l.thread, "link add %s up master switch type veth peer name eth0 netns %d", name, d.pid)
	l.ip(thread, "link set lo up")
	l.ip(thread, "address add 192.168.7.%d/24 dev eth0", len(l.devices))
	l.ip(thread, "link set eth0 up")
	return d
}

// do makes a call that must succeed, and returns its result.
func (d *device) do(name string, args ...string) string {
	d.t.Helper()
	must.Do(d.calls.Encode(request{name, args}))
	var r response
	must.Do(d.results.Decode(&r))
	if r.Err != "" {
		d.t.Fatalf("%s: %s: %s", d.name, name, r.Err)
	}
	return r.Result
}

// A cost is what the kernel has counted for a process.
type cost struct {
	cpu            time.Duration
	sent, received float64 // bytes of IP packets
	written        float64 // bytes for the disk
}

func (c cost) plus(o cost) cost {
	return cost{c.cpu + o.cpu, c.sent + o.sent, c.received + o.received, c.written + o.written}
}

func (c cost) minus(o cost) cost { return c.plus(cost{-o.cpu, -o.sent, -o.received, -o.written}) }

// cost returns the device's cost since its start.
func (d *device) cost() cost {
	link := d.counters("net/dev", "eth0:") // bytes and packets are the first two of eight, for each direction
	return cost{
		cpu:      must.Get(process.CPUTime(d.pid)),
		received: link[0] - ethernetHeader*link[1],
		sent:     link[8] - ethernetHeader*link[9],
		written:  d.counters("io", "\nwrite_bytes:")[0],
	}
}

// counters returns the numbers after a label in one of the process's files in /proc.
func (d *device) counters(file, label string) (numbers []float64) {
	text := string(must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/%s", d.pid, file))))
	_, text, _ = strings.Cut(text, label)
	text, _, _ = strings.Cut(text, "\n")
	for field := range strings.FieldsSeq(text) {
		numbers = append(numbers, must.Get(strconv.ParseFloat(field, 64)))
	}
	return numbers
}

// costs are those of several devices.
type costs map[*device]cost

func (l *lan) costs() costs {
	all := make(costs)
	for _, d := range l.devices {
		all[d] = d.cost()
	}
	return all
}

func (l *lan) costsSince(before costs) costs {
	all := l.costs()
	for d, c := range all {
		all[d] = c.minus(before[d])
	}
	return all
}

func (all costs) sum() (sum cost) {
	for _, c := range all {
		sum = sum.plus(c)
	}
	return sum
}

// rest waits until all devices have been idle for some seconds.
func (l *lan) rest(seconds int) {
	const busy = 30 * time.Millisecond // of CPU time in a second
	for idle := 0; idle < seconds; idle++ {
		before := l.costs()
		time.Sleep(time.Second)
		if c := l.costsSince(before).sum(); c.cpu > busy || c.written > 0 {
			idle = -1
		}
	}
}
