import assert from "node:assert/strict";
import { test } from "node:test";

import {
  button, createAccount, field, follow, link, loaded, openConsole, rows, see, seeRows,
} from "./harness/console.js";
import { checkPage, MARKUP, screenshot, startReceiver, startServer } from "./harness/index.js";

// The schedules run on 29 February, so that no planned run disturbs a test.

const server = await startServer();
const receiver = await startReceiver();

/** Waits for an error at a field. */
const seeError = (page, label, text) => see(field(page, label).and(page.locator("[aria-invalid]")).locator(".."), text);

async function open(page, path) {
  await page.goto(`/console${path}`);
  await loaded(page);
}

test("a schedule is created with a preview, run, paused, found and deleted", async (t) => {
  const account = await createAccount(server);
  await account.api("PUT", "/v1/schedules/taken", { cron: "0 0 29 2 *", send: { target: receiver.url } });
  const page = await openConsole(t, server, account.key, "/schedules");
  await follow(link(page, "Create schedule"));
  await field(page, "Cron expression").fill("0 25 29 2 *");
  await seeError(page, "Cron expression", "In the hour field");
  await field(page, "Cron expression").fill("0 9 ? * 2-6");
  await see(page, "It runs at 09:00, Tuesday to Saturday");
  await see(page, "where 1 is Sunday, it runs Monday to Friday");
  await screenshot(page, "schedule-form-warning");
  await field(page, "Cron expression").fill("30 9 29 2 *");
  await field(page, "Time zone").fill("Mars/Olympus");
  await seeError(page, "Time zone", /./);
  await screenshot(page, "schedule-form-error");
  await field(page, "Time zone").fill("Asia/Tokyo");
  await see(page.getByRole("list", { name: "Next times" }), /Feb 29, \d{4}, 09:30.AM UTC\+09:00/);
  await see(page, /your time: Feb 28, 7:30.PM/);

  await field(page, "ID").fill("taken");
  await field(page, "Description").fill(MARKUP);
  await field(page, "Target URL").fill("ftp://example.com");
  await field(page, "Timeout (s)").fill("120");
  await field(page, "Body").fill('{"kind":"leap"}');
  await button(page, "Create").click();
  await seeError(page, "ID", "exists already");
  await field(page, "ID").fill("new");
  await button(page, "Create").click();
  await seeError(page, "Target URL", /./);
  await checkPage(page, "schedule-form");
  await field(page, "Target URL").fill(`${receiver.url}/report`);
  await button(page, "Create").click();
  await see(page, "It has not run yet");
  await see(page, "It runs at 09:30, on the 29th of the month, in February, Asia/Tokyo.");
  await see(page, /^Timeout2\smin$/);
  await screenshot(page, "schedule-new");

  await button(page, "Run now").click();
  const { path, body, headers } = await receiver.next();
  assert.deepEqual([path, body, headers["content-type"]], ["/report", '{"kind":"leap"}', "application/json"]);
  await button(page, "Pause").click();
  await see(page, "No planned run is made until you resume it");
  await follow(link(rows(page, "Recent runs"), "Delivered"));
  await see(page, "Planned for");
  await follow(link(page, "new"));
  await follow(link(page, "Show all deliveries"));
  assert.equal(await field(page, "Schedule").inputValue(), "new");
  await seeRows(page, "Deliveries", 1);

  await follow(link(page, "Audit"));
  await follow(link(rows(page, "Audit trail").filter({ hasText: "Schedule created" }), "new"));
  await field(page, "Search everything").fill("taken");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "taken", exact: true }).waitFor();
  await button(page, "Delete").click();
  await button(page, "Delete schedule").click();
  await seeRows(page, "Schedules", 1);
  await see(rows(page, "Schedules"), "Paused");
  await see(rows(page, "Schedules"), "at 09:30, on the 29th of the month");
  await see(rows(page, "Schedules"), "Delivered");
});

