// The form that adds or edits an endpoint.

import { path } from "../shared/api.js";
import { fill, h } from "../shared/dom.js";
import { changes, changeSaver, guardEdits } from "../shared/edits.js";
import { count } from "../shared/format.js";
import { checkbox, FieldError, form, input, onlyIf, submitButton } from "../shared/form.js";
import { navigate } from "../shared/router.js";
import { empty, pageHeader, toast } from "../shared/widgets.js";
import { inBatches } from "./batches.js";
import { matchingTypes, summaryOf } from "./catalog.js";
import { api, app, isInbox, isSender, may } from "./context.js";
import { atField, metadataField, readNames, readStrings } from "./fields.js";
import { href, link } from "./links.js";
import { loadAll } from "./paging.js";
import { restrictionWarning } from "./restriction.js";
import { isWildcard, selectsType, wildcardsOf } from "./subscription.js";
import { confirmSubscription } from "./waiting.js";

const minTypesForSearch = 8;
const batchTypes = 50;

/** The labels of the API's fields. */
const labels = {
  url: "Endpoint URL",
  description: "Description",
  eventTypes: "Event types",
  channels: "Channels",
  throttleRate: "Rate limit",
  uid: "UID",
  trustUrl: "The URL is in your own network",
};

/**
 * Returns a catalog's event types, with a wildcard before each group.
 * @param {{name: string, description: string}[]} catalog
 */
