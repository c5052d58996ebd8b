# The .deb installs into a clean Debian root and runs the demo there. Purging it keeps the repo.
debootstrap --variant=minbase bookworm "$ROOT" >log || { tail log; exit 1; }
inside() { chroot "$ROOT" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
cp "$DIST"/*.deb "$ROOT/p2pnode.deb"
inside dpkg -i /p2pnode.deb
inside p2pnode version | grep "^p2pnode v$VERSION "
inside runuser -u nobody -- p2pnode demo --once
inside bash -c '. /usr/share/bash-completion/completions/p2pnode && complete -p p2pnode'
grep storage-max "$ROOT/usr/share/man/man1/p2pnode-daemon.1"
inside runuser -u p2pnode -- p2pnode --repo /var/lib/p2pnode/repo init
inside dpkg --purge p2pnode
test ! -e "$ROOT/usr/bin/p2pnode"
test -s "$ROOT/var/lib/p2pnode/repo/key"
