import { createSocket } from "node:dgram";
import { once } from "node:events";

import { atEnd } from "./cleanup.js";

const NO_SUCH_NAME = 0x8183; // the flags of a response with the code NXDOMAIN
const FOUND = 0x8180;
const HEADER_BYTES = 12;

/** The TXT records that tests have published, by name. */
export const txtRecords = new Map();

function respond(query) {
  const labels = [];
  let end = HEADER_BYTES;
  for (; query[end] > 0; end += query[end] + 1) {
    labels.push(query.toString("ascii", end + 1, end + 1 + query[end]));
  }
  const text = txtRecords.get(labels.join(".").toLowerCase());
  query.writeUInt16BE(text ? FOUND : NO_SUCH_NAME, 2);
  if (!text) return query;
  query.set([0, 1, 0, 0, 0, 0], 6); // one answer, and no other records
  // The question's name, type TXT, class IN, no caching, and the lengths of record and text.
  const answer = [0xc0, HEADER_BYTES, 0, 16, 0, 1, 0, 0, 0, 0, 0, text.length + 1, text.length];
  return Buffer.concat([query.subarray(0, end + 5), Buffer.from(answer), Buffer.from(text)]);
}

/** Starts a DNS server that knows only txtRecords, so that no lookup leaves the machine. */
export async function startNameServer() {
  const socket = createSocket("udp4", (packet, from) => {
    socket.send(respond(packet), from.port, from.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  atEnd(() => socket.close());
  return `127.0.0.1:${socket.address().port}`;
}
