import assert from "node:assert/strict";

/**
 * Counts what a user does to reach a goal. A step is one click, or filling in a field or form and
 * submitting it.
 * @param {import("node:test").TestContext} t
 * @param {string} goal completes "steps to"
 * @param {number} max The step after this one fails the test.
 * @returns {(action: () => Promise<unknown>) => Promise<void>} takes one step
 */
export function steps(t, goal, max) {
  let taken = 0;
  t.after(() => t.diagnostic(`${taken} steps to ${goal}`));
  return async (action) => {
    assert(++taken <= max, `it takes more than ${max} steps to ${goal}`);
    await action();
  };
}
