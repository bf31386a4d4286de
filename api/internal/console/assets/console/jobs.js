// Bulk jobs: starting a replay, a retry, a purge or a cancellation, and following and canceling any job.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { fill, h } from "../shared/dom.js";
import { input } from "../shared/form.js";
import { count, duration, number } from "../shared/format.js";
import { replayOutcome, replayResult } from "../shared/replays.js";
import { table } from "../shared/table.js";
import { time } from "../shared/time.js";
import { badge, button, card, facts, idText, notice, toast } from "../shared/widgets.js";
import { describeFilter } from "./filters.js";
import { customerLink, endpointLink, hrefIn } from "./names.js";
import { api, apiOf, href, may, session } from "./session.js";

const defaultRate = 50;
const recentJobs = 5;

const kinds = { replay: "Replay", cancel: "Cancellation", change: "Change", purge: "Purge", expunge: "Expunge" };
const messageReplays = {
  "endpoint.recover": "Replay of failed messages",
  "endpoint.replay": "Replay of missed messages",
  "endpoint.bulk-replay": "Replay of sent messages",
};
const states = {
  running: ["info", "Running"],
  canceled: ["neutral", "Canceled"],
};

/** Lists the account and the filter of a group of failures. */
function groupFacts({ filter, customer, account_name: account }) {
  const shown = customer
    ? { ...filter, destination: null, app: customer.application.name, endpoint: customer.endpoint.url }
    : filter;
  return facts([["Account", account], ...describeFilter(shown)]);
}

/** Counts the dead letters of a group of failures, and asks whether to delete them. Resolves to true if started. */
export async function purgeDialog(group) {
  const purge = (options) => apiOf(group).delete("/dead-letters", { ...group.filter, ...options });
  const { matched, as_of } = await purge({ dry_run: true });
  async function onSubmit() {
    await purge({ as_of });
    toast("The purge has started.");
  }
  return formDialog({ title: `Purge ${count(matched, "dead letter")}?`, submit: "Purge", dismiss: "Keep", danger: true, onSubmit },
    groupFacts(group),
    h("p", {}, "A purged delivery is deleted permanently, with its payload and attempts. Deliveries that wait for it continue."));
}

/** Counts the pending deliveries that match a filter, and asks whether to cancel them. Resolves to the job, if started. */
export async function cancelDialog(filter) {
  const cancel = (options) => api.post("/deliveries/cancel", { filter, ...options });
  const { matched, as_of } = await cancel({ dry_run: true });
  if (matched === 0) return toast("No pending delivery matches.", "warn");
  const deliveries = count(matched, "pending delivery", "pending deliveries");
  const onSubmit = () => cancel({ as_of });
  return formDialog({ title: `Cancel ${deliveries}?`, submit: "Cancel them", dismiss: "Keep them", danger: true, onSubmit },
    Object.values(filter).some(Boolean) ? groupFacts({ filter }) : notice("warn", "These are all pending deliveries of the account."),
    h("p", {}, "No further attempt starts. An attempt in flight runs to its end, and later sends are left alone."));
}

/** Counts the dead letters of a group of failures, and asks for a rate. Resolves to true if started. */
export function replayDialog(group) {
  const { filter } = group;
  const post = (options) => apiOf(group).post("/dead-letters/replay", { filter, ...options });
  const summary = h("div", { role: "status" }, notice("info", "Counting the dead letters…"));
  let matched, asOf;
  let rate = defaultRate;

  function showCount() {
    if (matched === undefined) return;
    fill(summary, notice("info",
      h("strong", {}, count(matched, "dead letter")), " will be replayed.",
      rate > 0 && matched > rate && ` That takes about ${duration((matched / rate) * 1000)}.`));
  }
  function oninput({ target }) {
    rate = target.valueAsNumber;
    showCount();
  }
  async function onSubmit() {
    if (matched === undefined) throw new Error("The dead letters have not been counted yet.");
    await post({ rate_per_second: rate, as_of: asOf });
    toast("The replay has started.");
  }

  post({ dry_run: true }).then((result) => {
    ({ matched, as_of: asOf } = result);
    showCount();
  }, (error) => fill(summary, notice("bad", error.message)));

  return formDialog({ title: "Replay dead letters", submit: "Start replay", onSubmit },
    groupFacts(group),
    summary,
    input("Deliveries per second", {
      type: "number", min: 1, max: 1_000_000, value: rate, required: true, oninput,
      hint: "Choose a rate that the receiver can handle. You can cancel the replay at any time.",
    }));
}

