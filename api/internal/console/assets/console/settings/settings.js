// An account's keys, signing secret, domains and retry policy.

import { pageHeader } from "../../shared/widgets.js";
import { domainsCard } from "./domains.js";
import { apiKeys, keysCard, ownKeyCard } from "./keys.js";
import { policyCard } from "./policy.js";
import { secretCard } from "./secret.js";
import { api, may, session, unknownToLeader } from "../session.js";

/** @type {import("../../shared/router.js").View} */
export async function settingsView() {
  const description = `The keys, signing secret, domains and retry policy of ${session.account.name}.`;
  const [keys, domains, policy] = await Promise.all(
    [may("full") && keysCard(apiKeys), api.get("/domains"), api.get("/default-policy").catch(unknownToLeader)]);
  return [
    pageHeader("Settings", { description }),
    keys ? [keys, secretCard()] : ownKeyCard(),
    domainsCard(domains.data),
    policy && policyCard(policy),
  ];
}
