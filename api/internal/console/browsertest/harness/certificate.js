import { execFileSync } from "node:child_process";

/**
 * Returns a self-signed certificate for 127.0.0.1 and its key, as PEM. It needs openssl.
 * @param {string} name its common name
 * @param {number} days until it expires
 */
export function makeCertificate(name, days) {
  const text = execFileSync("openssl", [
    "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
    "-subj", `/CN=${name}`, "-days", String(days), "-addext", "subjectAltName=IP:127.0.0.1",
  ], { encoding: "utf8", stdio: "pipe" });
  const [key, cert] = text.split(/(?=-----BEGIN CERTIFICATE)/);
  return { key, cert };
}
