// Loads the npm packages, which run.sh installs outside the source tree.

import { createRequire } from "node:module";

const require = createRequire(new URL("../../../../../out/browsertest/", import.meta.url));

export const { chromium } = require("playwright-core");
export const axePath = require.resolve("axe-core/axe.min.js");
