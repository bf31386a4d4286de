// Code with which a customer's server verifies a request. It reads the secret from the
// environment, so the code never contains it.

import { h } from "../shared/dom.js";
import { codeChoice } from "./code.js";

/** @param {boolean} isHMAC */
const node = (isHMAC) => `import crypto from "node:crypto";

${isHMAC
    ? 'const key = Buffer.from(process.env.WEBHOOK_SECRET.slice("whsec_".length), "base64");\nif (key.length === 0) throw new Error("WEBHOOK_SECRET is empty");'
    : `const x = Buffer.from(process.env.WEBHOOK_SECRET.slice("whpk_".length), "base64").toString("base64url");
const key = crypto.createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x } });`}

// body is a Buffer, as from express.raw({ type: "*/*" }).
export function verify(headers, body) {
  const timestamp = headers["webhook-timestamp"];
  if (!(Math.abs(Date.now() / 1000 - timestamp) <= 300)) return false;
  const signed = Buffer.concat([Buffer.from(\`\${headers["webhook-id"]}.\${timestamp}.\`), body]);
  return (headers["webhook-signature"] ?? "").split(" ").some((entry) => {
    const [version, text = ""] = entry.split(",");
    const signature = Buffer.from(text, "base64");
    ${isHMAC
    ? `const want = crypto.createHmac("sha256", key).update(signed).digest();
    return version === "v1" && signature.length === 32 && crypto.timingSafeEqual(signature, want);`
    : 'return version === "v1a" && crypto.verify(null, signed, key, signature);'}
  });
}
`;

/** @param {boolean} isHMAC */
const python = (isHMAC) => `${isHMAC
  ? `import base64, hmac, os, re, time

KEY = base64.b64decode(os.environ["WEBHOOK_SECRET"][len("whsec_"):])
if not KEY:
    raise SystemExit("WEBHOOK_SECRET is empty")`
  : `import base64, os, re, time
from cryptography.exceptions import InvalidSignature  # pip install cryptography
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

KEY = Ed25519PublicKey.from_public_bytes(base64.b64decode(os.environ["WEBHOOK_SECRET"][len("whpk_"):]))`}

# body is bytes, as from request.get_data() in Flask or request.body in Django.
def verify(headers, body):
    timestamp = headers.get("webhook-timestamp", "")
    if not re.fullmatch("[0-9]{1,12}", timestamp) or abs(time.time() - int(timestamp)) > 300:
        return False
    signed = f"{headers.get('webhook-id')}.{timestamp}.".encode() + body
    entries = headers.get("webhook-signature", "").split()
    ${isHMAC
    ? `want = b"v1," + base64.b64encode(hmac.digest(KEY, signed, "sha256"))
    return any(hmac.compare_digest(entry.encode(), want) for entry in entries)`
    : `for entry in entries:
        try:
            if entry.startswith("v1a,"):
                KEY.verify(base64.b64decode(entry[len("v1a,"):]), signed)
                return True
        except (InvalidSignature, ValueError):
            pass
    return False`}
`;

/** @param {boolean} isHMAC */
const go = (isHMAC) => `package main

import (
	${isHMAC ? '"crypto/hmac"\n\t"crypto/sha256"' : '"crypto/ed25519"'}
	"encoding/base64"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// body is the result of io.ReadAll(request.Body).
func verify(header http.Header, body []byte) bool {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(os.Getenv("WEBHOOK_SECRET"), "${isHMAC ? "whsec_" : "whpk_"}"))
	if err != nil || ${isHMAC ? "len(key) == 0" : "len(key) != ed25519.PublicKeySize"} {
		return false
	}
	timestamp := header.Get("webhook-timestamp")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
		return false
	}
	signed := append([]byte(header.Get("webhook-id")+"."+timestamp+"."), body...)${isHMAC ? `
	mac := hmac.New(sha256.New, key)
	mac.Write(signed)` : ""}
	for _, entry := range strings.Fields(header.Get("webhook-signature")) {
		version, text, _ := strings.Cut(entry, ",")
		signature, _ := base64.StdEncoding.DecodeString(text)
		if ${isHMAC ? 'version == "v1" && hmac.Equal(signature, mac.Sum(nil))' : 'version == "v1a" && ed25519.Verify(key, signed, signature)'} {
			return true
		}
	}
	return false
}
`;

/**
 * Shows the code for an endpoint's kind of key, in a language of the user's choice.
 * @param {boolean} isHMAC
 */
export function verifyingCode(isHMAC) {
  return h("div", { class: "stack tight" },
    h("h3", {}, "Verify a request"),
    h("p", { class: "muted" }, `Put the ${isHMAC ? "secret" : "public key"} into the environment variable `,
      h("code", {}, "WEBHOOK_SECRET"), ". Pass the body as it arrived, before any parsing, and respond ",
      "with 401 if the result is false. A Standard Webhooks library does the same", isHMAC ? "." : ", given the endpoint's id too."),
    codeChoice("Code that verifies a request", { "Node.js": node(isHMAC), Python: python(isHMAC), Go: go(isHMAC) }));
}