/** Gives the retrying deliveries of a group of failures an additional attempt now. Resolves to true. */
export async function retryNow(group) {
  const client = apiOf(group);
  const job = await client.post("/deliveries/change", { filter: { ...group.filter, status: "retrying" }, change: { keep_retries: true } });
  toast("The deliveries are being retried now.");
  toastResult(client, job).catch(() => {}); // the list of jobs has the result too
  return true;
}

/** Says how the attempts of a job have ended, if they do so within some seconds. */
async function toastResult(client, { job_id: id }) {
  for (let polls = 0; polls < 30; polls++) {
    await new Promise((resolve) => { setTimeout(resolve, 500); });
    const job = await client.get(path`/jobs/${id}`);
    if (job.status === "running" || job.attempts?.waiting) continue;
    return job.attempts && toast(describeAttempts(job), outcome(job)[0]);
  }
}

/** Returns the lists that have a job's failed and waiting deliveries, among others that its filter matches. */
function attemptURLs(job) {
  const { filter: { host, ...filter }, resend } = job;
  const selection = resend ? { app: resend.app_id, endpoint: resend.endpoint_id } : { destination: host, ...filter };
  if (!session.payloads) delete selection.payload; // it is masked, and the list would be refused
  // The replay has changed the deliveries' status and cause.
  const list = (query) => hrefIn(job, "/deliveries", { ...selection, status: null, cause: null, response_status: null, ...query });
  return { failed: list({ failed_since: job.created_at }), waiting: list({ status: "pending" }) };
}

const hasNoResult = (attempts) => attempts?.delivered + attempts?.failed + attempts?.waiting === 0;

/** Says how the attempts of a job have ended. */
function describeAttempts({ done, attempts, change }, urls) {
  if (!hasNoResult(attempts)) return replayResult(attempts, done, urls);
  return change?.replay ? "No dead letter was replayed." : "No delivery was waiting for a retry.";
}

/** Returns the parts of a job's change, as pairs of a label and a value. */
function describeChange(change) {
  const { replace_prefix: prefix } = change;
  return [
    ["URL", prefix ? `${prefix.from} → ${prefix.to}` : change.target],
    ["Sets", change.set_headers?.join(", ")],
    ["Removes", change.removed_headers?.join(", ")],
    ["Policy", change.delivery_fields?.join(", ")],
    ["Next attempt", time(change.not_before)],
    ["Expires", change.never_expires ? "never" : time(change.expires_at)],
    ["Planned retries", change.keep_retries && "kept"],
    ["Dead letters", change.replay && "replayed"],
  ].filter(([, value]) => value);
}

/** Names what a job does. */
export function jobTitle({ kind, resend, deletes_queue: deletesQueue }) {
  return deletesQueue ? "Deletion of a queue" : messageReplays[resend?.task] ?? kinds[kind] ?? kind;
}

function subject(job) {
  const { filter, resend, customer } = job;
  const app = appOf(job);
  const conditions = describeFilter({ ...filter, app: null, ...(customer && { destination: null, endpoint: null }) })
    .filter(([, value]) => value);
  const link = (route, id) => h("a", { href: hrefIn(job, route) }, idText(id));
  if (customer) {
    conditions.unshift(["Application", customerLink(job)], ["Endpoint", endpointLink(job)]);
  } else if (resend) {
    conditions.unshift(["Endpoint", link(path`/apps/${app}/endpoints/${resend.endpoint_id}`, resend.endpoint_id)]);
  } else if (app) {
    conditions.unshift(["Application", link(path`/apps/${app}`, app)]);
  }
  if (job.account_name) conditions.unshift(["Account", job.account_name]);
  const line = (pairs) => h("small", {}, pairs.map(([name, value], i) => [i > 0 && " · ", `${name}: `, value]));
  return [
    h("strong", {}, jobTitle(job)),
    line(conditions),
    job.change && line(describeChange(job.change)),
  ];
}

/** Returns the tone and the name of a job that is done. */
function outcome({ kind, change, done, skipped, attempts }) {
  if (skipped > 0 && !attempts?.failed && !attempts?.waiting) return ["warn", done > 0 ? "Partly done" : "Skipped"];
  const asksForAttempts = kind === "replay" || kind === "resend" || change?.keep_retries || change?.replay && !hasNoResult(attempts);
  return asksForAttempts ? replayOutcome(attempts, done) : ["good", "Done"];
}

