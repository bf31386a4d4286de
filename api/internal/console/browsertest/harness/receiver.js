import { once } from "node:events";
import http from "node:http";
import https from "node:https";

import { atEnd } from "./cleanup.js";
import { until } from "./wait.js";

/**
 * @typedef {{method: string, path: string, headers: object, bytes: Buffer, body: string, client?: string}} Received
 * @typedef {{status?: number, headers?: Record<string, string>, body?: string, cutOff?: boolean}} Reply
 */

/**
 * Starts a webhook receiver that records its requests. A test may replace `respond`.
 * @param {(request: Received) => Reply | Promise<Reply>} [respond] by default, 200
 * @param {import("node:https").ServerOptions} [tls] serves HTTPS; `client` then names the client's certificate
 */
export async function startReceiver(respond = () => ({}), tls = undefined) {
  let taken = 0;
  const receiver = {
    url: "",
    respond,
    /** @type {Received[]} */
    requests: [],
    /** Waits for the first request that `next` has not returned yet. */
    async next() {
      const index = taken++;
      return until(`request ${index + 1} at the receiver`, () => receiver.requests[index]);
    },
  };
  const server = (tls ? https : http).createServer({ ...tls }, (incoming, response) => {
    const { method, url: path, headers } = incoming;
    const chunks = [];
    incoming.on("data", (chunk) => chunks.push(chunk));
    incoming.on("end", async () => {
      const bytes = Buffer.concat(chunks);
      const client = incoming.socket.getPeerCertificate?.().subject?.CN;
      const request = { method, path, headers, bytes, body: bytes.toString(), client };
      receiver.requests.push(request);
      const reply = await receiver.respond(request);
      response.writeHead(reply.status ?? 200, reply.headers);
      if (reply.cutOff) response.write(reply.body, () => response.destroy());
      else response.end(reply.body);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  atEnd(() => server.close().closeAllConnections());
  receiver.url = `${tls ? "https" : "http"}://127.0.0.1:${server.address().port}`;
  return receiver;
}

/** Starts a site that serves its field `html`. For a browser, it is cross-site to the server. */
export async function startSite() {
  const site = { url: "", html: "" };
  const headers = { "Content-Type": "text/html" };
  const { url } = await startReceiver(() => ({ headers, body: site.html }));
  site.url = url.replace("127.0.0.1", "localhost");
  return site;
}
