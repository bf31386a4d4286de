// An account's keys, signing secret and domains.

import { pageHeader } from "../../shared/widgets.js";
import { domainsCard } from "./domains.js";
import { keysCard } from "./keys.js";
import { secretCard } from "./secret.js";
import { api, session } from "../session.js";

/** @type {import("../../shared/router.js").View} */
export async function settingsView() {
  const description = `The keys, signing secret and domains of ${session.account.name}.`;
  const [keys, domains] = await Promise.all([api.get("/keys"), api.get("/domains")]);
  return [
    pageHeader("Settings", { description }),
    keysCard(keys.data),
    secretCard(),
    domainsCard(domains.data),
  ];
}
