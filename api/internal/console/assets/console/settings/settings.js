// An account's keys, signing secret and domains.

import { notice, pageHeader } from "../../shared/widgets.js";
import { domainsCard } from "./domains.js";
import { keysCard } from "./keys.js";
import { secretCard } from "./secret.js";
import { api, may, session } from "../session.js";

/** @type {import("../../shared/router.js").View} */
export async function settingsView() {
  const description = `The keys, signing secret and domains of ${session.account.name}.`;
  const [keys, domains] = await Promise.all([may("full") && api.get("/keys"), api.get("/domains")]);
  return [
    pageHeader("Settings", { description }),
    keys
      ? [keysCard(keys.data), secretCard()]
      : notice("info", "Only a key with full access shows the API keys and the signing secret."),
    domainsCard(domains.data),
  ];
}
