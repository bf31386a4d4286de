// Inserts rows with Prisma's defaults. The arguments are the database's URL and the receiver's.
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";

const [connectionString, target] = process.argv.slice(2);
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });

await prisma.$transaction(async (tx) => {
  await tx.harepost_outbox.create({ data: { request: { target, body: { send: "é" } } } });
  await tx.harepost_outbox.createMany({
    data: [1, 2, 3].map((n) => ({ app: "acme", request: { eventType: "paid", payload: { n } } })),
  });
});
await prisma.$disconnect();
