// Records which methods of a library are called, and finds the others by reflection.

/** @type {Set<string>} */
const offered = new Set();
/** @type {Set<string>} */
const called = new Set();

/**
 * Returns value, which records its calls if it is an instance of a class. So do the objects that its
 * methods and getters return, except for promises. Calls within the library do not count.
 * @template T
 * @param {T} value
 * @returns {T}
 */
export function watch(value) {
  if (typeof value !== "object" || value === null || value.constructor === Object || value instanceof Promise) return value;
  const kind = value.constructor.name.replace(/^_/, "");
  const fields = Object.entries(value).flatMap(([name, field]) => (typeof field === "function" ? [name] : []));
  const names = [...Object.getOwnPropertyNames(Object.getPrototypeOf(value)), ...fields].filter((name) => name !== "constructor");
  for (const name of names) offered.add(`${kind}.${name}`);
  return new Proxy(value, {
    get(target, name) {
      const member = Reflect.get(target, name);
      if (typeof name !== "string" || !names.includes(name)) return member;
      /** @param {unknown} result */
      const record = (result) => (called.add(`${kind}.${name}`), watch(result));
      return typeof member === "function" ? (/** @type {unknown[]} */ ...args) => record(member.apply(target, args)) : record(member);
    },
  });
}

/** Returns the names of the watched objects' methods, such as "Client.publish". */
export function coverage() {
  return { called: [...called], missed: [...offered].filter((name) => !called.has(name)).sort() };
}
