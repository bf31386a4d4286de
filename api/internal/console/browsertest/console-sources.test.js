import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { button, follow, link, openConsole, rows, see, unfold } from "./harness/console.js";
import { checkPage, checkView, startServer, until } from "./harness/index.js";

/** Starts nats-server with the stream HOOKS, and returns its port and a function that publishes. */
async function startBroker(t) {
  const dir = mkdtempSync(join(tmpdir(), "harepost-nats-"));
  const child = spawn("nats-server", ["--jetstream", "--addr", "127.0.0.1", "--port", "-1", "--store_dir", dir], {
    stdio: ["ignore", "ignore", "pipe"], env: { PATH: `${process.env.PATH}:/usr/sbin` },
  });
  const closed = new Promise((resolve) => child.on("close", resolve));
  async function stop() {
    child.kill("SIGKILL");
    await closed;
    rmSync(dir, { recursive: true, force: true });
  }
  t.after(stop);
  let log = "";
  child.stderr.on("data", (text) => (log += text));
  const port = await until("nats-server to start", () => log.includes("Server is ready") && log.match(/connections on 127.0.0.1:(\d+)/)[1]);
  const socket = connect(port, "127.0.0.1").on("error", () => {}); // it is reset when the server is killed
  let replies = "";
  socket.on("data", (text) => (replies += text)).write('CONNECT {"verbose":false}\r\nSUB reply 1\r\n');
  async function publish(subject, text) {
    replies = "";
    socket.write(`PUB ${subject} reply ${text.length}\r\n${text}\r\n`);
    await until("its reply", () => replies.includes("MSG reply"));
  }
  await publish("$JS.API.STREAM.CREATE.HOOKS", '{"name":"HOOKS","subjects":["hooks"],"max_msgs":1000}');
  return { port, publish, stop };
}

test("the operator finds a source's refused requests, retries and deletes them, and sees its outage", async (t) => {
  const broker = await startBroker(t);
  const server = await startServer(`--source=nats://127.0.0.1:${broker.port}?account=dev&stream=HOOKS`);
  const source = async () => (await server.api("GET", "/v1/sources", undefined, server.adminToken)).data[0];
  await broker.publish("hooks", '{"app":"acme","request":{"eventType":"paid","payload":{}}}');
  await broker.publish("hooks", '{"request":{"target":"<b>nowhere</b>"}}');
  await until("two refusals", async () => (await source()).refused === 2);

  const page = await openConsole(t, server, server.adminToken);
  await see(await unfold(page.locator("[data-kind=source_refused]")), "has 2 refused requests");
  await checkView(page, "overview-sources");
  await follow(link(page.locator("[data-kind=source_refused]"), "Open source"));
  await see(page.locator("[data-kind=source_lossy]"), "max_msgs 1000");
  await see(page, /Pending\s*0/);
  await see(page, "invalid target");
  await checkPage(page, "source");
  await server.api("POST", "/api/v1/app", { name: "Acme", uid: "acme" });
  await button(page, "Replay all").click();
  await see(page, "Replaying 2 requests");
  await until("one refusal", async () => (await source()).refused === 1);
  await button(page, "Delete all").click();
  await see(page, "Delete 1 refused request");
  await broker.publish("hooks", '{"request":{"target":"late"}}');
  await until("a later refusal", async () => (await source()).refused === 2);
  await button(page, "Delete them").click();
  await see(page, "have changed meanwhile");
  await button(page, "Keep them").click();
  await button(page, "Delete all").click();
  await button(page, "Delete them").click();
  await see(page, "Deleted 2 requests");
  await see(page, "No refused requests");

  await broker.stop();
  await until("the failure", async () => (await source()).reason?.includes("connect to"));
  await page.reload();
  await see(page, /have been waiting since .*connect to nats/);
  await see(page, /Lag\s*Unknown\s*Pending\s*Unknown/);
  await follow(link(page, "Overview"));
  await see(rows(page, "Sources"), /connect to nats[^]*Failing[^]*Unknown[^]*Unknown/);
  await checkView(page, "overview-source-failing");
});
