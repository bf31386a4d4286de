// The message on which a filter or a script is tried: a stored one, or a typed payload.

import { APIError } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { FieldError, input, onlyIf, select, textarea } from "../../shared/form.js";
import { localTime } from "../../shared/time.js";
import { app, may } from "../context.js";
import { readObject } from "../fields.js";
import { typeLabel } from "../names.js";
import { isWildcard, selectsType } from "../subscription.js";

const maxOffered = 25;

/** The names of the fields, none of which is saved. */
export const sampleNames = ["sample", "msgId", "eventType", "payload"];

/**
 * The fields that choose the message. They offer the newest, those of the endpoint's types first.
 * @param {import("./setting.js").Endpoint} endpoint
 * @param {string} [wanted] The id of a message to start with.
 */
export async function sampleFields({ eventTypes }, wanted) {
  const mayRead = may("ViewPayloads");
  /** @type {{id: string, eventType: string, eventId: string | null, timestamp: string}[]} */
  const newest = mayRead ? (await app.get("/msg", { limit: maxOffered, with_content: false })).data : [];
  /** @param {{eventType: string}} message */
  const rank = ({ eventType }) => (selectsType(eventTypes, eventType) ? 0 : 1);
  const ranked = newest.toSorted((a, b) => rank(a) - rank(b));
  const stored = ranked
    .map(({ id, eventType, eventId, timestamp }) => [id, `${typeLabel(eventType)}, ${localTime(timestamp)}${eventId ? `, ${eventId}` : ""}`]);
  const isOlder = wanted && !newest.some(({ id }) => id === wanted);
  return [
    mayRead
      ? select("Message", {
        name: "sample", value: isOlder ? "id" : wanted,
        options: [...stored, ["typed", "A payload that I type"], ["id", "Another message, by its ID"]],
      })
      : h("p", {}, "Your access does not include the payloads of messages, so type one."),
    onlyIf(({ sample }) => sample === "id", input("Message or event ID", { name: "msgId", value: wanted })),
    onlyIf(({ sample = "typed" }) => sample === "typed",
      input("Event type", { name: "eventType", value: eventTypes?.find((name) => !isWildcard(name)) ?? ranked[0]?.eventType ?? "example.created" }),
      textarea("Payload", { name: "payload", placeholder: '{"total": 12900}' })),
  ];
}

/**
 * The button that submits a form with the value "try". As its first one, it also acts on Enter.
 * @param {string} label
 */
export function tryButton(label) {
  return h("div", {}, h("button", { type: "submit", name: "try", value: "1" }, label));
}

/** @param {Record<string, string>} values */
function readSample({ sample = "typed", msgId, eventType, payload }) {
  if (sample === "id" && !msgId.trim()) throw new FieldError("msgId", "Enter the ID of a message.");
  if (sample !== "typed") return { msgId: JSON.stringify(sample === "id" ? msgId.trim() : sample) };
  readObject("payload", payload);
  return { eventType: JSON.stringify(eventType.trim()), payload: payload.trim() || "{}" };
}

/**
 * Posts a simulation with the form's message. The body is joined as text, which keeps large numbers.
 * @param {string} route
 * @param {Record<string, string>} values
 * @param {Record<string, string>} members The JSON of the body's other members.
 */
export async function withSample(route, values, members) {
  const all = Object.entries({ ...members, ...readSample(values) });
  try {
    return await app.post(route, `{${all.map(([name, json]) => `"${name}":${json}`)}}`);
  } catch (error) {
    if (!(error instanceof APIError) || "payload" in values) throw error;
    const field = values.sample === "id" ? "msgId" : "sample";
    if (error.status === 404) throw new FieldError(field, "No message has this ID. It may have been deleted.");
    throw error.body?.code === "missing_payload" ? new FieldError(field, "This message's payload has expired or was deleted.") : error;
  }
}
