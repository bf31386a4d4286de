// Inserts rows with Prisma's defaults. The arguments are the database's URL and the receiver's.
import postgres from "@prisma/orm-postgres/runtime";
import { contractFromJson } from "@prisma/orm-postgres/static";

import contract from "./contract.json" with { type: "json" };

const [url, target] = process.argv.slice(2);
await using db = postgres({ contract: contractFromJson(contract), url });

await db.transaction(async (tx) => {
  const outbox = tx.orm.public.harepost_outbox;
  await outbox.create({ request: { target, body: { send: "é" } } });
  await outbox.createAll([1, 2, 3].map((n) => ({ app: "acme", request: { eventType: "paid", payload: { n } } })));
});
