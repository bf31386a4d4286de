// Sends a test event to an endpoint.

import { path } from "../shared/api.js";
import { formDialog } from "../shared/dialog.js";
import { fill, h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { navigate } from "../shared/router.js";
import { button, notice } from "../shared/widgets.js";
import { api, app, isInbox } from "./context.js";
import { jsonBlock } from "./json.js";
import { href } from "./links.js";
import { ping, typeLabel } from "./names.js";
import { loadAll } from "./paging.js";
import { selectsType } from "./subscription.js";

/** What to know about an example, by its source. */
export const exampleNotes = {
  fields: "It is built from the schema, with made-up values.",
  placeholder: "This event type has no example, so the payload is a placeholder.",
};

/** Shows the payload that the route send-test chooses for an event type. */
async function preview(name) {
  if (name === ping) return jsonBlock("Payload", { success: true });
  const { example } = await api.get(path`/event-type/${name}`, { with_example: true });
  const note = exampleNotes[example.source];
  return [jsonBlock("Payload", example.payload), note && h("small", {}, note)];
}

/** Asks for one of the endpoint's event types, sends it, and opens the new message. */
export async function testEventDialog({ id, eventTypes, polling }) {
  const options = (isInbox ? [] : await loadAll(api, "/event-type"))
    .filter(({ name }) => selectsType(eventTypes, name))
    .map(({ name }) => [name, name]);
  options.push([ping, typeLabel(ping)]);
  const payload = h("div", { class: "stack tight" }, await preview(options[0][0]));

  async function onchange({ target }) {
    const name = target.value;
    const content = await preview(name).catch((error) => notice("bad", error.message));
    if (target.value === name) fill(payload, content);
  }

  const onSubmit = (values) => app.post(path`/endpoint/${id}/send-test`, values);
  const message = await formDialog({ title: "Send a test event", submit: "Send", onSubmit },
    h("p", {}, "The event goes once to this endpoint only. ", polling
      ? ["Each consumer gets it like a real event, but with the field ", h("code", {}, '"test": true')]
      : ["It is signed like a real event, so the server may act on it, but it has the header ", h("code", {}, "X-Harepost-Test: true")],
    ".", isInbox && " It lacks the provider's signature, so expect a handler that verifies it to refuse it."),
    select("Event type", { name: "eventType", options, onchange }),
    payload);
  if (message) await navigate(href(path`/messages/${message.id}`));
}

/** How many of an inbox's newest messages are searched for a real one. */
const maxExamined = 50;

/** Opens the last message that the inbox has received, whose page can replay it. */
async function openRealMessage(endpoint) {
  const { data } = await app.get("/msg", { limit: maxExamined, with_content: false });
  const real = data.find(({ test }) => !test);
  if (!real) throw new Error("The inbox has no recent message from its provider. Have the provider send a test event.");
  await navigate(href(path`/messages/${real.id}`, { endpoint: endpoint.id }));
}

/** Explains why an inbox's handler has refused a test event, if it has. */
export function refusedTestNotice(message, endpoint, attempt) {
  return isInbox && message.test && attempt?.responseStatusCode >= 400 && notice("info",
    h("span", {}, h("strong", {}, "A refusal is expected, "), "and raises no alert. Only a real message has the provider's signature."),
    button("Replay a real message", () => openRealMessage(endpoint), { class: "small" }));
}