test("an edit keeps hidden values and the fields without a control", async (t) => {
  await server.api("PATCH", `/v1/accounts/${server.accountId}`, { trusted: true }, server.adminToken); // to send credentials
  const callback = { target: `${receiver.url}/done`, headers: { Cookie: "id=1" } };
  await server.api("PUT", "/v1/schedules/sync", JSON.stringify({
    cron: "CRON_TZ=Europe/Berlin 0 3 29 2 *",
    send: {
      target: `${receiver.url}/sync`, headers: { Authorization: "Bearer first", "X-Tenant": "7" }, body: "a\r\nb", sign: true,
      labels: ["eu"], metadata: { id: "BIG" }, delivery: { max_attempts: 9 }, retry_delay: "1000 * retried",
      flow_key: "sync", rate: 5, quota: { limit: 100, period_seconds: 3600 }, queue: "syncs", failure_callback: callback,
    },
  }).replace('"BIG"', "12345678901234567891"));
  async function stored() {
    const response = await fetch(`${server.url}/v1/schedules/sync?include=payload`, { headers: { Authorization: `Bearer ${server.key}` } });
    return (await response.text()).match(/"send":.*/)[0];
  }
  const before = await stored();
  const page = await openConsole(t, server, server.key, "/schedules/sync/edit");
  await field(page, "Cron expression").fill("CRON_TZ=Asia/Tokyo 0 4 29 2 *");
  await button(page, "Save").click();
  await see(page, "0 4 29 2 * in Asia/Tokyo");
  await button(page, "Run now").click();
  assert.equal((await receiver.next()).headers.authorization, "Bearer first");

  await follow(link(page, "Edit"));
  await field(page, "Target URL").fill("http://127.0.0.1:1/sync2");
  await button(page, "Save").click();
  await seeError(page, "Headers", "give the real value");
  await field(page, "Target URL").fill(`${receiver.url}/sync2`);
  await screenshot(page, "schedule-edit");
  await button(page, "Save").click();
  await see(page, "The schedule is saved");
  assert.equal((await stored()).replace(/\s/g, ""), before.replace('/sync"', '/sync2"').replace(/\s/g, ""));
  await button(page, "Run now").click();
  const { headers, body } = await receiver.next();
  assert.deepEqual([headers.authorization, body], ["Bearer first", "a\r\nb"]);

  // Skipped and missed runs would take minutes to happen.
  const json = await server.api("GET", "/v1/schedules/sync?include=payload");
  json.runs = { made: 2, skipped: 3, missed: 41 };
  json.recent_runs.push(
    { planned_at: "2026-03-03T19:00:00Z", planned_local: "2026-03-03T19:00:00Z", outcome: "skipped", count: 3 },
    { planned_at: "2026-03-02T19:00:00Z", planned_local: "2026-03-02T19:00:00Z", outcome: "missed", count: 1, reason: "the account has too many queues" },
    { planned_at: "2026-01-20T19:00:00Z", planned_local: "2026-01-21T05:00:00+10:00", outcome: "missed", count: 40 },
    { planned_at: "2026-01-19T19:00:00Z", planned_local: "2026-01-19T19:00:00Z", outcome: "made", count: 1, queue_id: "hr_removed" });
  await page.route(/\/v1\/schedules\/sync(\?|$)/, (route) => route.fulfill({ json }));
  await page.clock.runFor(2000);
  for (const text of ["Skipped 3 times", "was still pending", "Because the account has too many queues", "Missed 40 times",
    "no longer kept"]) await see(rows(page, "Recent runs"), text);
  await see(rows(page, "Recent runs"), /Jan 21, 2026, 05:00.AM/); // by the server's rules, not the browser's
  await checkPage(page, "schedule");

  const response = await fetch(`${server.url}/v2/schedules/${receiver.url}/qstash`, {
    method: "POST", headers: { Authorization: `Bearer ${server.key}`, "Upstash-Cron": "CRON_TZ=EST 0 0 29 2 *" },
  });
  const { scheduleId } = await response.json();
  await open(page, "/schedules");
  await see(rows(page, "Schedules"), "Check its times");
  await screenshot(page, "schedules-warning");
  await follow(link(page, scheduleId));
  await see(page, "in summer its 00:00 is 01:00 in America/New_York");
  await see(page, "store the schedule again with Upstash-Timeout");
  await screenshot(page, "schedule-warning");
  await follow(link(page, "Edit"));
  await see(page, "made through QStash's API");
  assert.equal(await field(page, "Target URL").count(), 0);
});

test("a new schedule takes the account's own timeout", async (t) => {
  const account = await createAccount(server);
  await account.api("PATCH", "/v1/default-policy", { timeout_ms: 25_000 });
  const page = await openConsole(t, server, account.key, "/schedules/-/new");
  await field(page, "Cron expression").fill("@yearly");
  await field(page, "Target URL").fill(`${receiver.url}/report`);
  await button(page, "Create").click();
  await see(page, /^Timeout25\ss$/);
});

test("the operator pages and filters an account's schedules, and manages its queues", async (t) => {
  const account = await createAccount(server, "Initech");
  await Promise.all(Array.from({ length: 52 }, (_, i) => account.api("PUT", `/v1/schedules/report-${100 + i}`, {
    cron: `${i} 9 29 2 *`, timezone: "Europe/Berlin", paused: i === 1, description: i % 2 ? "" : `Report for shop ${100 + i}`,
    send: { target: `${receiver.url}/reports/${i}` },
  })));
  await account.api("POST", "/v1/schedules/report-100/run");
  const page = await openConsole(t, server, server.adminToken, "/schedules");
  await follow(link(page, "Initech"));
  await seeRows(page, "Schedules", 50);
  await follow(link(page, "Next page"));
  await seeRows(page, "Schedules", 2);
  await field(page, "ID, description or URL").fill("report-10");
  await follow(button(page, "Filter"));
  await seeRows(page, "Schedules", 10);
  await checkPage(page, "schedules");

  await follow(link(page, "Queues"));
  await button(page, "Create queue").click();
  await field(page, "Name").fill("two words");
  await field(page, "Paused").check();
  await button(page, "Create").click();
  await seeError(page, "Name", "letters, digits");
  await screenshot(page, "queue-create");
  await field(page, "Name").fill("imports");
  await button(page, "Create").click();
  await see(rows(page, "Queues"), "Paused");
  const { results } = await account.sendMany(3, { target: receiver.url, queue: "imports", delay_ms: 3_600_000 });
  await account.send("delivered", receiver.url, { queue: "mail" });
  await button(page, "Change imports").click();
  await field(page, "Parallelism").fill("2");
  await button(page, "Save").click();
  await button(page, "Resume imports").click();
  await see(rows(page, "Queues"), "2 active");
  await checkPage(page, "queues");

  await follow(link(page, "3 pending"));
  await seeRows(page, "Deliveries", 3);
  await follow(rows(page, "Deliveries").locator(`a[href*="${results[2].queue_id}"]`));
  await see(page, "Earlier deliveries of its queue have not finished");
  await follow(link(page, "imports"));
  await seeRows(page, "Queues", 1);
  await button(page, "Delete imports").click();
  await field(page, "Cancel its 3 pending deliveries").check();
  await screenshot(page, "queue-delete");
  await button(page, "Delete queue").click();
  await see(page, "canceled 3 deliveries");
  await see(page, "No queue matches");
});