function state(job) {
  const { status, resend } = job;
  if (resend?.queued) return badge("neutral", "Queued");
  if (resend?.throttled) return badge("neutral", "Throttled");
  return [badge(...(status === "done" ? outcome(job) : states[status])), resend?.error && h("small", {}, `Because ${resend.error}.`)];
}

function progress(job) {
  const { status, kind, matched, done, skipped, resend, change, attempts, rate_per_second: rate } = job;
  const result = attempts && h("small", {}, describeAttempts(job, attemptURLs(job)));
  if (result && change?.keep_retries && status !== "running") return result;
  if (resend?.queued) return h("small", {}, "Waiting for the endpoint's earlier job");
  if (kind === "expunge") return h("small", {}, count(done, "message"));
  const counting = matched === null && status === "running";
  return [
    h("progress", { "aria-label": "Progress", max: matched, value: !counting && done + skipped }),
    h("small", {},
      counting ? "Counting…" : `${number(done)} of ${number(matched)}`,
      skipped > 0 && `, ${number(skipped)} skipped`,
      rate && `, at ${number(rate)}/s`),
    done > 0 && result,
  ];
}

const onlyMoves = (change) => change && Object.keys(change).every((name) => ["not_before", "replay", "keep_retries"].includes(name));

const canCancel = ({ status, kind, resend, change }) =>
  status === "running" && may(resend || kind === "replay" || onlyMoves(change) ? "support" : "full");

/** Finds the customer of an endpoint in a job's account. The job itself has only the id. */
async function findCustomer(job, id) {
  const found = await apiOf(job).get("/search", { q: id, kind: "endpoint", limit: 1 }).catch(() => null);
  const hit = found?.data.find((endpoint) => endpoint.id === id);
  return hit && { application: hit.application, endpoint: hit };
}

/** Returns a function that adds its customer to a job that is limited to an endpoint, and looks each endpoint up only once. */
export function customerFinder() {
  const customers = new Map();
  return async (job) => {
    const id = job.resend?.endpoint_id ?? job.filter.endpoint ?? job.filter.destination?.match(/^flow:(ep_\w+)$/)?.[1];
    if (id && !customers.has(id)) customers.set(id, findCustomer(job, id));
    return { ...job, customer: await customers.get(id) };
  };
}

/** Returns the id of the application that a job names, if any. */
export const appOf = (job) => job.app_id ?? job.resend?.app_id ?? job.filter.app;

/**
 * Returns a function that loads the running and the most recent jobs of accounts, newest first.
 * Each job gets the fields of its account, and a recent one its customer.
 */
export function jobLoader() {
  const withCustomer = customerFinder();
  return async (accounts) => {
    const lists = await Promise.all(accounts.map(async (account) =>
      (await apiOf(account).get("/jobs")).data.map((job) => ({ ...job, ...account }))));
    return Promise.all(lists.flat()
      .sort((a, b) => new Date(b.created_at) - new Date(a.created_at))
      .filter((job, i) => i < recentJobs || job.status === "running")
      .map((job, i) => (i < recentJobs ? withCustomer(job) : job)));
  };
}

/** Shows jobs with their progress. */
export function jobTable(rows, refresh) {
  const cancelButton = (job) => canCancel(job) && button("Cancel job", async () => {
    await apiOf(job).post(path`/jobs/${job.job_id}/cancel`);
    toast("The job is canceled. Its earlier changes stay.");
    await refresh();
  }, { class: "small danger" });
  return table({
    label: "Jobs",
    rows,
    key: (job) => job.job_id,
    columns: [
      { title: "Job", class: "wide", cell: subject },
      { title: "Status", cell: state },
      { title: "Progress", cell: progress },
      { title: "Started", cell: (job) => [time(job.created_at), h("small", {}, idText(job.job_id))] },
      { title: "Actions", class: "actions", cell: cancelButton },
    ],
  });
}

/** Shows the jobs of a jobLoader, if there are any. */
export function jobsCard(rows, refresh) {
  const actions = h("a", { class: "button", href: href("/jobs") }, "Show all jobs");
  return rows.length > 0 &&
    card({ title: "Recent jobs", description: "A job continues if you close this page.", actions }, jobTable(rows, refresh));
}
