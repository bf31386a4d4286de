// An account's keys, signing secret, domains and retry policy.

import { notice, pageHeader } from "../../shared/widgets.js";
import { domainsCard } from "./domains.js";
import { keysCard } from "./keys.js";
import { policyCard } from "./policy.js";
import { secretCard } from "./secret.js";
import { api, may, session } from "../session.js";

// During an upgrade, a leader of release 0.2.0 lacks the route.
function unknownToLeader(error) {
  if (error.status !== 404) throw error;
}

/** @type {import("../../shared/router.js").View} */
export async function settingsView() {
  const description = `The keys, signing secret, domains and retry policy of ${session.account.name}.`;
  const [keys, domains, policy] = await Promise.all(
    [may("full") && api.get("/keys"), api.get("/domains"), api.get("/default-policy").catch(unknownToLeader)]);
  return [
    pageHeader("Settings", { description }),
    keys
      ? [keysCard(keys.data), secretCard()]
      : notice("info", "Only a key with full access shows the API keys and the signing secret."),
    domainsCard(domains.data),
    policy && policyCard(policy),
  ];
}
