import { readFileSync } from "node:fs";

/**
 * Imports a module of the pages that has no imports itself. By its path, older releases of Node
 * would read it as CommonJS.
 * @param {string} name relative to the assets
 */
export function importAsset(name) {
  return import(`data:text/javascript;base64,${readFileSync(new URL(`../../assets/${name}`, import.meta.url), "base64")}`);
}
