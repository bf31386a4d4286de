// Keeps foreign text from reordering the text around it.
//
// A control character such as U+202E reverses the rest of its paragraph, so it is shown by its
// code. Hebrew or Arabic words would pull neighbouring numbers and names into their own order, so
// they are isolated. Neither needs to know where a name begins within a sentence.

const controls = /[\u202a-\u202e\u2066-\u2069]/g;

const rightToLeft = String.raw`[\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]`;

// A phrase ends before another script's letter, and at the separators of URLs, JSON and lists.
// It includes a number that ends the text, as in "Shop 17".
const within = String.raw`[^\p{L}\p{Cc}\u2029/?&=:"·]`;
const phrase = new RegExp(String.raw`(${rightToLeft}(?:${within}*${rightToLeft})*(?: \d+$)?)`, "u");

/**
 * Splits text into parts, of which every second one runs from right to left.
 * @param {string} text
 */
function split(text) {
  return text.replace(controls, (c) => `<U+${c.charCodeAt(0).toString(16).toUpperCase()}>`).split(phrase);
}

/**
 * Returns a node that shows text, and has no effect on the order of its neighbours.
 * @param {string} text
 */
export function textNode(text) {
  const parts = split(text);
  if (parts.length === 1) return document.createTextNode(parts[0]);
  /** @type {(dir: string, children: (Node | string)[]) => HTMLElement} */
  const isolate = (dir, children) => {
    const element = Object.assign(document.createElement("bdi"), { dir });
    for (const child of children) if (child) element.append(child);
    return element;
  };
  return isolate("ltr", parts.map((part, i) => (i % 2 ? isolate("rtl", [part]) : part)));
}

/**
 * Like textNode, for a place that takes no elements, such as the document's title.
 * @param {string} text
 */
export function plainText(text) {
  return split(text).map((part, i) => (i % 2 ? `\u2067${part}\u2069` : part)).join("");
}
