# Plays the customer, Stripe and a stranger against the server that production.md has set up.
site=https://hooks.example.com
call() { curl -sS -H 'Content-Type: application/json' "$@"; }
has() { grep -F -- "$1" || { echo "missing: $1" && return 1; }; }
arrives() { timeout 30 sh -c 'until grep -- "$0" /var/log/nginx/requests; do sleep 0.1; done' "$1"; }

arrives '10.0.0.5 /hook .*hello'
arrives '10.0.0.5 /nightly '
arrives 'hooks.slack.com /services/T000/B000/XXXX .*text'

# The portal may be embedded, and finds its files.
link=$(harepost apps portal acme | grep -o "$site/[^ ]*")
call -f -D /run/headers -o /run/page "${link%#*}"
has 'frame-ancestors https://app.example.com' </run/headers
files=$(grep -oE '(href|src)="[^"]+"' /run/page | cut -d'"' -f2)
test -n "$files"
for file in $files; do call -f -o /dev/null "$site/console/${file#/console/}"; done

# The customer adds an endpoint. So does the company's backend, with a URL that the customer has entered.
key=$(harepost keys create --name backend | grep -o 'hp_live_[0-9A-Za-z]\{32\}')
call -f $site/api/v1/app/acme/endpoint -H "X-Harepost-Token: ${link#*key=}" -d '{"url":"https://customer.example.com/acme"}'
call $site/api/v1/app/acme/endpoint -H "Authorization: Bearer $key" -d '{"url":"http://10.0.0.5:3000/internal/admin"}' | has 'must have a public address'
harepost messages send acme order.paid --data '{"order":1}'
arrives 'customer.example.com /acme .*order'
if grep internal/admin /var/log/nginx/requests; then exit 1; fi

# Stripe's event reaches the handler, with a signature.
body='{"id":"evt_1","type":"invoice.paid"}' time=$(date +%s)
signature=$(printf '%s' "$time.$body" | openssl dgst -sha256 -hmac whsec_from_stripe -r | cut -d' ' -f1)
call -f "$(harepost inboxes get stripe | grep -o "$site/in/[^ ]*")" -H "Stripe-Signature: t=$time,v1=$signature" -d "$body"
arrives '10.0.0.5 /stripe t=.*,v1=.*evt_1'

# nginx lets GitHub's largest push through to the server, which verifies it. Other paths keep their limit.
code=$(echo code-secret | harepost inboxes create code --provider github --secret-file - | grep -o "$site/in/[^ ]*")
head -c 25M /dev/zero >/run/push
call "$code" -H "X-Hub-Signature-256: sha256=$(openssl dgst -sha256 -hmac code-secret -r </run/push | cut -d' ' -f1)" --data-binary @/run/push -f
call -w '%{http_code}' -o /dev/null $site/api/v1/app --data-binary @/run/push | has 413
rm /run/push
harepost inboxes delete code --yes

# Only the company's network reaches the console, the /v1 API and the metrics.
for path in console/ v1/session metrics; do
	call -f -o /dev/null --interface 10.0.0.5 -H "Authorization: Bearer $key" $site/$path
	call -w '%{http_code}' -o /dev/null -H "Authorization: Bearer $key" $site/$path | has 403
done

# Nor does a path that only nginx takes for a public one. The server refuses it too.
for public in in/x api/v1 console/portal; do
	path=v1/fan-out/app/acme/endpoint/..%2f..%2f..%2f..%2f..%2f${public//\//%2f}
	for expected in "$site 403" "http://127.0.0.1:8080 400"; do
		call -w '%{http_code}' -o /dev/null -X PUT "${expected% *}/$path" -H "Authorization: Bearer $key" -d '{"url":"https://customer.example.com/x"}' | has "${expected#* }"
	done
done

# One person's wrong sign-ins do not block a colleague. nginx logs no inbox's URL.
ip address add 10.0.0.6/32 dev lo
sign_in() { call -w '%{http_code}' -o /dev/null --interface "$1" $site/v1/session -H 'X-Harepost-Console: 1' -d "{\"key\":\"$2\"}"; }
for _ in $(seq 10); do sign_in 10.0.0.6 wrong | has 401; done
sign_in 10.0.0.5 "$key" | has 200
has /v1/session </var/log/nginx/access.log >/dev/null
if grep ' /in/' /var/log/nginx/*.log; then exit 1; fi

# Following the advice for a service on this machine keeps the present range.
{ harepost send http://localhost:81/ --data '{}' 2>&1 || true; } | has 'egress-allow = 10.0.0.0/8,127.0.0.1/32` in /etc/harepost/harepost.conf'
harepost status --strict
