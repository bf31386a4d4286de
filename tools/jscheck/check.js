// Checks every JavaScript file that exempt.txt does not list: with ESLint, and, unless the file
// is a test, with TypeScript's strict checkJs.
//
// Usage: node check.js ROOT. It prints findings as FILE:LINE: TEXT and exits with status 1 if
// there are any. It needs no git, so it also checks source archives and untracked files.

import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";

import js from "@eslint/js";
import { ESLint } from "eslint";
import globals from "globals";
import { API, flattenDiagnosticMessage, sortAndDeduplicateDiagnostics } from "typescript/sync";

const EXEMPT_LIST = "tools/jscheck/exempt.txt";
const BROWSER_FOLDER = "api/internal/console/assets/";
const BROWSER_TEST_FOLDER = "api/internal/console/browsertest/";
const QUICKJS_FOLDER = "internal/script/worker/";
const TEST_FOLDERS = [BROWSER_TEST_FOLDER, "test/orms/", "test/receivers/", "test/svix-clients/"];
const OUTPUT_FOLDERS = ["bin", "out"];

/** @type {import("eslint").Linter.Config[]} */
const LINT_CONFIG = [
  js.configs.recommended,
  { ignores: [`${BROWSER_FOLDER}**`, `${QUICKJS_FOLDER}**`], languageOptions: { globals: globals.nodeBuiltin } },
  { files: ["**/*.cjs"], languageOptions: { globals: globals.node } },
  // Browser tests run in Node, and pass functions to the page.
  { files: [`${BROWSER_FOLDER}**`, `${BROWSER_TEST_FOLDER}**`], languageOptions: { globals: globals.browser } },
];

const COMMON_OPTIONS = { allowJs: true, checkJs: true, strict: true, noEmit: true, target: "es2023", moduleDetection: "force" };
const BROWSER_OPTIONS = { module: "esnext", moduleResolution: "bundler", lib: ["es2023", "dom"], types: [] };
const QUICKJS_OPTIONS = { module: "esnext", moduleResolution: "bundler", lib: ["es2024"], types: [] }; // only the language itself
const NODE_OPTIONS = {
  module: "nodenext",
  target: "esnext",
  lib: ["esnext"],
  types: ["node"],
  typeRoots: [path.join(import.meta.dirname, "node_modules/@types")],
};

/**
 * Returns the JavaScript files below a folder of root, as paths relative to root.
 * @param {string} root
 * @param {string} folder
 * @returns {string[]}
 */
function findScripts(root, folder) {
  return readdirSync(path.join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const name = path.posix.join(folder, entry.name);
    if (!entry.isDirectory()) return /\.[cm]?js$/.test(name) ? [name] : [];
    const skipped = entry.name === "node_modules" || entry.name === ".git" || OUTPUT_FOLDERS.includes(name);
    return skipped ? [] : findScripts(root, name);
  });
}

/** @param {string} file */
function isTest(file) {
  return /\.test\.[cm]?js$|(^|\/)testdata\//.test(file) || TEST_FOLDERS.some((folder) => file.startsWith(folder));
}

/**
 * Returns ESLint's errors and warnings.
 * @param {string} root
 * @param {string[]} files
 */
async function lint(root, files) {
  const eslint = new ESLint({ cwd: root, overrideConfigFile: true, overrideConfig: LINT_CONFIG });
  const findings = [];
  for (const file of files) {
    const [{ messages }] = await eslint.lintText(readFileSync(path.join(root, file), "utf8"), { filePath: file });
    findings.push(...messages.map((m) => `${file}:${m.line}: ${m.message} (${m.ruleId ?? "eslint"})`));
  }
  return findings;
}

/**
 * Returns the type errors in files. Imported files provide their types, but their errors do not
 * count. The tsc command cannot make that distinction, so this calls the compiler's API.
 * @param {string} root
 * @param {string[]} files
 * @param {object} environment compiler options, as in tsconfig.json
 */
function checkTypes(root, files, environment) {
  if (files.length === 0) return [];
  using compiler = new API({ cwd: root });
  const config = { compilerOptions: { ...COMMON_OPTIONS, ...environment }, files };
  const { fileNames, options, errors } = compiler.parseJsonConfigFileContent(config, { configDirectory: root });
  const program = compiler.createProgram(fileNames, options);
  const diagnostics = [
    ...errors,
    ...program.getProgramDiagnostics(),
    ...program.getSyntacticDiagnostics(fileNames),
    ...program.getSemanticDiagnostics(fileNames),
    ...program.getGlobalDiagnostics(),
  ];
  return sortAndDeduplicateDiagnostics(diagnostics).map((diagnostic) => {
    const { fileName, startPosition, code } = diagnostic;
    const place = fileName ? `${path.relative(root, fileName)}:${(startPosition?.line ?? 0) + 1}` : "tsc";
    return `${place}: ${flattenDiagnosticMessage(diagnostic, "\n")} (TS${code})`;
  });
}

/**
 * Returns all findings below root.
 * @param {string} root an absolute path
 */
async function check(root) {
  const scripts = findScripts(root, "");
  const lines = readFileSync(path.join(root, EXEMPT_LIST), "utf8").split(/\r?\n/);
  const stale = lines.flatMap((line, i) =>
    line === "" || line.startsWith("#") || scripts.includes(line) ? [] : [`${EXEMPT_LIST}:${i + 1}: ${line} does not exist: remove the line`],
  );
  const checked = scripts.filter((file) => !lines.includes(file));
  const sources = checked.filter((file) => !isTest(file));
  return [
    ...stale,
    ...(await lint(root, checked)),
    ...checkTypes(root, sources.filter((file) => file.startsWith(BROWSER_FOLDER)), BROWSER_OPTIONS),
    ...checkTypes(root, sources.filter((file) => file.startsWith(QUICKJS_FOLDER)), QUICKJS_OPTIONS),
    ...checkTypes(root, sources.filter((file) => !file.startsWith(BROWSER_FOLDER) && !file.startsWith(QUICKJS_FOLDER)), NODE_OPTIONS),
  ];
}

if (process.argv.length !== 3) {
  console.error("usage: node check.js ROOT");
  process.exit(2);
}
const findings = await check(path.resolve(process.argv[2]));
for (const finding of findings) console.log(finding);
process.exitCode = findings.length > 0 ? 1 : 0;
