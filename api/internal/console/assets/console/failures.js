// Failed deliveries, grouped by destination and cause.

import { path } from "../shared/api.js";
import { resultName, splitError } from "../shared/causes.js";
import { h } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { live } from "../shared/live.js";
import { table } from "../shared/table.js";
import { fromNow, time } from "../shared/time.js";
import { button, empty, notice, pageHeader } from "../shared/widgets.js";
import { filterForm, readFilter } from "./filters.js";
import { jobLoader, jobsCard, purgeDialog, replayDialog, retryNow } from "./jobs.js";
import { liveList, ownFirst, pager, shorten } from "./listing.js";
import { accountColumn, hrefIn, receiverFilter, receiverName } from "./names.js";
import { href, listAPI, may, session } from "./session.js";
import { failureDetail } from "./words.js";

const groupKey = (group) =>
  JSON.stringify([group.account_id, group.destination, group.cause, group.response_status]);
const groupSize = (group) => group.dead_letters + group.retrying;

const pageSize = 20;

/** The responses that the list at url has counted. A continued count is kept for its later pages. */
let counted = { url: "", pages: [] };

/** @type {import("../shared/router.js").View} */
export async function failuresView({ query, signal }) {
  const loadPage = (cursor) => listAPI.get("/failures", { ...readFilter(query), cursor });

  // Jobs are listed by account. Of all accounts, the page follows those in which it starts one.
  const jobAccounts = new Map(session.account && [[session.account.id, {}]]);
  const loadJobs = jobLoader();

  // Pages only add up if each continues the one before, so a continued count is not updated.
  const url = href("/failures", { ...query, cursor: null });
  if (url !== counted.url || !query.cursor) counted = { url, pages: [] };
  const count = counted; // a late response must not change the count of another list
  async function load() {
    const first = count.pages.length < 2 && await loadPage();
    if (first && count.pages.length < 2) count.pages = [first];
    return count.pages;
  }
  function setPages(next) {
    count.pages = next;
    return groups.refresh();
  }
  const actions = {
    countMore: async () => setPages([...count.pages, await loadPage(count.pages.at(-1).next_cursor)]),
    countAgain: () => setPages([]),
    async startJob(dialog, group) {
      if (!(await dialog(group))) return;
      const { account_id, account_name } = group;
      if (!session.account) jobAccounts.set(account_id, { account_id, account_name });
      await Promise.all([jobs.refresh(), actions.countAgain()]);
      jobs.element.scrollIntoView({ block: "nearest" });
    },
  };

  const [groups, jobs] = await Promise.all([
    liveList({
      signal,
      load,
      interval: 4000,
      render: (loaded) => [coverage(loaded, actions), groupTable(loaded, query, actions)],
    }),
    live({ signal, load: () => loadJobs([...jobAccounts.values()]), render: jobsCard, interval: 1000 }),
  ]);
  return [
    pageHeader("Failures", {
      description: "Dead letters wait for a replay. Retrying deliveries continue by themselves; once their receiver works, you can retry them now.",
      actions: groups.toggle,
    }),
    filterForm("/failures", query, ["destination", "app"], ["payload", "event_type", "label", "since"]),
    query.failed_since && h("small", {}, "Deliveries that have since been replayed with success, or purged, are not listed."),
    groups.element,
    jobs.element,
  ];
}

function mergeGroups(pages) {
  const groups = new Map();
  for (const group of pages.flatMap((page) => page.data)) {
    const known = groups.get(groupKey(group));
    groups.set(groupKey(group), !known ? group : {
      ...known,
      dead_letters: known.dead_letters + group.dead_letters,
      retrying: known.retrying + group.retrying,
      last_failed_at: Math.max(new Date(known.last_failed_at), new Date(group.last_failed_at)),
    });
  }
  return [...groups.values()].sort((a, b) => ownFirst(a, b) || groupSize(b) - groupSize(a));
}

function coverage(pages, { countMore, countAgain }) {
  const last = pages.at(-1);
  const continued = pages.length > 1;
  return (last.next_cursor || continued) && notice("info",
    h("span", {},
      last.next_cursor
        ? ["Counted back to ", time(last.searched_until), ". There may be older failures."]
        : "All failures are counted.",
      continued && " These counts do not update by themselves."),
    last.next_cursor ? button("Continue counting", countMore) : button("Count again", countAgain));
}

function groupTable(pages, query, { startJob }) {
  const partial = pages.at(-1).next_cursor;
  const amount = (value) => number(value) + (partial ? "+" : "");
  const receiver = (group) => [
    receiverName(group),
    !group.customer && group.destination.startsWith("flow:") &&
      h("small", {}, `such as ${shorten(group.example.target)}`),
  ];
  const cause = (group) => [
    h("a", { href: hrefIn(group, path`/deliveries/${group.example.queue_id}`), title: "Open an example" },
      resultName(group.cause, group.response_status) ?? "Unknown"),
    h("small", {}, failureDetail(splitError(group.example.error).message)),
  ];
  const deliveries = (group) =>
    hrefIn(group, "/deliveries", { status: query.status, ...group.filter, ...receiverFilter(group) });
  const buttons = (group) => [
    may("support") && group.retrying > 0 && button("Retry now", () => startJob(retryNow, group), { class: "small" }),
    may("support") && group.dead_letters > 0 &&
      button("Replay", () => startJob(replayDialog, group), { class: "small" }),
    may("full") && group.dead_letters > 0 && button("Purge", () => startJob(purgeDialog, group), { class: "small danger" }),
    h("a", { class: "button small", href: deliveries(group) }, "Show deliveries"),
  ];
  // The API returns all groups of the deliveries that it has counted, so the cursor is a position among them.
  const groups = mergeGroups(pages);
  const start = query.cursor < groups.length ? Number(query.cursor) : 0;
  const end = Math.min(start + pageSize, groups.length);
  const list = table({
    label: "Failures",
    rows: groups.slice(start, end),
    key: groupKey,
    columns: [
      { title: "Destination", class: "wide", cell: receiver },
      ...accountColumn("/failures"),
      { title: "Cause", class: "wide", cell: cause },
      { title: "Dead letters", class: "number", cell: (group) => amount(group.dead_letters) },
      { title: "Retrying", class: "number", cell: (group) => amount(group.retrying) },
      { title: "Last failure", cell: (group) => time(group.last_failed_at, fromNow) },
      { title: "Actions", class: "actions", cell: buttons },
    ],
    empty: Object.keys(readFilter(query)).length > 0 || partial
      ? empty(partial ? "No matches so far" : "No failures match")
      : empty("No failures", "There are no dead letters, and no delivery is being retried."),
  });
  return [list, groups.length > pageSize && h("div", { class: "row spread" },
    h("small", {}, `${number(start + 1)} to ${number(end)} of ${amount(groups.length)}. Your own receivers come first, then the most failures.`),
    pager("/failures", query, end < groups.length && end))];
}
