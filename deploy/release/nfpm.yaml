# The packages for Debian, Fedora and their derivatives.
name: p2pnode
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: net
maintainer: The p2pnode authors
license: Apache-2.0 OR MIT
homepage: https://github.com/p2pnode/p2pnode
description: |
  Peer-to-peer content-addressed network
  A peer that adds, finds and fetches files, serves them to browsers, and
  keeps shared documents the same everywhere. It speaks the protocols of IPFS.
contents:
  - {src: "${PROGRAM}", dst: /usr/bin/p2pnode, file_info: {mode: 0755}}
  - {src: "${SOURCE}/deploy/systemd/p2pnode.service", dst: /usr/lib/systemd/system/p2pnode.service, file_info: {mode: 0644}}
  - {src: "${SOURCE}/deploy/systemd/p2pnode-folders.service", dst: /usr/lib/systemd/user/p2pnode-folders.service, file_info: {mode: 0644}}
  - {src: "${MADE}/man/*.1", dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: "${MADE}/completions/bash", dst: /usr/share/bash-completion/completions/p2pnode, file_info: {mode: 0644}}
  - {src: "${MADE}/completions/zsh", dst: /usr/share/zsh/vendor-completions/_p2pnode, file_info: {mode: 0644}, packager: deb}
  - {src: "${MADE}/completions/zsh", dst: /usr/share/zsh/site-functions/_p2pnode, file_info: {mode: 0644}, packager: rpm}
  - {src: "${MADE}/completions/fish", dst: /usr/share/fish/vendor_completions.d/p2pnode.fish, file_info: {mode: 0644}}
  - {src: "${SOURCE}/LICENSE", dst: /usr/share/doc/p2pnode/copyright, file_info: {mode: 0644}}
  - {src: "${SOURCE}/LICENSE-MIT", dst: /usr/share/doc/p2pnode/LICENSE-MIT, file_info: {mode: 0644}}
  - {src: "${SOURCE}/LICENSE-APACHE", dst: /usr/share/doc/p2pnode/LICENSE-APACHE, file_info: {mode: 0644}}
overrides: # for useradd
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
rpm:
  buildhost: localhost # the builder's name would change the bytes
scripts:
  postinstall: ${SOURCE}/deploy/systemd/after-install
  preremove: ${SOURCE}/deploy/systemd/before-remove
