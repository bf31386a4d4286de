// A worker thread that serves a provider's handler, with a clock of its own that stands still.
//
// The handler is down for Harepost's first attempt. It gets the retry at the first whole second at which
// its library's tolerance for that attempt has passed, or a day later if the library has none. The thread
// posts its URL, and then each attempt. A request from the test itself sets the clock with Test-Time.

import { createServer } from "node:http";
import { parentPort, workerData } from "node:worker_threads";

import { providers } from "./providers.js";

const { handler, toleranceSeconds = 24 * 3600 } = providers[workerData.title];
const listener = await handler(workerData.secret);

const RealDate = Date;
let now = RealDate.now();
globalThis.Date = class extends RealDate {
  constructor(...args) {
    super(...(args.length ? args : [now]));
  }
  static now() {
    return now;
  }
};

let retryTime;
const server = createServer((request, response) => {
  const { url: path, headers } = request;
  if (headers["test-time"]) {
    now = Number(headers["test-time"]);
    return listener(request, response);
  }
  response.on("finish", () => parentPort.postMessage({ path, headers, time: now, status: response.statusCode }));
  if (retryTime) {
    now = retryTime;
    return listener(request, response);
  }
  retryTime = (Math.floor(RealDate.now() / 1000) + toleranceSeconds + 1) * 1000;
  response.writeHead(503).end();
});
server.listen(0, "127.0.0.1", () => parentPort.postMessage(`http://127.0.0.1:${server.address().port}/hook`));
