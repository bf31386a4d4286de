#!/bin/bash
# A Debian guest with a real systemd and a real Docker, under QEMU's software emulation. Nothing
# leaves the guest: its only connection is SSH from this machine's loopback.
#
#   vm.sh build             makes the image, unless it is current; the only step that uses the network
#   vm.sh boot
#   vm.sh run COMMAND       as root
#   vm.sh put FILE... DEST
#   vm.sh reboot
#   vm.sh cut               a power cut
#   vm.sh new [--keep-backup-disk]    the next boot is that of a new machine
#
# The guest has a volume with the label "data", and a disk with the label "backup" at /mnt/backup.
# VM_IMAGE is the image's folder, and VM_STATE that of the guest's disks. Keep VM_STATE short and
# without spaces or commas, because it holds SSH's control socket.
set -euo pipefail
suite=bookworm
image=${VM_IMAGE:-${XDG_CACHE_HOME:-$HOME/.cache}/harepost-vm/$suite}
state=${VM_STATE:-$image/state}
packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,libnss-systemd,kmod,procps,iproute2,e2fsprogs,openssh-server
packages+=,nginx,curl,openssl,ca-certificates,docker.io,iptables,apparmor

die() {
	echo "vm.sh: $*" >&2
	exit 1
}

build() {
	local recipe root=$image/root mirror
	recipe=$({ echo "$packages" && declare -f build configure; } | sha256sum)
	if [ "$(cat "$image/recipe" 2>/dev/null)" = "$recipe" ]; then return; fi
	# shellcheck disable=SC2016 # apt expands it
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
	[ -n "$mirror" ] || die "apt knows no Debian source: run apt-get update"
	mkdir -p "$image"
	rm -rf --one-file-system "$root" "$image"/{recipe,key,key.pub,root.img}
	mmdebstrap --variant=apt --include="$packages" --dpkgopt=force-unsafe-io \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' "$suite" "$root" "$mirror"
	# Debian 12 has only Compose v1.
	micromamba create -q -y -p "$image/compose" -c conda-forge 'docker-compose=2'
	install -D "$(find "$image/compose" -type f -name docker-compose -print -quit)" "$root/usr/local/lib/docker/cli-plugins/docker-compose"
	rm -r "$image/compose"
	ssh-keygen -q -t ed25519 -N '' -C guest -f "$image/key"
	configure "$root"
	cp "$root"/boot/vmlinuz-* "$image/kernel"
	cp "$root"/boot/initrd.img-* "$image/initrd"
	mke2fs -q -t ext4 -d "$root" "$image/root.img" 20G
	rm -rf --one-file-system "$root"
	echo "$recipe" >"$image/recipe"
}

configure() {
	local root=$1
	install -D -m 600 "$image/key.pub" "$root/root/.ssh/authorized_keys"
	echo guest >"$root/etc/hostname"
	rm -f "$root/etc/apt/sources.list"
	mkdir -p "$root/mnt/backup"
	printf '%s\n' '/dev/vda / ext4 defaults 0 1' 'LABEL=backup /mnt/backup ext4 nofail,x-systemd.device-timeout=300 0 2' >"$root/etc/fstab"
	# The guest has no default route, and owns the addresses of the manual's examples. Its network
	# does not wait for udev, which can miss systemd's time limit on a busy machine.
	cat >"$root/etc/systemd/system/guest-network.service" <<-'UNIT'
		[Unit]
		Before=network.target network-online.target
		[Service]
		Type=oneshot
		RemainAfterExit=yes
		ExecStart=/bin/sh -ec 'modprobe virtio_net; ip addr add 10.0.2.15/24 dev eth0; ip link set eth0 up'
		ExecStart=/bin/sh -ec 'ip addr add 10.0.0.5/32 dev lo; ip addr add 93.184.216.34/32 dev lo'
	UNIT
	ln -s ../guest-network.service "$root/etc/systemd/system/multi-user.target.wants/"
	# Docker starts at its first use, through its socket.
	rm -f "$root"/etc/systemd/system/{multi-user.target.wants/{docker,containerd,e2scrub_reap}.service,timers.target.wants/*}
}

# running is true only for the QEMU of this state, even if its process id has been used again.
running() { [ -s "$state/pid" ] && grep -qsF "$state/pid" "/proc/$(cat "$state/pid" 2>/dev/null)/cmdline"; }

run() { ssh -n -F "$state/ssh" guest "$@"; }

# await_boot waits until the guest responds with another boot id than $1.
await_boot() {
	local id end=$((SECONDS + 900))
	until id=$(run cat /proc/sys/kernel/random/boot_id 2>/dev/null) && [ "$id" != "$1" ]; do
		if ! running || [ $SECONDS -gt $end ]; then die "the guest did not come up: see $state/console"; fi
		sleep 2
	done
}

boot() {
	[ -f "$image/recipe" ] || die "run vm.sh build first"
	! running || die "the guest runs already"
	mkdir -p "$state"
	[ -f "$state/root.img" ] || cp --sparse=always "$image/root.img" "$state/root.img"
	local disk drives=() port=$((20000 + RANDOM % 10000))
	for disk in root data backup; do
		[ -f "$state/$disk.img" ] || mke2fs -q -t ext4 -L "$disk" "$state/$disk.img" 12G >/dev/null
		drives+=(-drive "file=$state/$disk.img,format=raw,if=virtio,cache=unsafe")
	done
	printf '%s\n' 'HostName 127.0.0.1' "Port $port" 'User root' "IdentityFile $image/key" 'IdentitiesOnly yes' 'IdentityAgent none' 'BatchMode yes' \
		'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel ERROR' 'ConnectTimeout 20' 'ServerAliveInterval 20' \
		'KexAlgorithms curve25519-sha256' 'ControlMaster auto' "ControlPath $state/control" 'ControlPersist 600' >"$state/ssh"
	qemu-system-x86_64 -accel tcg -cpu Westmere -smp 1 -m 3G -nodefaults -display none -serial "file:$state/console" \
		-kernel "$image/kernel" -initrd "$image/initrd" \
		-append 'root=/dev/vda ro console=ttyS0 net.ifnames=0 mitigations=off cryptomgr.notests no_timer_check tsc=reliable quiet systemd.show_status=error systemd.default_timeout_start_sec=600' \
		"${drives[@]}" -device virtio-rng-pci \
		-netdev "user,id=n,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:$port-:22" -device virtio-net-pci,netdev=n,romfile= \
		-pidfile "$state/pid" -daemonize
	await_boot none
}

hang_up() { ssh -F "$state/ssh" -O exit guest 2>/dev/null || true; }

reboot() {
	local id
	id=$(run cat /proc/sys/kernel/random/boot_id)
	run systemctl reboot || true # the connection may end first
	hang_up
	await_boot "$id"
}

cut() {
	! running || kill -KILL "$(cat "$state/pid")"
	while running; do sleep 0.2; done
	hang_up
}

new() {
	! running || die "cut the guest's power first"
	rm -f "$state"/{root,data}.img
	[ "${1:-}" = --keep-backup-disk ] || rm -f "$state/backup.img"
}

put() { scp -q -r -p -F "$state/ssh" "${@:1:$#-1}" "guest:${!#}"; }

case ${1:-} in
build | boot | run | put | reboot | cut | new) "$@" ;;
*)
	sed -n '2,15s/^# \?//p' "$0" >&2
	exit 2
	;;
esac
