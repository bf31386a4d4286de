// Runs check.js on small trees.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";

const HERE = import.meta.dirname;
const LIST = "tools/jscheck/exempt.txt";
const ASSETS = "api/internal/console/assets";
const BROWSER_TESTS = "api/internal/console/browsertest";

const UNTYPED = "export const twice = (n) => 2 * n;\n";
const UNUSED = "const unused = 1;\n";

// OLD has a lint error, a type error and a missing type, and one function with types.
const OLD = `${UNUSED}${UNTYPED}"text".missing();\n/** @param {number} n */\nexport const half = (n) => n / 2;\n`;

/** Checks a tree of files, and compares the status and each finding's place and rule. */
function expectFindings(files, want) {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), "jscheck-"));
  const root = folder.path;
  for (const [name, text] of Object.entries({ [LIST]: "", ...files })) {
    mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    writeFileSync(path.join(root, name), text);
  }
  const { status, stdout, stderr } = spawnSync(process.execPath, [path.join(HERE, "check.js"), root], { encoding: "utf8" });
  const got = stdout.split("\n").filter(Boolean).map((line) => line.replace(/: .* \((\S+)\)$/, " $1"));
  assert.deepEqual(got.sort(), want.sort(), stdout + stderr);
  assert.equal(status, want.length > 0 ? 1 : 0, stderr);
}

test("a lint error in a new source file fails", () => {
  const names = ["a.js", "b.mjs", "c.cjs", `${ASSETS}/d.js`];
  expectFindings(Object.fromEntries(names.map((name) => [name, UNUSED])), names.map((name) => `${name}:1 no-unused-vars`));
});

test("a lint error in a new test fails", () => {
  expectFindings({ "a.test.js": UNUSED }, ["a.test.js:1 no-unused-vars"]);
});

test("a type error in a new source file fails", () => {
  const source = '/** @type {number} */\nexport const n = "text";\n';
  expectFindings({ "a.mjs": source, [`${ASSETS}/b.js`]: source }, ["a.mjs:2 TS2322", `${ASSETS}/b.js:2 TS2322`]);
});

test("a missing JSDoc type in a new source file fails", () => {
  expectFindings({ "a.mjs": UNTYPED, [`${ASSETS}/b.js`]: UNTYPED }, ["a.mjs:1 TS7006", `${ASSETS}/b.js:1 TS7006`]);
});

test("tests and their helpers need no types", () => {
  const helper = `${UNTYPED}console.log(process.pid, () => document.title);\n`;
  expectFindings({ "a.test.mjs": UNTYPED, "x/testdata/b.js": UNTYPED, [`${BROWSER_TESTS}/harness/c.js`]: helper }, []);
});

test("a clean new file that imports an exempt one passes", () => {
  expectFindings({
    [LIST]: `# A comment.\n${ASSETS}/old.js\nold.mjs\n`,
    [`${ASSETS}/old.js`]: OLD,
    [`${ASSETS}/new.js`]: 'import { half, twice } from "./old.js";\ndocument.title = String(half(twice(1)));\n',
    "old.mjs": OLD,
    "new.mjs": 'import { half, twice } from "./old.mjs";\nprocess.exitCode = half(twice(1));\n',
    "new.cjs": 'module.exports = require("node:path").basename(__dirname);\n',
  }, []);
});

test("the types of an exempt file apply to its new callers", () => {
  const caller = 'import { half } from "./old.mjs";\nhalf("text");\n';
  expectFindings({ [LIST]: "old.mjs\n", "old.mjs": OLD, "new.mjs": caller }, ["new.mjs:2 TS2345"]);
});

test("browser code and Node code lack each other's globals", () => {
  expectFindings({ "a.mjs": "document.close();\n", [`${ASSETS}/b.js`]: "process.exit();\n" }, [
    "a.mjs:1 no-undef", "a.mjs:1 TS2584", `${ASSETS}/b.js:1 no-undef`, `${ASSETS}/b.js:1 TS2591`,
  ]);
});

test("installed packages and build output are not checked", () => {
  expectFindings({ "x/node_modules/a.js": UNUSED, "out/b.js": UNUSED, "x/out/c.test.js": UNUSED }, ["x/out/c.test.js:1 no-unused-vars"]);
});

test("an exemption without a file fails", () => {
  expectFindings({ [LIST]: "gone.js\n" }, [`${LIST}:1: gone.js does not exist: remove the line`]);
});

test("only files of commit 7bdc293 are exempt", (t) => {
  const git = spawnSync("git", ["ls-tree", "-r", "--full-tree", "--name-only", "7bdc293"], { cwd: HERE, encoding: "utf8" });
  if (git.status !== 0 && process.env.HAREPOST_TEST_STRICT !== "true") return t.skip("the commit is not in this clone");
  assert.equal(git.status, 0, `cannot be skipped with HAREPOST_TEST_STRICT=true: fetch the whole history: ${git.error ?? git.stderr}`);
  const released = git.stdout.split("\n");
  const exempt = readFileSync(path.join(HERE, "exempt.txt"), "utf8").match(/^[^#\s].*/gm) ?? [];
  assert.deepEqual(exempt.filter((file) => !released.includes(file)), [], "a new file must pass the checks");
});

test("code for QuickJS has the language of 2024, and nothing of Node", () => {
  const name = "internal/script/worker/a.js";
  expectFindings({ [name]: '"text".toWellFormed();\nprocess.exit();\n' }, [`${name}:2 no-undef`, `${name}:2 TS2591`]);
});
