// Shows the common part of Markdown. HTML stays text, an image becomes its alternative text, and a
// link needs http, https or mailto. The time is linear in the length of the text.

import { h } from "./dom.js";

/** @typedef {import("./dom.js").Child} Child */

const maxDepth = 6; // of lists and quotes, each level of which reads its lines again

const fence = /^\s*(`{3,}(?=[^`]*$)|~{3,})/;
const heading = /^ {0,3}#{1,6}\s+/;
const rule = /^ {0,3}([-*_])(?: *\1){2,} *$/;
const quote = /^ {0,3}> ?/;
const item = /^ {0,3}(?:[-*+]|(\d{1,9})[.)]) +/;
const tableRule = /^(?=.*\|)(?=.*-)[\s|:-]+$/;

// No alternative can fail after a long scan more than a few times, because each stops at the
// character with which it would begin again.
const token = new RegExp([
  /\\(?<escaped>[!-/:-@[-`{-~])/,
  /``(?<longCode>(?:[^`]|`(?!`))+)``|`(?<code>[^`]+)`/,
  /(?<image>!)?\[(?<label>[^[\]]*)\]\((?<target>(?:[^\s()]|\([^\s()]*\))*)(?: "[^"]*")?\)/,
  /<(?<enclosed>(?:https?|mailto):[^\s<>]+)>/,
  /(?<bare>\bhttps?:\/\/[^\s<>`]*[\w/=#-])/,
  /(?<mark>\*+|_+|~~)/,
  /(?<lineBreak>(?: {2}|\\)\n)/,
].map(({ source }) => source).join("|"), "g");

/** @type {Record<string, string[]>} The elements of each mark, from the inside out. */
const emphasis = {
  "*": ["em"], "**": ["strong"], "***": ["strong", "em"], "~~": ["s"],
  "_": ["em"], "__": ["strong"], "___": ["strong", "em"],
};

/**
 * @param {string} target
 * @param {Child} content
 */
function link(target, content) {
  if (!/^(https?:\/\/|mailto:)/i.test(target)) return content;
  return h("a", { href: target, target: "_blank", rel: "noopener noreferrer" }, content);
}

/**
 * Returns the content of a token other than a mark of emphasis.
 * @param {Record<string, string | undefined>} groups
 * @param {boolean} inLink
 * @returns {Child}
 */
function span({ escaped, longCode, code = longCode?.trim(), image, label, target = "", enclosed, bare = enclosed }, inLink) {
  if (code !== undefined) return h("code", {}, code);
  if (label !== undefined) return image ? label : link(target, inline(label || target, true));
  if (bare !== undefined) return inLink ? bare : link(bare, bare);
  return escaped ?? h("br");
}

/**
 * Renders emphasis, code and links.
 * @param {string} text
 * @returns {Child[]}
 */
export function inline(text, inLink = false) {
  /** @type {Child[]} */
  const parts = [];
  /** @type {Map<string, number>} The position in parts of each mark that awaits its end. */
  const open = new Map();
  let end = 0;
  for (const { 0: source, index, groups = {} } of text.matchAll(token)) {
    parts.push(text.slice(end, index));
    end = index + source.length;
    if (!(groups.mark in emphasis)) {
      parts.push(groups.mark ?? span(groups, inLink));
      continue;
    }
    const [before, after] = [text[index - 1] ?? " ", text[end] ?? " "];
    const isInWord = (/** @type {string} */ c) => source[0] === "_" && /[\p{L}\p{N}]/u.test(c);
    const start = open.get(source);
    if (start !== undefined && /\S/.test(before) && !isInWord(after)) {
      const content = parts.splice(start).slice(1);
      parts.push(emphasis[source].reduce((/** @type {Child} */ inner, tag) => h(tag, {}, inner), content));
      for (const [mark, position] of open) if (position >= start) open.delete(mark);
    } else {
      if (/\S/.test(after) && !isInWord(before)) open.set(source, parts.length);
      parts.push(source);
    }
  }
  return [...parts, text.slice(end)];
}

/** @param {string[]} lines The heading, the rule, and the rows. */
function table([head, , ...rows]) {
  /** @type {(line: string, tag: string) => Child} */
  const row = (line, tag) => h("tr", {}, line.trim().replace(/^\||(?<!\\)\|$/g, "").split(/(?<!\\)\|/)
    .map((cell) => h(tag, {}, inline(cell.trim().replaceAll("\\|", "|")))));
  return h("table", {}, h("thead", {}, row(head, "th")), h("tbody", {}, rows.map((line) => row(line, "td"))));
}

/**
 * @param {string[]} lines
 * @param {number} depth
 * @returns {Child[]}
 */
function blocks(lines, depth) {
  let at = 0;
  /** @param {(line: string) => unknown} belongs Takes the lines up to the first that does not. */
  function take(belongs) {
    const start = at;
    while (at < lines.length && belongs(lines[at])) at++;
    return lines.slice(start, at);
  }
  const isTable = () => lines[at].includes("|") && tableRule.test(lines[at + 1] ?? "");
  /** @param {string} line */
  const isProse = (line) =>
    line.trim() && ![fence, heading, rule, quote, item].some((start) => start.test(line)) && !isTable();

  /** @param {string | undefined} start The number of the first item, if the items have numbers. */
  function list(start) {
    const items = [];
    for (let match; (match = lines[at]?.match(item)) && !match[1] === !start;) {
      const width = match[0].length;
      const indent = match[0].search(/\S/) + 2;
      const first = [lines[at++].slice(width), ...take(isProse)];
      const rest = take((line) => !line.trim() || line.search(/\S/) >= indent)
        .map((line) => line.slice(Math.min(width, Math.max(line.search(/\S/), 0))));
      items.push(h("li", {}, blocks([...first, ...rest], depth + 1)));
    }
    return h(start ? "ol" : "ul", { start }, items);
  }

  function block() {
    const line = lines[at];
    const opening = line.match(fence)?.[1];
    if (opening) {
      at++;
      const code = take((next) => !next.trim().startsWith(opening));
      at++;
      return h("pre", { tabindex: 0 }, code.join("\n"));
    }
    if (heading.test(line)) return h("h3", {}, inline(lines[at++].replace(heading, "")));
    if (rule.test(line)) return ++at && h("hr");
    if (depth < maxDepth && quote.test(line)) {
      return h("blockquote", {}, blocks(take((next) => quote.test(next)).map((next) => next.replace(quote, "")), depth + 1));
    }
    if (depth < maxDepth && item.test(line)) return list(line.match(item)?.[1]);
    if (isTable()) return table(take((next) => next.includes("|")));
    return h("p", {}, inline([lines[at++], ...take(isProse)].join("\n").trim()));
  }

  const result = [];
  for (take((line) => !line.trim()); at < lines.length; take((line) => !line.trim())) result.push(block());
  return result;
}

/**
 * Renders a text. Its headings are all <h3>, so it belongs below an <h2>.
 * @param {string} text At most 64 KiB.
 */
export function markdown(text) {
  return h("div", { class: "markdown" }, blocks(text.replaceAll("\t", "    ").split(/\r\n?|\n/), 0));
}
