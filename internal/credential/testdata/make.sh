#!/bin/sh
# Makes the files of this folder with openssl. Their keys protect nothing.
set -eu
cd "$(dirname "$0")"
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
for name in root middle client; do openssl ecparam -genkey -name prime256v1 -out "$scratch/$name.key"; done
openssl req -x509 -key "$scratch/root.key" -subj /CN=root -days 36500 -out "$scratch/root.crt"
openssl req -x509 -key "$scratch/middle.key" -subj /CN=middle -days 36500 -CA "$scratch/root.crt" -CAkey "$scratch/root.key" -out "$scratch/middle.crt"
openssl req -x509 -key "$scratch/client.key" -subj /CN=client -days 36500 -CA "$scratch/middle.crt" -CAkey "$scratch/middle.key" -out client.crt
cp "$scratch/client.key" client.key
cat client.crt "$scratch/middle.crt" "$scratch/root.crt" >chain.crt
openssl crl2pkcs7 -nocrl -certfile "$scratch/root.crt" -certfile client.crt -certfile "$scratch/middle.crt" -out chain.p7b
openssl pkcs7 -in chain.p7b -outform der -out chain-der.p7b
openssl pkey -in client.key -out client-pkcs8.key
openssl ec -in client.key -aes128 -passout pass:test -out locked.key
openssl x509 -in client.crt -addtrust clientAuth -trustout -out trusted.crt
openssl req -new -key client.key -subj /CN=client -out client.csr
openssl x509 -in client.crt -noout -fingerprint -sha1 >client.sha1
openssl x509 -in client.crt -noout -fingerprint -sha256 >client.sha256
openssl genrsa -out rsa.key 2048
