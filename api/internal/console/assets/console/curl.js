// Writes a delivery's request as a curl command for a POSIX shell.
//
// The request is foreign data that the user pastes into a terminal. Every value is quoted, and
// control characters are encoded, because a terminal acts on them even between quotes.

// A longer body goes through a pipe, since systems limit the length of an argument.
const maxInlineCharacters = 16_000;

const utf8 = (text) => [...new TextEncoder().encode(text)];

/** Quotes text for a shell. Backslashes leave the quotes too, because fish treats them as escapes there. */
export function quote(text) {
  const octal = (byte) => `\\${byte.toString(8).padStart(3, "0")}`;
  const escaped = text
    .replace(/['\\]/g, "'\\$&'")
    .replace(/\p{Cc}+/gu, (controls) => `'"$(printf '${utf8(controls).map(octal).join("")}')"'`);
  return `'${escaped}'`;
}

const toBase64 = (text) => btoa(utf8(text).map((byte) => String.fromCharCode(byte)).join(""));

/** Percent-encodes the characters of a URL's path and query that the transport encodes, such as brackets. */
function encodeTarget(url) {
  const [origin] = url.match(/^[^/]*\/\/[^/?#]*|^/);
  return origin + url.slice(origin.length).replace(/[^%]+/g, encodeURI);
}

/** Returns the command for a delivery that was read with include=payload. Its headers may be a list of pairs. */
export function curlCommand({ method, target, headers: given = {}, body, body_encoding: encoding }) {
  const headers = Array.isArray(given) ? given : Object.entries(given);
  const lines = [`curl --globoff --path-as-is --request ${quote(method)} --url ${quote(encodeTarget(target))}`];
  for (const [name, value] of headers) {
    // "Name;" is curl's spelling of an empty header.
    lines.push(`--header ${quote(value === "" ? `${name};` : `${name}: ${value}`)}`);
  }
  if (body && !headers.some(([name]) => name.toLowerCase() === "content-type")) {
    lines.push("--header 'Content-Type:'"); // Otherwise curl adds the type of a form.
  }
  if (body && (encoding || body.length > maxInlineCharacters || /\p{Cc}/u.test(body))) {
    lines.unshift(`printf %s ${quote(encoding ? body : toBase64(body))} | base64 -d |`);
    lines.push("--data-binary @-");
  } else if (body) {
    lines.push(`--data-raw ${quote(body)}`); // Unlike --data, it never reads a file named by "@".
  }
  return lines.join(" \\\n  ");
}
