# shellcheck shell=bash
# Gives a test's machine what production.md expects of its surroundings: a host name with a certificate,
# Slack, a customer, and the company's service. The machine must own 10.0.0.5 and 93.184.216.34, which
# stands for the internet. `make host-test` uses this file too.
names="hooks.example.com hooks.slack.com customer.example.com"
rm -f /etc/hosts /etc/resolv.conf
printf '127.0.0.1 localhost\n93.184.216.34 %s\n' "$names" >/etc/hosts
echo nameserver 127.0.0.1 >/etc/resolv.conf

live=/etc/letsencrypt/live/hooks.example.com
mkdir -p "$live"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=test \
	-addext "subjectAltName=DNS:${names// /,DNS:}" -keyout "$live/privkey.pem" -out "$live/fullchain.pem" 2>/dev/null
cp --remove-destination "$live/fullchain.pem" /etc/ssl/certs/ca-certificates.crt

# Slack, a customer and the company's service write each request to a file.
cat >/etc/nginx/conf.d/others.conf <<CONF
log_format body '\$host \$request_uri \$http_stripe_signature \$request_body';
server {
    listen 443 ssl;
    listen 3000;
    server_name hooks.slack.com customer.example.com;
    ssl_certificate $live/fullchain.pem;
    ssl_certificate_key $live/privkey.pem;
    access_log /var/log/nginx/requests body;
    location / { proxy_pass http://127.0.0.1:81; }
}
server { listen 127.0.0.1:81; return 200 ok; }
CONF
echo whsec_from_stripe >/root/stripe.txt
