// Offers to search payloads: those of one customer's messages, or those of all deliveries.

import { path } from "../../shared/api.js";
import { h } from "../../shared/dom.js";
import { form, input, submitButton } from "../../shared/form.js";
import { navigate } from "../../shared/router.js";
import { card } from "../../shared/widgets.js";
import { api, href } from "../session.js";
import { hrefIn } from "./hits.js";

/** @typedef {import("./hits.js").Hit} Hit */

/**
 * @param {Hit} customer
 * @param {string} payload
 */
const payloadsOf = (customer, payload) => hrefIn(customer, path`/apps/${customer.id}/messages`, { payload });

/** @param {string} text */
const bare = (text) => text.replace(/^[\p{P}\s`]+|[\p{P}\s`]+$/gu, "");

/**
 * Returns what to look for in a customer's payloads: the text without the customer's name, and of a
 * sentence only the first word with a digit.
 * @param {string} text
 * @param {Hit} customer
 */
export function payloadText(text, { id, uid, title }) {
  const names = `${uid ?? ""} ${title}`.toLowerCase();
  const words = text.split(/\s+/).filter((word) => bare(word) !== id && !names.includes(bare(word).toLowerCase()));
  return bare(words.find((word) => /\d/.test(word)) ?? words.join(" "));
}

/** @param {Record<string, string>} values */
async function searchPayloads(values) {
  const [customer, payload] = [values.customer.trim(), values.payload.trim()];
  if (!customer) return navigate(href("/deliveries", { payload }));
  /** @type {{data: Hit[]}} */
  const { data } = await api.get("/search", { q: customer, kind: "application" });
  const matches = data[0]?.exact ? data.filter(({ exact }) => exact) : data;
  if (matches.length === 0) throw new Error(`There is no application “${customer}”.`);
  if (matches.length > 1) throw new Error(`Several applications match “${customer}”. Enter a UID or an ID.`);
  return navigate(payloadsOf(matches[0], payload));
}

/**
 * @param {string} text
 * @param {Hit} [customer] Without one, the user may name it.
 */
export function payloadOffer(text, customer) {
  const description = "Payloads are searched newest first. Without an application, that includes the bodies of sends.";
  const payload = customer && payloadText(text, customer);
  return card({ title: "Is it in a payload?", description },
    customer && payload
      ? h("p", {}, h("a", { class: "button primary wraps", href: payloadsOf(customer, payload) },
        `Search the payloads of ${customer.title} for “${payload}”`))
      : form({ class: "payload-search", onSubmit: searchPayloads },
        input("Application", { name: "customer", placeholder: "Optional: name, UID or ID" }),
        input("Payload contains", { name: "payload", required: true, value: bare(text) }),
        submitButton("Search payloads")));
}
