// The phases and the connection of an attempt, of a send or a message.

import { h, svg } from "./dom.js";
import { duration } from "./format.js";

/**
 * @typedef {object} Timing The durations are in milliseconds.
 * @property {number} dnsMs
 * @property {number} connectMs
 * @property {number} tlsMs
 * @property {number} firstByteMs
 * @property {boolean} reused
 * @property {boolean} resumed
 * @property {boolean} [resent]
 */

/**
 * Shows a bar for each phase, and a sentence about the connection.
 * @param {Timing} timing
 * @param {number} latency
 * @param {string | null} address
 */
export function timingView(timing, latency, address) {
  /** @type {[string, number][]} */
  const phases = [
    ["DNS lookup", timing.dnsMs],
    ["Connection", timing.connectMs],
    ["TLS handshake", timing.tlsMs],
    ["First byte", timing.firstByteMs],
  ];
  /** @param {[string, number][]} list */
  const sum = (list) => list.reduce((total, [, ms]) => total + ms, 0);
  const total = Math.max(latency, sum(phases));
  /** @param {number} ms */
  const share = (ms) => `${total && (100 * ms) / total}%`;
  /** @type {(name: string, start: number, ms: number) => HTMLElement[]} */
  const line = (name, start, ms) => [
    h("dt", {}, name),
    h("dd", { class: "number" }, duration(ms || null)),
    h("dd", { "aria-hidden": "true" },
      svg("svg", {}, svg("rect", { x: share(start), width: share(ms), height: "100%", rx: 2 }))),
  ];
  return [
    h("dl", { class: "timing" },
      phases.map(([name, ms], i) => line(name, sum(phases.slice(0, i)), ms)),
      line("Total", 0, total)),
    h("small", {},
      (address || timing.reused) &&
        `${timing.reused ? "Reused" : "New"} connection${address ? ` to ${address}` : ""}. `,
      timing.resumed && "Its TLS session was resumed. ",
      timing.resent && (timing.firstByteMs > 0
        ? "The first connection failed before any response, so the request may have arrived twice."
        : "Two connections were tried, and neither brought a response.")),
  ];
}
