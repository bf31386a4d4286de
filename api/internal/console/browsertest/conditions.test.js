// The conversion between a payload filter and its form. It needs no browser.

import assert from "node:assert/strict";
import { test } from "node:test";

import { importAsset } from "./harness/asset.js";

const { toConditions, toFilter } = await importAsset("portal/advanced/conditions.js");

const formOf = (rows, any = false) => ({ any, conditions: rows.map(([field, operator, value]) => ({ field, operator, value })) });

test("conditions become a filter, and that becomes the same conditions", () => {
  for (const [filter, rows, any] of [
    ["null", []],
    ['{"data":{"a":{"b":"paid"}}}', [["a.b", "is", "paid"]]],
    ['{"data":{"a":42,"b":"42","c":null,"d":"","e":" x"}}',
      [["a", "is", "42"], ["b", "is", '"42"'], ["c", "is", "null"], ["d", "is", '""'], ["e", "is", '" x"']]],
    ['{"data":{"a":{"$gte":1,"$lt":"2030-01-31"}}}', [["a", "atLeast", "1"], ["a", "below", "2030-01-31"]]],
    ['{"data":{"a":{"$in":["x, y",7,"z"]},"b":{"$in":"x, y"}}}', [["a", "oneOf", '"x, y", 7, z'], ["b", "contains", "x, y"]]],
    ['{"data":{"zip":{"$startsWith":"10"},"b":{"$exist":false}}}', [["zip", "startsWith", "10"], ["b", "isMissing", ""]]],
    ['{"$and":[{"data":{"a":{"$neq":1}}},{"data":{"a":{"$neq":2}}}]}', [["a", "isNot", "1"], ["a", "isNot", "2"]]],
    ['{"$and":[{"data":{"a":{"$exist":true}}},{"data":{"a":{"b":1}}}]}', [["a", "exists", ""], ["a.b", "is", "1"]]],
    ['{"$or":[{"data":{"a":1}},{"data":{"__proto__":"x\\ny"}}]}', [["a", "is", "1"], ["__proto__", "is", '"x\\ny"']], true],
  ]) {
    assert.equal(toFilter(formOf(rows, any)), filter);
    assert.deepEqual(toConditions(JSON.parse(filter)), formOf(rows, any));
  }
});

test("a filter that the form would change has no conditions", () => {
  for (const filter of [
    { topic: "order.paid" }, { metadata: { tags: "vip" } }, { data: { "a.b": 1 } }, { data: { a: [1, 2] } }, { data: { a: {} } },
    { data: { a: { $not: 1 } } }, { data: { a: { $startsWith: ["x"] } } }, { $or: [{ data: { a: 1, b: 2 } }] }, { $or: 1 },
    { $and: [{ data: { lines: { a: 1 } } }, { data: { lines: { b: 2 } } }] }, { data: { a: { $in: [] } } }, { data: 1 },
  ]) {
    assert.equal(toConditions(filter), null, JSON.stringify(filter));
  }
});

test("a faulty condition names its part", () => {
  for (const [row, part] of [
    [["a..b", "is", "1"], "field"], [["$or", "is", "1"], "field"], [["a", "is", " "], "value"],
    [["a", "is", '"open'], "value"], [["a", "above", "1,000"], "value"], [["a", "oneOf", ","], "value"],
  ]) {
    assert.throws(() => toFilter(formOf([row])), { part }, row.join(" "));
  }
});
