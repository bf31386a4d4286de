#!/bin/bash
# Runs one scene in the guest, in a folder that stands for a clone of the repository.
set -euo pipefail
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2; journalctl -u harepost -n 20 --no-pager >&2' ERR
set -E
config=/etc/harepost/harepost.conf
dropin=/etc/systemd/system/harepost.service.d/production.conf

# follow runs the blocks under headings of production.md in one new shell, as its reader does.
follow() {
	local heading
	for heading; do guest/page.sh docs/production.md "$heading"; done >steps
	env -u HAREPOST_ADMIN_TOKEN_FILE -u HAREPOST_ACCOUNT_ID bash -e steps
}

# eventually repeats a command for up to five minutes.
eventually() {
	local end=$((SECONDS + 300))
	until "$@" >last 2>&1; do
		if [ $SECONDS -gt $end ]; then cat last >&2 && return 1; fi
		sleep 2
	done
}

# prints is true if the output of a command, whatever its status, matches a pattern.
prints() { grep -E -- "$1" <<<"$("${@:2}" 2>&1 || true)"; }
received() { grep -E -- "$1" /var/log/nginx/requests; }
ready() { eventually curl -fsS --max-time 20 http://127.0.0.1:8080/readyz; }
delivers() { harepost send http://10.0.0.5:3000/hook --data '{}' --wait; }
has_first_webhook() { prints '10.0.0.5:3000/hook' harepost deliveries list; }

reload_unit() {
	systemctl daemon-reload
	systemctl restart harepost
	ready
}

prepare() {
	mkdir bin && mv harepost bin/
	bash -e neighbours.sh
	# Nothing listens there, so unknown names fail immediately. Docker would replace a loopback address.
	echo 'nameserver 10.0.0.5' >/etc/resolv.conf
	echo '127.0.0.1 guest' >>/etc/hosts
	eventually mountpoint /mnt/backup
}

set_up_on_a_volume() {
	mkdir /var/lib/harepost
	echo 'LABEL=data /var/lib/harepost ext4 x-systemd.device-timeout=300 0 2' >>/etc/fstab
	mount /var/lib/harepost
	follow '[0-9][.]'
	received '/hook .*hello'
	eventually received 'hooks.slack.com .*This is a test'
}

wrong_settings() {
	cp $config good.conf
	echo 'max-data-bytes = plenty' >>$config
	if systemctl restart harepost; then echo "the restart hides a wrong setting" >&2 && false; fi
	prints 'max-data-bytes' bash -c "$(guest/page.sh docs/production.md '3[.]' | grep ^journalctl)" >/dev/null
	eventually prints '^1[1-9]$' systemctl show -P NRestarts harepost # more than any limit of starts allows

	# A server starts with a wrong source, so the check must not stop it.
	{ cat good.conf && echo 'source = mysql://db/shop'; } >$config
	systemctl restart harepost
	ready
	cp good.conf $config
}

stop_and_start() {
	systemctl stop 'harepost.*'
	systemctl start harepost
	systemctl is-active harepost.socket
	ready
	systemctl restart harepost &
	local restart=$!
	while kill -0 $restart 2>/dev/null; do curl -fsS -o /dev/null --max-time 300 http://127.0.0.1:8080/healthz; done
	wait $restart
	ready
}

salvage() {
	guest/page.sh docs/troubleshooting.md 'A damaged log' | sed -n '/^systemctl stop/,$p' | bash -e
	ready
	has_first_webhook
}

# Without its label the disk is missing for systemd, which then waits as long as the page advises.
hide_backup_disk() {
	sed -i '/LABEL=backup/s/=300/=30/' /etc/fstab
	e2label /dev/vdc hidden
}

missing_backup_disk() {
	ready
	if mountpoint /mnt/backup; then false; fi
	delivers
	eventually prints 'is its disk mounted' harepost status
	eventually received 'hooks.slack.com .*is its disk mounted'

	e2label /dev/vdc backup
	udevadm trigger --settle /dev/vdc
	mount /mnt/backup
	eventually harepost backup --now
	eventually harepost status --strict
	eventually bash -c '! harepost status | grep "same disk"'
}

save_for_loss() {
	cp -r /etc/harepost /mnt/backup/saved
	sync
}

real_loss() {
	useradd --system other # so that the server's user gets another id
	follow '1[.]'
	cp -r /mnt/backup/saved /etc/harepost
	follow 'After a real loss' '[347][.]'
	has_first_webhook
}

# An installation from before the page had a permanent user keeps its data when it gets one.
dynamic_user() {
	cp $dropin page.conf
	sed -i '/^DynamicUser=/d; /^User=/d' $dropin
	reload_unit
	test -L /var/lib/harepost
	cp page.conf $dropin
	reload_unit
	test ! -L /var/lib/harepost
	has_first_webhook
	systemctl disable --now harepost.socket harepost.service
}

# No registry is reachable. So a local "golang" image has a go that does nothing, and the build's script
# hands over the finished program. The Dockerfile itself runs unchanged.
stand_in_for_go() {
	local root programs=(/bin/sh /bin/mkdir /bin/cp /bin/true) libraries
	root=$(mktemp -d)
	mapfile -t libraries < <(ldd "${programs[@]}" | grep -o '/lib[^ ]*' | sort -u)
	cp -L --parents "${programs[@]}" "${libraries[@]}" /etc/ssl/certs/ca-certificates.crt "$root"
	mv "$root/bin/true" "$root/bin/go"
	tar -C "$root" -c . | docker import - "golang:$(sed -n 's/^ARG GO_VERSION=//p' deploy/Dockerfile)"
	mkdir -p clone/tools
	cp -r deploy .dockerignore clone/
	ln bin/harepost clone/program
	touch clone/go.{mod,sum} clone/LICENSE
	cat >clone/tools/build.sh <<-'SCRIPT'
		#!/bin/sh -e
		test ! -e deploy/docker/.env # the admin token must not reach the build
		mkdir -p "${1%/*}" && cp program "$1"
	SCRIPT
	echo '#!/bin/sh' >clone/tools/licenses.sh
	chmod +x clone/tools/{build,licenses}.sh
}

in_container() { docker compose exec -T harepost /harepost "$@"; }

docker_section() {
	stand_in_for_go
	guest/page.sh docs/production.md Docker >steps
	cd clone
	env -u HAREPOST_ADMIN_TOKEN_FILE -u HAREPOST_ACCOUNT_ID bash -e ../steps

	# A second terminal has no variables.
	cd deploy/docker
	docker compose logs --tail 1
	in_container send http://host.docker.internal:3000/from-docker --account-id shop --data '{}' --wait
	received /from-docker
	prints host.docker.internal in_container send http://localhost:3000 --account-id shop --data '{}'
}

# This installation has only an exported token, and follows the advice of a refusal.
docker_backups() {
	cd clone/deploy/docker
	HAREPOST_ADMIN_TOKEN=$(sed -n 's/^HAREPOST_ADMIN_TOKEN=//p' .env)
	export HAREPOST_ADMIN_TOKEN
	rm .env
	cat >compose.override.yaml <<-'YAML'
		services:
		  harepost:
		    environment: {HAREPOST_BACKUP_TO: /backup}
		    volumes: ["backup:/backup"]
		volumes:
		  backup:
	YAML
	docker compose up --wait
	prints 'HAREPOST_EGRESS_ALLOW=172.16.0.0/12' in_container send http://harepost:3000 --account-id shop --data '{}'
	eventually in_container backup --now
	docker compose down
}

export HAREPOST_ADMIN_TOKEN_FILE=/etc/harepost/admin-token HAREPOST_ACCOUNT_ID=shop
"$1"
