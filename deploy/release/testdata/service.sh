# The life of the service under a real systemd: start, crash, upgrade, lost index, removal.
trap 'journalctl -n 15 -u p2pnode' EXIT
export SYSTEMD_PAGER= P2PNODE_REPO=/var/lib/p2pnode/repo
node() { runuser -u p2pnode -- p2pnode "$@"; }
show() { systemctl show --value -p "$1" p2pnode; }

dpkg -i /p2pnode.deb
test "$(show ActiveState)" = inactive
systemctl enable --now p2pnode
node status --quiet # Type=notify: it serves as soon as systemctl returns
test "$(stat -c %U "/proc/$(show MainPID)")" = p2pnode
grep '^Seccomp:.2' "/proc/$(show MainPID)/status"
test "$(cat "/sys/fs/cgroup$(show ControlGroup)/memory.max")" = 1073741824
systemd-analyze security --threshold=20 p2pnode >/tmp/security
tail -n 1 /tmp/security
head -c 10000000 /dev/urandom >/tmp/file
cid=$(node add -q - </tmp/file)
node backup /var/lib/p2pnode/backup
node gc

kill -9 "$(show MainPID)"
timeout 300 sh -c 'until [ "$(systemctl show --value -p NRestarts p2pnode)" = 1 ] && systemctl -q is-active p2pnode; do sleep 1; done'

before=$(show MainPID)
dpkg -i /p2pnode.deb
test "$(show ActiveState)" = active
test "$(show MainPID)" != "$before"

systemctl stop p2pnode
test "$(show Result)" = success
rm -r "$P2PNODE_REPO/blocks/index"
systemctl start p2pnode
node cat "$cid" | cmp - /tmp/file

dpkg --remove p2pnode
test "$(show ActiveState)" = inactive
echo the service works