function withWildcards(catalog) {
  const wildcards = [...new Set(catalog.flatMap(({ name }) => wildcardsOf(name)))]
    .map((name) => ({ name, description: `All ${name.slice(0, -2)} events, including future ones` }));
  return [...catalog, ...wildcards].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function eventTypePicker(catalog, initial) {
  const chosen = new Set(initial);
  const offered = withWildcards(catalog);
  // An endpoint keeps a type that is archived or hidden. Dropping it could mean "all types".
  const unlisted = initial.filter((name) => !offered.some((type) => type.name === name))
    .map((name) => ({ name, description: "Not in the catalog" }));
  const types = [...offered, ...unlisted];
  if (types.length === 0) return null;
  const list = h("div", { class: "choices stack tight", onchange });
  const status = h("small", { role: "status" });
  const values = h("div", { hidden: true }); // the list has only some of the chosen types
  const eventTypes = types.filter(({ name }) => !isWildcard(name));

  /** @param {string} name A type within a chosen group is checked, and cannot be left out. */
  function stateOf(name) {
    const disabled = wildcardsOf(name).some((wildcard) => wildcard !== name && chosen.has(wildcard));
    return { disabled, checked: disabled || chosen.has(name) };
  }
  const box = (type) => checkbox(type.name, {
    value: type.name, ...stateOf(type.name),
    hint: (type.deprecated ? "Deprecated. " : "") + summaryOf(type),
  });
  function showTypes(text) {
    const found = matchingTypes(types, text).sort((a, b) => chosen.has(b.name) - chosen.has(a.name));
    fill(list, found.length > 0
      ? inBatches(found, batchTypes, (batch) => batch.map(box))
      : h("p", { class: "muted" }, "No event type matches."));
    list.scrollTop = 0;
  }
  function showChosen() {
    fill(values, types.filter(({ name }) => chosen.has(name))
      .map(({ name }) => h("input", { type: "hidden", name: "eventTypes", value: name })));
    const names = [...chosen];
    const received = eventTypes.filter(({ name }) => selectsType(names, name));
    fill(status, chosen.size > 0
      ? `The endpoint receives ${count(received.length, "event type")}${names.some(isWildcard) ? ", and future ones in the selected groups" : ""}.`
      : "With none selected, the endpoint receives all event types, including future ones.");
  }
  function onchange({ target }) {
    chosen[target.checked ? "add" : "delete"](target.value);
    for (const shown of list.querySelectorAll("input")) Object.assign(shown, stateOf(shown.value));
    showChosen();
  }

  showTypes("");
  showChosen();
  return h("fieldset", { class: "stack tight" },
    h("legend", {}, labels.eventTypes),
    eventTypes.length >= minTypesForSearch && h("input", {
      type: "search", placeholder: `Search ${count(eventTypes.length, "event type")}`, "aria-label": "Search event types",
      oninput: ({ target }) => showTypes(target.value),
      onkeydown: (event) => event.key === "Enter" && event.preventDefault(),
    }),
    list, status, values);
}

/** The fields that select messages. An inbox's event types are in no catalog, and its messages have no channels. */
async function selectionFields({ eventTypes, channels }) {
  if (isInbox) {
    return input(labels.eventTypes, {
      name: "eventTypes", value: eventTypes?.join(", "), autocapitalize: "off",
      hint: "Optional. Receive only these, separated by commas. A type such as invoice also selects invoice.paid.",
    });
  }
  return [
    eventTypePicker(await loadAll(api, "/event-type"), eventTypes ?? []),
    input(labels.channels, {
      name: "channels", value: channels?.join(", "),
      hint: "Optional. Receive only messages in these channels: up to 10, separated by commas.",
    }),
  ];
}

function readSettings(data) {
  const values = Object.fromEntries(data);
  return {
    ...("url" in values ? { url: values.url, throttleRate: Number(values.throttleRate) || null } : { polling: true }),
    description: values.description,
    ...(isInbox
      ? { eventTypes: readNames(values.eventTypes) }
      : { eventTypes: data.has("eventTypes") ? data.getAll("eventTypes") : null, channels: readNames(values.channels) }),
    ...(isSender && {
      uid: values.uid.trim() || null,
      metadata: readStrings("metadata", values.metadata),
      ...(values.restricted && { restricted: true }),
      ...(values.trustUrl && { trustUrl: true }),
    }),
  };
}

/** The fields that the sender's own programs depend on. */
function senderFields({ id, uid, metadata, polling: isPolling }) {
  return [
    input(labels.uid, {
      name: "uid", value: uid, hint: "Optional. Your own ID for the endpoint, unique within the application.",
    }),
    metadataField(metadata),
    !id && !isInbox && onlyIf(({ polling }) => !polling, checkbox("The URL comes from the customer", {
      name: "restricted", hint: "The endpoint is then restricted to public addresses, as in the portal.",
    })),
    !isInbox && !isPolling && onlyIf(({ polling, restricted }) => !polling && !restricted, checkbox(labels.trustUrl, {
      name: "trustUrl", hint: "This approves it, so that it can reach the private addresses in --egress-allow.",
    })),
  ];
}

/** Throws an error again, in the words of this form. */
function inFormTerms(error) {
  if (error.status === 409 && /\buid\b/i.test(error.message)) throw new FieldError("uid", "Another endpoint of the application has this UID.");
  if (error.field === "url") error.message = error.message.replace(/approve it with "trustUrl".*/, `tick "${labels.trustUrl}".`);
  if (error.field === "eventTypes" && !isInbox) error.message = `${labels.eventTypes}: ${error.message}`; // it is shown above the form
  throw error;
}

/** save gets the settings and those that the form has started with. It returns nothing if the user declines. */
async function formView({ title, submit, cancelRoute, save }, endpoint) {
  const header = pageHeader(title, { back: { href: href(cancelRoute), label: "Back" } });
  if (!may("ManageEndpoint")) return [header, empty("Your access does not allow this")];
  async function onSubmit(values, data) {
    const saved = await save(readSettings(data), initial).catch(atField((name) => name.split(".")[0])).catch(inFormTerms);
    if (!saved) return;
    const { id, warnings } = saved;
    await navigate(href(path`/endpoints/${id}/settings`), { replace: true });
    if (warnings) toast(`The endpoint is saved, but ${warnings[0]}.`, "warn");
    else toast("The endpoint is saved.");
  }
  const field = (name, attributes) =>
    input(labels[name], { name, value: endpoint[name], ...attributes });
  const ifCalled = (content) => onlyIf(({ polling }) => !polling && !endpoint.polling, content);
  const { throttleRate: appRate } = await app.get("");
  const element = form({ onSubmit, class: "card stack endpoint-form" },
    endpoint.id && !endpoint.polling && restrictionWarning(endpoint, "Changing the URL"),
    ifCalled(field("url", {
      // The type "url" would refuse pasted links, which the server can read.
      inputmode: "url", autocapitalize: "off",
      required: true, placeholder: "https://example.com/webhooks",
      hint: `${isSender ? "" : "Its address must be public. "}It receives POST requests, and must respond with a 2xx status.`,
    })),
    !endpoint.id && checkbox("Poll instead", {
      name: "polling", hint: "A program fetches the messages with a token, so it needs no public address. This cannot be changed later.",
    }),
    field("description", { hint: "Optional. What the endpoint is for." }),
    await selectionFields(endpoint),
    ifCalled(field("throttleRate", {
      type: "number", min: 1, max: 65535,
      hint: ["Optional. The maximum number of messages per second. Further messages wait.", appRate && ` The default is ${appRate}.`],
    })),
    isSender && senderFields(endpoint),
    h("div", { class: "row" },
      submitButton(submit), link(cancelRoute, "Cancel", { class: "button" })));
  // The endpoint itself would differ from an untouched form, for example in the order of its event types.
  const initial = readSettings(new FormData(element));
  return [header, guardEdits(element)];
}

/** @type {import("../shared/router.js").View} */
export function newEndpointView() {
  const save = (settings) => app.post("/endpoint", settings);
  return formView({ title: "New endpoint", submit: "Add endpoint", cancelRoute: "/", save }, {});
}

/** @type {import("../shared/router.js").View} */
export async function editEndpointView({ params: { id } }) {
  const route = path`/endpoint/${id}`;
  const endpoint = await app.get(route);
  const saveChanges = changeSaver(endpoint, () => app.get(route));
  function save(settings, initial) {
    const changed = { ...changes(initial, settings), ...(settings.trustUrl && { url: settings.url }) };
    return saveChanges(changed, async () => await confirmSubscription(endpoint, changed) && app.patch(route, changed));
  }
  const cancelRoute = path`/endpoints/${id}/settings`;
  return formView({ title: "Edit endpoint", submit: "Save", cancelRoute, save }, endpoint);
}
