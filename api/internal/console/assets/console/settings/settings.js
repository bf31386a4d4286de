// An account's keys, signatures, credentials, domains and retry policy.

import { pageHeader } from "../../shared/widgets.js";
import { credentialsCard } from "./credentials.js";
import { domainsCard } from "./domains.js";
import { apiKeys, keysCard, ownKeyCard } from "./keys.js";
import { policyCard } from "./policy.js";
import { secretCard } from "./secret.js";
import { formatCard, loadFormat } from "./signature-format.js";
import { api, may, session } from "../session.js";

/** @type {import("../../shared/router.js").View} */
export async function settingsView() {
  const description = `The keys, signatures, credentials, domains and retry policy of ${session.account.name}.`;
  const [keys, domains, policy, format] = await Promise.all([
    may("full") && keysCard(apiKeys), api.get("/domains"), api.get("/default-policy"), loadFormat(),
  ]);
  return [
    pageHeader("Settings", { description }),
    keys ? [keys, secretCard()] : ownKeyCard(),
    formatCard(format),
    credentialsCard(),
    domainsCard(domains.data),
    policyCard(policy),
  ];
}
