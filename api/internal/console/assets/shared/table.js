// Tables. On a narrow screen, each row becomes a list of labelled values.

import { h } from "./dom.js";

/**
 * @template Row
 * @param {object} options
 * @param {string} options.label The table's name for screen readers.
 * @param {{title: string, cell: (row: Row) => unknown, class?: string}[]} options.columns
 *   Classes: "wide" takes the spare width and wraps, "number" aligns right, "actions" has buttons.
 * @param {Row[]} options.rows
 * @param {(row: Row) => string} [options.key] Identifies a row across updates.
 * @param {Node} [options.empty] Shown instead of a table without rows.
 */
export function table({ label, columns, rows, key, empty }) {
  if (rows.length === 0 && empty) return empty;
  const heading = (column) => h("th", { scope: "col", class: column.class },
    h("span", { class: column.class === "actions" && "visually-hidden" }, column.title));
  const line = (row) => h("tr", { "data-key": key?.(row) }, columns.map((column) =>
    h("td", { class: column.class, "data-label": column.title }, h("div", {}, column.cell(row)))));
  return h("div", { class: "table", "data-key": label },
    h("table", { "aria-label": label },
      h("thead", {}, h("tr", {}, columns.map(heading))),
      h("tbody", {}, rows.map(line))));
}
