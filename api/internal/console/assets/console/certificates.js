// The certificates that expire soon, as problems for the overview.

import { path } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { fromNow, time } from "../shared/time.js";
import { shorten } from "./listing.js";
import { credentialLink, hrefIn } from "./names.js";
import { api, session, unknownToLeader } from "./session.js";

/**
 * @typedef {{account_id: string, credential: string | null, customer: import("./names.js").Customer | null, expires_at: string}} Certificate
 * @typedef {{data: Certificate[], total: number}} Expiring
 */

const maxListed = 5;

/** @returns {Promise<Expiring>} Those that expire first. */
export async function loadExpiring() {
  return await api.get("/certificates", { limit: maxListed }).catch(unknownToLeader) ?? { data: [], total: 0 };
}

/** @param {Certificate} certificate */
function holder({ account_id, credential, customer }) {
  const owner = session.role === "operator" ? { account_id } : {};
  if (credential) return ["the credential ", credentialLink(owner, credential)];
  if (!customer) return "an endpoint";
  const { application, endpoint } = customer;
  const href = hrefIn(owner, path`/apps/${application.id}/endpoints/${endpoint.id}/advanced`);
  return ["the endpoint ", h("a", { href }, shorten(endpoint.url)), ` of ${application.name}`];
}

/**
 * @param {Expiring} expiring
 * @returns {import("./problems.js").Problem[]}
 */
export function certificateProblems({ data, total }) {
  const others = total - data.length;
  return data.map((certificate, i) => {
    const hasExpired = Date.parse(certificate.expires_at) < Date.now();
    return [hasExpired ? "bad" : "warn",
      "A certificate of ", holder(certificate), hasExpired ? " expired " : " expires ", time(certificate.expires_at, fromNow), ".",
      i === data.length - 1 && others > 0 && ` ${count(others, "other expires", "others expire")} within 30 days, or already did.`];
  });
}
