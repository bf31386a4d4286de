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
 * Returns the function that runs a job. Its result has three parts, divided by line feeds: a kind
 * (json, raw, same or threw), the request as JSON, and the body or the exception. For an async
 * handler it returns nothing, and a second call without arguments collects the result.
 * @param {Record<string, unknown>} global
 */
function harness(global) { // eslint-disable-line no-unused-vars -- the worker appends the call
  const { parse, stringify } = JSON;
  /** @type {string[] | undefined} */
  let logs;
  /** @type {string | undefined} */
  let outcome;

  /** @param {unknown[]} values */
  const log = (...values) => {
    if (logs && logs.length < 50) {
      logs.push(values.map((v) => (typeof v === 'object' ? stringify(v) : String(v))).join(' ').slice(0, 500).toWellFormed());
    }
  };
  global.console = { log, info: log, debug: log, warn: log, error: log };
  global.harness = undefined;

  /** @param {unknown} thrown */
  const fail = (thrown) => {
    const isPlain = typeof thrown === 'object' && !(thrown instanceof Error);
    const stack = thrown instanceof Error ? `\n${thrown.stack}` : '';
    outcome = `threw\n${stringify({ logs })}\n${isPlain ? stringify(thrown) : String(thrown)}${stack}`;
  };

  /**
   * @param {Webhook | undefined} webhook
   * @param {string | undefined} standIn the payload that a message without JSON was given
   */
  const finish = (webhook, standIn) => {
    if (typeof webhook !== 'object' || webhook === null) {
      throw `handler returned ${String(webhook)}: end it with "return webhook"`;
    }
    const { method, url, payload, rawPayload, cancel } = webhook;
    /** @type {Record<string, string>} */
    const headers = {};
    for (const [name, value] of Object.entries(webhook.headers ?? {})) {
      if (value !== undefined && value !== null) headers[name] = String(value);
    }
    const head = stringify({ method: String(method ?? ''), url: String(url ?? ''), headers, cancel: Boolean(cancel), logs });
    const json = cancel || typeof rawPayload === 'string' ? '' : stringify(payload);
    if (json === undefined) throw 'the returned webhook has no payload';
    if (cancel || json === standIn) outcome = `same\n${head}\n`;
    else outcome = json ? `json\n${head}\n${json}` : `raw\n${head}\n${rawPayload}`;
  };

  /**
   * @param {() => ((webhook: Webhook) => Webhook | Promise<Webhook>) | undefined} [module]
   * @param {string} [head] the webhook without its payload, or empty to check only the code
   * @param {string} [text] the payload
   * @param {boolean} [keepsLogs]
   */
  return (module, head = '', text = '', keepsLogs = false) => {
    if (!module) {
      if (outcome === undefined) fail('the promise of handler never settled');
      return outcome;
    }
    logs = keepsLogs ? [] : undefined;
    outcome = undefined;
    try {
      const handler = module();
      if (!handler) throw 'the code must define a function named handler';
      if (!head) return 'same\n{}\n';
      /** @type {Webhook} */
      const webhook = parse(head);
      /** @type {string | undefined} */
      let standIn;
      try {
        webhook.payload = parse(text);
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        webhook.payload = parse(standIn = '{}');
      }
      if (standIn || webhook.transformationsParams.rawPayload === true) webhook.transformationsParams.rawPayload = text;
      const result = handler(webhook);
      if (result instanceof Promise) result.then((settled) => finish(settled, standIn)).catch(fail);
      else finish(result, standIn);
    } catch (error) {
      fail(error);
    }
    return outcome;
  };
}
