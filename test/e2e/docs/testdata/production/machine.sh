# Turns new mount, network and process namespaces into the empty machine that production.md expects.
# The arguments are the program and the repository. Nothing is written outside the namespaces.
exec 3<"$1"
mount -n -t tmpfs -o mode=755 none /run
cp -a /etc /run/etc
mount -n --bind /run/etc /etc
mkdir -p /run/clone/bin /run/clone/deploy
cat <&3 >/run/clone/bin/harepost
cp -r "$2/deploy/systemd" /run/clone/deploy/
neighbours=$(cat "$2/test/e2e/docs/testdata/production/neighbours.sh")
for dir in /var/lib /var/log /usr/local/bin /mnt /root; do mount -n -t tmpfs -o mode=755,size=2g none $dir; done
mkdir /var/lib/nginx /var/log/nginx /mnt/backup
rm -rf /etc/harepost /etc/systemd/system/harepost.* /etc/nginx/conf.d/* /etc/nginx/sites-enabled/*
cd /run/clone
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# The company's service, and an address that stands for the internet. The namespace has no other interface.
ip link set lo up
ip address add 10.0.0.5/32 dev lo
ip address add 93.184.216.34/32 dev lo
eval "$neighbours"

# A test cannot run systemd, which would manage the real machine's cgroups. This stands in for it: it
# starts the installed unit with its socket, user, variables and read-only directories.
systemctl() {
	case "$*" in
	daemon-reload) systemd-analyze verify /etc/systemd/system/harepost.{service,socket} ;;
	"reload-or-restart nginx") test -s /run/nginx.pid || nginx ;;
	"enable --now harepost.socket harepost.service") test -n "${server-}" || start_unit ;;
	*) echo "the test does not know: systemctl $*" && return 1 ;;
	esac
}

journalctl() { echo "Started harepost.service"; }

# setting prints the values of a setting that follow its last empty one, as systemd reads them.
setting() {
	cat /etc/systemd/system/harepost.{socket,service,service.d/*.conf} | sed -n "s/^$1=//p" | tac | sed '/^$/,$d' | tac
}

start_unit() {
	install -d -o harepost -g harepost -m "$(setting StateDirectoryMode)" "/var/lib/$(setting StateDirectory)"
	local writable variables=()
	writable="/var/lib/$(setting StateDirectory) $(setting ReadWritePaths | sed 's/^-//')"
	for variable in $(setting Environment); do variables+=(-E "${variable//%S//var/lib}"); done
	env $(setting Environment) $(setting ExecStartPre)
	unshare -m sh -ec "
		for dir in $writable; do mount -n --bind \$dir \$dir; done
		for dir in /etc /mnt /var/lib; do mount -n -o remount,ro,bind \$dir; done
		umask $(setting UMask)
		exec setpriv --reuid harepost --regid harepost --clear-groups \
			systemd-socket-activate -l $(setting ListenStream) ${variables[*]} $(setting ExecStart)" &
	server=$!
}

# inventory prints the secrets' checksums, and the ids of the objects that the page creates.
inventory() {
	sha256sum /etc/harepost/{admin-token,keys}
	for list in "accounts list" "keys list" "event-types list" "apps list" "inboxes list" "endpoints list stripe" "schedules list"; do
		harepost $list | cut -d' ' -f1
	done
}

# lose_machine leaves the backups and a plain copy of /etc/harepost. The server's user gets another id.
lose_machine() {
	harepost backup --now
	kill -KILL $server
	wait $server || true
	unset server
	rm -r /var/lib/harepost /etc/systemd/system/harepost.*
	chown -R root:root /etc/harepost
	local id
	id=$(id -u harepost)
	unset HAREPOST_ADMIN_TOKEN_FILE HAREPOST_ACCOUNT_ID
	userdel harepost
	useradd --system --uid "$id" other
}
