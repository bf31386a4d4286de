import { setTimeout } from "node:timers/promises";

/** The limit of every wait. It is generous, because CI machines are busy. */
export const TIMEOUT_MS = Number(process.env.TIMEOUT_MS ?? 60_000);

/**
 * Polls until probe returns a truthy value, and returns that value.
 * @template T
 * @param {string} what completes "timed out waiting for"
 * @param {() => T | Promise<T>} probe
 */
export async function until(what, probe) {
  for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await setTimeout(25)) {
    const value = await probe();
    if (value) return value;
  }
  throw new Error(`timed out waiting for ${what}`);
}
