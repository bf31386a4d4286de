// The scripts that the editor offers. They run on the server, and accept any payload.

/** The editor's text for an endpoint without a script. */
export const startingScript = `// Read: webhook.eventType, .payload and .env (the variables).
// Change: webhook.payload, .headers, .method and .url.
// Set webhook.cancel = true to send nothing.
// console.log() writes to the preview.
function handler(webhook) {
  return webhook;
}
`;

const listFields = String.raw`
// Lists the payload's fields as "name: value" in up to 40 lines,
// which together have at most maxChars after escape.
function listFields(webhook, maxChars, escape) {
  const lines = [];
  let left = maxChars - 2; // for a last line of "…"
  function add(name, value, depth) {
    let text = value;
    if (value !== null && typeof value === "object") {
      const isList = Array.isArray(value);
      const keys = isList ? [...value.slice(0, 41).keys()] : Object.keys(value);
      const prefix = name ? name + "." : "";
      if (keys.length > 0 && depth < 5) {
        return keys.every((key) => add(prefix + key, value[key], depth + 1));
      }
      text = keys.length > 0 ? "…" : isList ? "[]" : "{}";
    }
    const line = escape((name ? cut(name, 60) + ": " : "") + cut(String(text), 200));
    left -= line.length + 1;
    const fits = left >= 0 && lines.length < 40;
    lines.push(fits ? line : "…");
    return fits;
  }
  // A message that is not JSON has its text here, and {} as its payload.
  const raw = webhook.transformationsParams.rawPayload;
  const isRaw = typeof raw === "string" && Object.keys(webhook.payload ?? {}).length === 0;
  add("", isRaw ? raw : webhook.payload, 0);
  return lines;
}

// Shortens text to one line, without splitting a character.
function cut(text, maxChars) {
  const start = text.slice(0, maxChars).replace(/[\ud800-\udbff]$/, "");
  const line = start.toWellFormed().replace(/[\x00-\x1f]+/g, " ");
  return text.length > maxChars ? line + "…" : line;
}
`;

const slack = String.raw`// Posts to Slack. The endpoint's URL is an incoming webhook.
// Slack takes one message a second, so set the endpoint's rate limit to 1.
function handler(webhook) {
  const fence = "\x60\x60\x60"; // three backticks
  const lines = listFields(webhook, 3500, escapeSlack);
  webhook.headers["Content-Type"] = "application/json";
  webhook.payload = {
    text: ["*" + webhook.eventType + "*", fence, ...lines, fence].join("\n"),
    unfurl_links: false,
    unfurl_media: false,
  };
  return webhook;
}

// Keeps text from mentioning anyone, and from ending the code block.
function escapeSlack(text) {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;").replaceAll("\x60", "\x60\u200b");
}
`;

const discord = String.raw`// Posts to Discord. The endpoint's URL is a channel's webhook.
function handler(webhook) {
  const fence = "\x60\x60\x60"; // three backticks
  const title = "**" + webhook.eventType.replaceAll("_", "\\_") + "**";
  // Discord refuses more than 2,000 characters.
  const lines = listFields(webhook, 1990 - title.length, escapeDiscord);
  webhook.headers["Content-Type"] = "application/json";
  webhook.payload = {
    content: [title, fence, ...lines, fence].join("\n"),
    allowed_mentions: { parse: [] }, // @everyone in a payload notifies nobody
  };
  return webhook;
}

// Keeps text from ending the code block.
function escapeDiscord(text) {
  return text.replaceAll("\x60", "\x60\u200b");
}
`;

const teams = `// Posts an Adaptive Card to Teams. The endpoint's URL is that of a workflow
// with the trigger "When a Teams webhook request is received".
function handler(webhook) {
  // Teams refuses more than 28 KB.
  const lines = listFields(webhook, 6000, (text) => text);
  const card = {
    type: "AdaptiveCard",
    version: "1.4",
    body: [
      paragraph(webhook.eventType, { size: "Medium", weight: "Bolder" }),
      ...lines.map((line) => paragraph(line || " ")),
    ],
  };
  webhook.headers["Content-Type"] = "application/json";
  webhook.payload = {
    type: "message",
    attachments: [{
      contentType: "application/vnd.microsoft.card.adaptive",
      contentUrl: null,
      content: card,
    }],
  };
  return webhook;
}

// Unlike a TextBlock, a TextRun does not read its text as Markdown.
function paragraph(text, style) {
  const inlines = [{ type: "TextRun", text, ...style }];
  return { type: "RichTextBlock", spacing: "Small", inlines };
}
`;

/** @type {Record<string, string>} By the name of the service. */
export const readyScripts = { Slack: slack + listFields, Discord: discord + listFields, Teams: teams + listFields };
