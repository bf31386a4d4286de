import { createSocket } from "node:dgram";
import { once } from "node:events";

import { atEnd } from "./cleanup.js";

const NO_SUCH_NAME = 0x8183; // the flags of a response with the code NXDOMAIN

/** Starts a DNS server that knows no name, so that no lookup leaves the machine. */
export async function startNameServer() {
  const socket = createSocket("udp4", (packet, from) => {
    packet.writeUInt16BE(NO_SUCH_NAME, 2);
    socket.send(packet, from.port, from.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  atEnd(() => socket.close());
  return `127.0.0.1:${socket.address().port}`;
}
