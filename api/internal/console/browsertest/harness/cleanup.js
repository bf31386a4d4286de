import { after } from "node:test";

const cleanups = [];

/** Runs cleanup after the last test of the file. */
export function atEnd(cleanup) {
  cleanups.push(cleanup);
}

after(() => Promise.all(cleanups.map((cleanup) => cleanup())));
