// The part of a worker that runs inside QuickJS. It gives a script Svix's contract.

/**
 * @typedef {object} Webhook
 * @property {unknown} method
 * @property {unknown} url
 * @property {unknown} payload
 * @property {unknown} [rawPayload]
 * @property {unknown} [headers]
 * @property {unknown} [cancel]
 * @property {Record<string, unknown>} transformationsParams
 */

/**
 * Returns the function that runs a job. Its result has three parts, divided by line feeds: a kind, the
 * request as JSON, and the body or the exception. For an async handler it returns nothing, and a
 * second call without arguments collects the result. The kinds are:
 *
 *   same   the script has not touched the payload
 *   read   it has returned the payload that it got, perhaps with changes
 *   json   it has returned another payload
 *   raw    it has set rawPayload
 *   threw  it has failed
 *   invalid  it has broken a rule of this harness
 *
 * The kind ends with a question mark if the script has looked for fields in a payload that has none.
 *
 * The variables need no reset, because each job gets a restored heap.
 * @param {Record<string, unknown>} global
 */
function harness(global) { // eslint-disable-line no-unused-vars -- the worker appends the call
  const { parse, stringify, rawJSON } = /** @type {JSON & {rawJSON: (text: string) => unknown}} */ (JSON);
  const { is, defineProperty } = Object;
  /** @type {string[] | undefined} */
  let logs;
  /** @type {string | undefined} */
  let outcome;
  /** @type {unknown} the payload that the script gets */
  let given;
  /** @type {string | undefined} why the payload is a stand-in */
  let notJSON;
  /** @type {unknown} what the script gets as transformationsParams.rawPayload */
  let givenRaw;
  let isTouched = false;

  /** @param {unknown} value */
  const show = (value) => {
    if (typeof value !== 'object' || value instanceof Error) return String(value);
    try {
      return String(stringify(value, (_, v) => (typeof v === 'bigint' ? `${v}n` : v)));
    } catch {
      return '[an object that is not JSON]';
    }
  };

  /** @param {unknown[]} values */
  const log = (...values) => {
    if (logs && logs.length < 50) {
      const wasTouched = isTouched; // only a preview logs, and it must end like an attempt
      logs.push(values.map(show).join(' ').slice(0, 500).toWellFormed());
      isTouched = wasTouched;
    }
  };
  global.console = { log, info: log, debug: log, warn: log, error: log };
  Math.random = /** @type {() => number} */ (global.random);
  const exactText = /** @type {(text: string) => string} */ (global.exactText);
  delete global.random;
  delete global.exactText;
  global.harness = undefined;

  /** @type {string | undefined} */
  let brokenRule;

  /**
   * Returns a text to throw. It must have no data, because readers who may not see the script's exceptions get it.
   * @param {string} text
   */
  const rule = (text) => (brokenRule = text);

  /** @param {unknown} thrown */
  const fail = (thrown) => {
    const kind = brokenRule && thrown === brokenRule ? 'invalid' : 'threw';
    outcome = `${kind}\n${stringify({ logs })}\n${show(thrown)}${thrown instanceof Error ? `\n${thrown.stack}` : ''}`;
  };

  /** Notes every look into the {} that stands in for a payload which is not JSON. */
  const watcher = Object.fromEntries(
    /** @type {const} */ (['get', 'set', 'has', 'ownKeys', 'getOwnPropertyDescriptor', 'defineProperty', 'deleteProperty']).map((name) => {
      const perform = /** @type {(...args: unknown[]) => unknown} */ (Reflect[name]);
      return [name, (/** @type {unknown[]} */ ...args) => {
        isTouched = true;
        return perform(...args);
      }];
    }),
  );

  /**
   * Gives a webhook its payload.
   * @param {Webhook} webhook
   * @param {string} source
   */
  const givePayload = (webhook, source) => {
    try {
      given = parse(source);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      notJSON = error.message === 'stack overflow' ? 'is nested too deeply' : 'is not JSON';
      webhook.payload = given = new Proxy({}, watcher);
      return;
    }
    let payload = given;
    defineProperty(webhook, 'payload', {
      configurable: true,
      enumerable: true,
      get() {
        isTouched = true;
        return payload;
      },
      set(value) {
        if (this === webhook) payload = value;
        else defineProperty(this, 'payload', { value, writable: true, configurable: true, enumerable: true });
      },
    });
  };

  /**
   * Returns parameters that have only rawPayload, and throw for any other field. See FitParams.
   * @param {Webhook['transformationsParams']} params
   */
  const refuseReads = (params) => {
    const refuse = () => {
      throw new RangeError(String(params['\0dropped']));
    };
    return new Proxy(params, { get: (_, name) => (name === 'rawPayload' ? params.rawPayload : refuse()), has: refuse, ownKeys: refuse });
  };

  /**
   * Keeps the numbers that stringify would turn into 0 or null, so that the worker finds them.
   * @param {string} _
   * @param {unknown} v
   */
  const keepExotic = (_, v) => {
    if (v === Infinity || v === -Infinity) return rawJSON(v > 0 ? '1e999' : '-1e999');
    return is(v, -0) ? rawJSON('-0') : v;
  };

  /** Gives a large integer its digits where its text is encoded or cut, after which the worker cannot find it. */
  const keepDigits = () => {
    /** @param {unknown} v */
    const exact = (v) => ((typeof v === 'string' || typeof v === 'number') && /\d{16}/.test(String(v)) ? exactText(String(v)) : v);
    for (const name of ['BigInt', 'btoa', 'encodeURI', 'encodeURIComponent']) {
      const plain = global[name];
      if (typeof plain === 'function') global[name] = new Proxy(plain, { apply: (f, _, args) => Reflect.apply(f, undefined, args.map(exact)) });
    }
    for (const name of /** @type {const} */ (['padEnd', 'padStart', 'slice', 'split', 'substr', 'substring'])) {
      // Only a number's own text is searched, or a loop over a long one would take quadratic time.
      defineProperty(String.prototype, name, {
        value: new Proxy(String.prototype[name], { apply: (f, text, args) => Reflect.apply(f, text?.length <= 24 ? exact(text) : text, args) }),
      });
    }
  };

  /**
   * Returns the kind of a result, and its body.
   * @param {Webhook} webhook
   * @param {Webhook['transformationsParams']} params
   * @param {boolean} hasExotic
   */
  const bodyOf = (webhook, params, hasExotic) => {
    const wasTouched = isTouched;
    const { payload, rawPayload } = webhook;
    if (typeof rawPayload === 'string') return ['raw', rawPayload];
    if (rawPayload !== undefined && rawPayload !== null) throw rule(`rawPayload must be a string, not of the type ${typeof rawPayload}`);
    const isGiven = is(payload, given);
    if (isGiven && typeof givenRaw === 'string' && (params.rawPayload !== givenRaw || (webhook.transformationsParams ?? params).rawPayload !== givenRaw)) {
      throw rule('a change of transformationsParams.rawPayload is not sent: set webhook.rawPayload instead');
    }
    if (isGiven && !wasTouched) return ['same', ''];
    let json;
    try {
      json = stringify(payload, hasExotic ? keepExotic : undefined);
    } catch (error) {
      const message = error instanceof TypeError ? error.message : '';
      if (message.endsWith('serialize a BigInt')) throw rule('the returned payload has a BigInt, which JSON lacks: convert it with String(), or with JSON.rawJSON() for a number');
      throw message === 'circular reference' ? rule('the returned payload contains itself, so it cannot be written as JSON') : error;
    }
    if (json === undefined) throw rule('the returned webhook has no payload');
    if (isGiven && notJSON && json === '{}') {
      throw rule(`the script uses the fields of a payload that ${notJSON}: read transformationsParams.rawPayload, and set webhook.rawPayload or webhook.payload to what may be sent`);
    }
    return [isGiven && !notJSON ? 'read' : 'json', json];
  };

  /**
   * @param {() => ((webhook: Webhook) => Webhook | Promise<Webhook>) | undefined} [module]
   * @param {string} [head] the webhook without its payload, or empty to check only the code
   * @param {string} [text] the payload
   * @param {string} [source] the text to parse instead, unless it is empty
   * @param {boolean} [keepsLogs]
   * @param {boolean} [hasExotic] see keepExotic
   * @param {boolean} [hasLarge] see keepDigits
   */
  return (module, head = '', text = '', source = '', keepsLogs = false, hasExotic = false, hasLarge = false) => {
    if (!module) {
      if (outcome === undefined) fail(rule('the promise of handler never settled'));
      return outcome;
    }
    if (keepsLogs) logs = [];
    if (hasLarge) keepDigits();
    try {
      const handler = module();
      if (!handler) throw rule('the code must define a function named handler');
      if (!head) return 'same\n{}\n';
      /** @type {Webhook} */
      const webhook = parse(head);
      const params = webhook.transformationsParams;
      givePayload(webhook, source || text);
      if (notJSON || params.rawPayload === true) params.rawPayload = givenRaw = text;
      if (params['\0dropped']) webhook.transformationsParams = refuseReads(params);

      /** @param {Webhook | undefined} returned */
      const finish = (returned) => {
        if (typeof returned !== 'object' || returned === null) {
          throw rule(`handler returned ${returned === null || returned === undefined ? returned : `a ${typeof returned}`}: end it with "return webhook"`);
        }
        const { method, url, cancel } = returned;
        /** @type {Record<string, string>} */
        const headers = {};
        for (const [name, value] of Object.entries(returned.headers ?? {})) {
          if (value !== undefined && value !== null) headers[name] = String(value);
        }
        const doubt = notJSON && isTouched ? '?' : '';
        const [kind, body] = cancel ? ['same', ''] : bodyOf(returned, params, hasExotic);
        const converted = notJSON && kind === 'json' ? true : undefined;
        const request = { method: String(method ?? ''), url: String(url ?? ''), headers, cancel: Boolean(cancel), converted, logs };
        outcome = `${kind}${doubt}\n${stringify(request)}\n${body}`;
      };
      const result = handler(webhook);
      if (result instanceof Promise) result.then(finish).catch(fail);
      else finish(result);
    } catch (error) {
      fail(error);
    }
    return outcome;
  };
}
