# rpm accepts the package, and the program in it runs. Its scripts are those of the .deb.
rpm --dbpath "$PWD/db" --checksig --nosignature "$DIST"/*.rpm
test "$(rpm --dbpath "$PWD/db" -qp --queryformat '%{VERSION} %{BUILDHOST}' "$DIST"/*.rpm)" = "$VERSION localhost"
cat "$DIST"/*.rpm | rpm2archive - | tar -xz
ls usr/lib/systemd/system/p2pnode.service usr/share/man/man1/p2pnode.1 usr/share/zsh/site-functions/_p2pnode
ls usr/lib/systemd/user/p2pnode-folders.service usr/share/man/man1/p2pnode-folders-run.1
usr/bin/p2pnode demo --once
