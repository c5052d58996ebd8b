#!/usr/bin/env bash
# Runs a Windows (amd64) program of Go under Debian 12's Wine 8:
#
#	wine.sh p2pnode.exe ARGS…
#	GOOS=windows go test -exec "$PWD/wine.sh" ./internal/fsio/outfile
#	wine.sh --stop                          # ends this prefix's server, which stays until then
#
# It makes no network namespace; run it, and the Linux peers beside it, inside one. Wine's server owns all sockets, so
# each namespace needs a prefix of its own: set WINEPREFIX to a new folder, which is filled from a template.
# The exit code is the program's, or 125 if Wine could not be set up. SIGINT reaches the program as Ctrl-C.
set -u
home=${WINE_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/p2pnode-wine}
export WINEPREFIX=${WINEPREFIX:-$home/prefix} WINEDEBUG=${WINEDEBUG:--all} LC_ALL=C.UTF-8
export WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe=d' # nothing to download, no menu entries
unset DISPLAY WAYLAND_DISPLAY
wine=/usr/lib/wine/wine64 server=/usr/lib/wine/wineserver64 cc=x86_64-w64-mingw32-gcc-win32
fail() { echo "wine.sh: $*" >&2; exit 125; }

shim=$(dirname "$0")/shim.c
template=$home/template library=$home/shim-$(cksum <"$shim" | cut -d' ' -f1).dll
makeTemplate() {
	[ -x $wine ] && command -v $cc >/dev/null || fail "install the packages wine, wine64 and gcc-mingw-w64-x86-64-win32"
	[ -e "$library" ] || $cc -O2 -shared "$shim" -o "$library" -ladvapi32 -lws2_32 || fail "cannot build $library"
	[ -d "$template" ] && return
	rm -rf "$template.new"
	(
		export WINEPREFIX=$template.new
		$wine wineboot --init && $wine winecfg -v win10 && $server --wait
	) </dev/null >"$home/log" 2>&1 9>&- && mv "$template.new" "$template" || fail "cannot make a prefix; see $home/log"
}
makePrefix() { # the template's programs are linked, not copied
	mkdir -p "$home" && exec 9>"$home/lock" && flock 9 || fail "cannot use $home"
	makeTemplate
	if [ ! -e "$WINEPREFIX/system.reg" ]; then
		mkdir -p "$WINEPREFIX/drive_c" && cp -a "$template"/{*.reg,.update-timestamp,dosdevices} "$WINEPREFIX" &&
			cp -a "$template/drive_c/users" "$WINEPREFIX/drive_c" && cp -as "$template/drive_c/windows" "$WINEPREFIX/drive_c" ||
			fail "cannot fill $WINEPREFIX"
	fi
	local link=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
	[ "$link" -ef "$library" ] || ln -sf "$library" "$link"
	exec 9>&-
}

case ${1:?usage: wine.sh --stop | PROGRAM.exe ARGS…} in
--stop)
	[ ! -d "$WINEPREFIX" ] || { $server --kill; $server --wait; }
	;;
*)
	makePrefix
	# Started here, Wine's own services do not inherit the program's output, whose reader would wait for them.
	$server --persistent </dev/null >/dev/null 2>&1 && $wine cmd /c exit </dev/null >/dev/null 2>&1
	exec $wine "$@"
	;;
esac
