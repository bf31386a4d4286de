// Where each condition leads in the console: its subject's page, and the buttons that no page has.

import { path } from "../shared/api.js";
import { conditionBox, failureNotice, isOfCopy } from "../shared/conditions.js";
import { h } from "../shared/dom.js";
import { button, toast } from "../shared/widgets.js";
import { backUpButton } from "./backups.js";
import { retryNow } from "./jobs.js";
import { href, may, serverAPI, session } from "./session.js";

/**
 * @typedef {import("../shared/conditions.js").Condition} Condition
 * @typedef {[label: string, route: string, query?: object]} Page
 */

/** @type {Page} */
const deadLetters = ["Show dead letters", "/failures", { status: "dead" }];

/**
 * Returns the page of a subject, if its type has one.
 * @param {Pick<Condition["subject"], "type" | "id" | "application">} subject
 * @returns {Page | undefined}
 */
function subjectPage({ type, id, application: app }) {
  switch (type) {
    case "endpoint": // one for operational webhooks has no customer
      return app ? ["Open endpoint", path`/apps/${app.id}/endpoints/${id}`] : subjectPage({ type: "destination", id: `flow:${id}`, application: null });
    case "inbox": return ["Open inbox", path`/inboxes/${id}`];
    case "destination": return ["Open destination", "/destinations/detail", { name: id?.match(/^https?:\/\/[^/]+/)?.[0] ?? id }];
    case "delivery": return ["Open delivery", path`/deliveries/${id}`];
    case "queue": return ["Open queue", "/queues", { name: id }];
    case "schedule": return ["Open schedule", path`/schedules/${id}`];
    case "credential": return ["Open credential", path`/settings/credentials/${id}`];
    case "job": return ["Show jobs", "/failures"];
    case "source": return session.role === "operator" ? ["Open source", path`/sources/${id}`] : undefined;
    default: return undefined;
  }
}

/**
 * Reports whether a warning is about deliveries that keep failing. Its command then lists them.
 * @param {Condition} condition
 */
const isOfRetries = ({ kind, next_step: step }) => kind === "deliveries_overdue" && Boolean(step.command?.startsWith("harepost deliveries list"));

/**
 * Returns the page with the limit that the command of a warning about late deliveries raises, if it raises one.
 * @param {Condition} condition
 * @returns {Page | undefined}
 */
function limitPage({ subject, next_step: { command } }) {
  const [, noun, name] = command?.match(/^harepost (queues|destinations|endpoints) (?:set|update) --\w+ \d+ (?:.*-- )?(\S+)/) ?? [];
  const page = noun && subjectPage({
    queues: { ...subject, type: "queue", id: name },
    endpoints: { ...subject, type: "endpoint", id: subject.id?.replace("flow:", "") ?? null },
  }[noun] ?? subject);
  return page ? ["Raise the limit", page[1], page[2]] : undefined;
}

/**
 * Returns a page that helps with a condition, besides its subject's.
 * @param {Condition} condition
 * @returns {Page | undefined}
 */
function stepPage(condition) {
  const { kind, owner, subject: { type, id, application: app } } = condition;
  const isFailure = kind === "destination_failing" || kind === "endpoint_failing";
  if (kind === "dead_letters") return deadLetters;
  if (kind.startsWith("storage_")) return condition.next_step.command?.includes("dead-letters") ? deadLetters : undefined;
  if (kind === "many_endpoints_failing" || (owner === "company" && isFailure)) return ["Show failures", "/failures"];
  if (kind === "account_suspended" && session.role === "operator") return ["Show accounts", "/accounts"];
  if (isOfCopy({ kind })) return ["Show pending deliveries", "/deliveries", { status: "pending" }];
  if (kind === "backup_lineage_split") return ["Show in the audit trail", "/audit", { action: "lineage", account_id: "" }];
  if (isOfRetries(condition)) return ["Show retrying deliveries", "/deliveries", { status: "retrying", destination: id }];
  if (kind === "deliveries_overdue") {
    return limitPage(condition) ?? ["Show pending deliveries", "/deliveries", { status: "pending", ...((type === "destination" || type === "queue") && { [type]: id }) }];
  }
  if (type === "destination" && app) return subjectPage({ type: "endpoint", id: id?.replace("flow:", "") ?? null, application: app });
  if (type !== "endpoint" || !app) return undefined;
  if (kind === "destination_paused") return ["Queue and limits", "/destinations/detail", { name: `flow:${id}` }];
  return kind === "certificate_expiring" ? ["Show certificates", path`/apps/${app.id}/endpoints/${id}/advanced`] : undefined;
}

/**
 * @param {Condition} condition
 * @param {() => Promise<void>} refresh
 */
function stepButton(condition, refresh) {
  const { kind, subject: { id, account } } = condition;
  if (kind === "retries_waiting" || isOfRetries(condition)) {
    return may("support") && button("Retry now", async () => {
      await retryNow({ account_id: session.role === "operator" ? account?.id : undefined, filter: { destination: id } });
      await refresh();
    }, { class: "small primary" });
  }
  if (kind === "backup_failing" || kind === "backup_overdue") return backUpButton(refresh);
  return kind === "account_suspended" && account && session.role === "operator" && may("full") && button("Resume account", async () => {
    await serverAPI.patch(path`/accounts/${account.id}`, { suspended: false });
    toast(`Resumed ${account.name}.`);
    await refresh();
  }, { class: "small" });
}

/**
 * Returns the owners, links and buttons of a condition in the overview.
 * @param {Condition} condition
 * @param {() => Promise<void>} refresh
 * @returns {import("../shared/conditions.js").Extras}
 */
export function overviewExtras(condition, refresh) {
  const { type, account, application: app, node } = condition.subject;
  const owner = session.role === "operator" && account && { account_id: account.id };
  /** @type {(page: Page, style?: string) => HTMLElement} */
  const link = ([label, route, query], style) => h("a", { class: style, href: href(route, { ...query, ...owner }) }, label);
  const actions = [
    stepButton(condition, refresh),
    ...[stepPage(condition), subjectPage(condition.subject)].map((page) => page && link(page, "button small")),
  ].filter(Boolean);
  return {
    owners: [
      app && [type === "inbox" ? " · inbox " : " · application ", link([app.name, path`/apps/${app.id}`])],
      account && !session.account && [" · account ", link([account.name, "/"])],
      node && ` · node ${node}`,
    ],
    actions: actions.length > 0 && actions,
  };
}

/**
 * Returns the conditions of one subject.
 * @param {import("../shared/conditions.js").List} list
 * @param {string} type
 * @param {string} id
 */
export const ofSubject = ({ data }, type, id) => data.filter(({ subject }) => subject.type === type && subject.id === id);

/**
 * Shows the conditions of a subject on its own page.
 * @param {import("../shared/conditions.js").List} list
 * @param {Condition[]} own
 */
export const subjectConditions = (list, own) => [failureNotice(list), own.map((condition) => conditionBox(condition))];
