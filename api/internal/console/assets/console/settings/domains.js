// The domains that an account may send to.

import { path } from "../../shared/api.js";
import { copyable } from "../../shared/copy.js";
import { formDialog } from "../../shared/dialog.js";
import { h } from "../../shared/dom.js";
import { input } from "../../shared/form.js";
import { reload } from "../../shared/router.js";
import { table } from "../../shared/table.js";
import { time } from "../../shared/time.js";
import { badge, button, card, empty, toast } from "../../shared/widgets.js";
import { api, may } from "../session.js";

const states = { verified: ["good", "Verified"], pending: ["warn", "Not verified"] };

/** Lists domains, with buttons to add, verify and remove them. */
export function domainsCard(domains) {
  return card({
    title: "Domains",
    description: "Unless it is trusted, the account can send only to verified domains.",
    actions: may("full") && button("Add domain", add),
  }, table({
    label: "Domains",
    rows: domains,
    columns: [
      { title: "Domain", class: "wide", cell: (row) => row.domain },
      { title: "Status", cell: (row) => badge(...states[row.status]) },
      { title: "Added", cell: (row) => time(row.created_at) },
      { title: "Actions", class: "actions", cell: actions },
    ],
    empty: empty("No domains yet", "Add a receiver's domain, and verify it with a DNS record."),
  }));
}

function actions({ domain, status }) {
  return may("full") && [
    status === "pending" && button("Verify", () => api.get(path`/domains/${domain}`).then(verify),
      { class: "small", "aria-label": `Verify ${domain}` }),
    button("Remove", () => remove(domain),
      { class: "small danger", "aria-label": `Remove ${domain}` }),
  ];
}

async function add() {
  const onSubmit = ({ domain }) => api.post("/domains", { domain: domain.trim() });
  const added = await formDialog({ title: "Add a domain", submit: "Add", onSubmit },
    input("Domain", {
      name: "domain",
      required: true,
      hint: "A name such as your-app.com, without scheme or path. It covers its subdomains.",
    }));
  if (added) await verify(added);
}

async function verify({ domain, record }) {
  const part = (label, value) =>
    h("div", { class: "field" }, h("strong", {}, label), copyable(label.toLowerCase(), value));
  const onSubmit = () => api.post("/domains/verify", { domain });
  const verified = await formDialog(
    { title: `Verify ${domain}`, submit: "Verify now", dismiss: "Later", onSubmit },
    h("p", {}, "Publish this TXT record in the domain's DNS. It can take minutes to appear."),
    part("Record name", record.name),
    h("p", {}, `If your DNS provider appends ${domain} to names, enter only ${record.name.split(".")[0]}.`),
    part("Record value", record.value));
  if (verified) toast(`${domain} is verified.`);
  await reload();
}

async function remove(domain) {
  const onSubmit = () => api.delete(path`/domains/${domain}`);
  const removed = await formDialog(
    { title: `Remove ${domain}?`, submit: "Remove domain", danger: true, onSubmit },
    h("p", {}, "Pending deliveries to this domain are rejected at their next attempt."));
  if (!removed) return;
  toast(`${domain} is removed.`);
  await reload();
}
