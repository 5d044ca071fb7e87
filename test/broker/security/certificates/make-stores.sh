#!/usr/bin/env bash
# Prints test-stores.jsonl: key stores and trust stores as openssl 3 and keytool write them. They are test data, and
# their keys protect nothing. Few iterations keep the tests fast.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
export LC_ALL=C.UTF-8

certificate() { openssl req -x509 -nodes -days 36500 -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" "${@:2}" 2>/dev/null; }
curve=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)
leaf=(-addext basicConstraints=CA:FALSE)
certificate root "${curve[@]}"
certificate middle "${curve[@]}" -CA root.pem -CAkey root.key
certificate ec "${curve[@]}" "${leaf[@]}" -CA middle.pem -CAkey middle.key
certificate rsa -newkey rsa:1024 "${leaf[@]}"
rm root.key middle.key

pkcs12() { openssl pkcs12 -export -iter 3 -passout "pass:$2" -out "$1.p12" "${@:3}"; }
ec=(-inkey ec.key -in ec.pem -name ec)
pkcs12 chain secret "${ec[@]}" -certfile <(cat root.pem middle.pem)
pkcs12 legacy-rsa secret -legacy -inkey rsa.key -in rsa.pem
pkcs12 umlaut 'pä€🔑' "${ec[@]}" -macalg sha512
pkcs12 legacy-umlaut 'pä€🔑' "${ec[@]}" -legacy
pkcs12 empty-password '' "${ec[@]}" -legacy
pkcs12 unencrypted secret "${ec[@]}" -keypbe NONE -certpbe NONE
pkcs12 trust secret -nokeys -in root.pem
for cipher in PBE-MD5-DES PBE-SHA1-3DES PBE-SHA1-2DES PBE-SHA1-RC2-128; do
  openssl pkcs8 -topk8 -provider legacy -provider default -v1 $cipher -iter 3 -in ec.key -passout pass:secret -out $cipher.key
done

few=(-J-Dkeystore.pkcs12.{mac,keyPbe,certPbe}IterationCount=3)
copy() { keytool -importkeystore -srckeystore chain.p12 -srcstorepass secret -srcalias ec -destkeystore "$@" 2>/dev/null; }
trust() { keytool -importcert -noprompt -alias root -file root.pem -storepass secret -keystore "$@" 2>/dev/null; }
copy keytool.p12 -deststorepass secret "${few[@]}"
trust keytool.p12 "${few[@]}"
copy keytool-legacy.p12 -deststorepass secret -J-Dkeystore.pkcs12.legacy
copy keytool.jks -deststoretype JKS -deststorepass secret -destkeypass schlüssel
trust keytool-trust.p12 "${few[@]}"
trust keytool-trust.jks -storetype JKS
cp keytool-trust.jks empty.jks
keytool -delete -alias root -storepass secret -keystore empty.jks

subject='/DC=org/C=DE/ST=a;b/L=<Köln>/street=#1 "x"/O=A, B\+C=\\/OU=  two  /UID=7+CN=x/emailAddress=a@b.c/serialNumber=12'
openssl req -x509 -utf8 -key ec.key -subj "$subject" -out subject.pem

for file in *; do printf '{"name":"%s","testData":"%s"}\n' "$file" "$(openssl base64 -A -in "$file")"; done
