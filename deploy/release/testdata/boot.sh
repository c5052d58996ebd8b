# Boots the root that debian.sh made, without a network, and runs service.sh in it.
inside() { chroot "$ROOT" env -u TMPDIR DEBIAN_FRONTEND=noninteractive "$@"; }
inside apt-get install -qq --no-install-recommends systemd-sysv dbus zstd linux-image-cloud-amd64 >log 2>&1 || { tail log; exit 1; }
inside apt-get clean
cp "$SOURCE/deploy/release/testdata/service.sh" "$ROOT/"
cat >"$ROOT/etc/systemd/system/trial.service" <<END
[Unit]
Wants=dbus.service
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
ExecStart=/bin/sh -eux /service.sh
StandardOutput=tty
END
mkfs.ext4 -q -d "$ROOT" disk 3G
qemu-system-x86_64 -m 2G -nic none -display none -serial file:console -no-reboot \
	-drive file=disk,format=raw,if=virtio,cache=unsafe -kernel "$ROOT/vmlinuz" -initrd "$ROOT/initrd.img" \
	-append 'root=/dev/vda rw console=ttyS0 quiet panic=-1 systemd.unit=trial.service'
cat console
grep -q '^the service works' console
