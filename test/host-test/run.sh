#!/bin/bash
# Runs the manual's setup in a guest: see `make host-test` in docs/contributing/checks.md. The scenes are the
# functions of guest/scenes.sh. They wait for states, and so hold on a slow machine too.
set -euo pipefail
cd "$(dirname "$0")/../.."
vm=test/host-test/vm.sh

for tool in qemu-system-x86_64 mmdebstrap mke2fs ssh micromamba; do
	if ! command -v "$tool" >/dev/null; then
		echo "$tool is missing: install micromamba, and Debian's qemu-system-x86, mmdebstrap, e2fsprogs and openssh-client" >&2
		exit 1
	fi
done

scenes() {
	local scene
	for scene; do
		echo "== $scene, after $SECONDS s"
		$vm run guest/scenes.sh "$scene"
	done
}

new_machine() {
	$vm cut
	$vm new "$@"
	$vm boot
	$vm put bin/harepost test/host-test/guest deploy docs .dockerignore test/e2e/docs/testdata/production/neighbours.sh /root/
	scenes prepare
}

$vm build
trap '$vm cut' EXIT

new_machine
scenes set_up_on_a_volume wrong_settings stop_and_start salvage hide_backup_disk
$vm reboot
scenes missing_backup_disk save_for_loss

new_machine --keep-backup-disk
scenes real_loss dynamic_user docker_section docker_backups

$vm cut
$vm new
echo "== all scenes have passed, in $SECONDS s"
