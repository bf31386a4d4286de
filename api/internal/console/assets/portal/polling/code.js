// Programs that read a polling endpoint. They take the token from the environment, so they never contain it.

import { path, root } from "../../shared/api.js";

const consumer = "my-service";
const pollQuery = "?wait_ms=30000&lease_duration_ms=60000";

/** @param {string} url */
const curl = (url) => `# It needs jq.
url='${url}'
auth="Authorization: Bearer $POLL_TOKEN"

while :; do
  page=$(curl -fsS -m 60 -H "$auth" "$url${pollQuery}") || { sleep 5; continue; }
  offset=$(printf %s "$page" | jq '.data[-1].offset // empty')
  [ -n "$offset" ] || continue
  printf %s "$page" | jq -c '.data[] | {id, eventType, payload}' # handle them here
  curl -fsS -H "$auth" -H 'Content-Type: application/json' -d "{\\"offset\\":$offset}" "$url/commit" || sleep 5
done
`;

/** @param {string} url */
const node = (url) => `import { setTimeout } from "node:timers/promises";

const url = "${url}";
const headers = { Authorization: \`Bearer \${process.env.POLL_TOKEN}\`, "Content-Type": "application/json" };

async function call(path, options) {
  const response = await fetch(url + path, { headers, signal: AbortSignal.timeout(60_000), ...options });
  if (!response.ok) throw new Error(\`\${response.status} \${await response.text()}\`);
  return response;
}

for (;;) {
  try {
    const { data } = await (await call("${pollQuery}")).json();
    for (const message of data) console.log(message.id, message.eventType, message.payload); // handle it here
    if (data.length > 0) await call("/commit", { method: "POST", body: JSON.stringify({ offset: data.at(-1).offset }) });
  } catch (error) {
    console.error(error);
    await setTimeout(5000);
  }
}
`;

const svix = `import { setTimeout } from "node:timers/promises";
import { AutoConfigConsumer } from "svix"; // npm install svix

const consumer = new AutoConfigConsumer(process.env.AUTOCONFIG_TOKEN, {});

for (;;) {
  try {
    const { data } = await consumer.receive("${consumer}");
    for (const message of data) console.log(message.id, message.eventType, message.payload); // handle it here
    if (data.length > 0) await consumer.commit("${consumer}", data.at(-1).offset);
    else await setTimeout(1000); // the library's polls do not wait
  } catch (error) {
    console.error(error);
    await setTimeout(5000);
  }
}
`;

/** @param {string} url */
const python = (url) => `import http.client, json, os, sys, time, urllib.request

URL = "${url}"
HEADERS = {"Authorization": "Bearer " + os.environ["POLL_TOKEN"], "Content-Type": "application/json"}

def call(path, body=None):
    with urllib.request.urlopen(urllib.request.Request(URL + path, body, HEADERS), timeout=60) as response:
        return response.read()

while True:
    try:
        messages = json.loads(call("${pollQuery}"))["data"]
        for message in messages:
            print(message["id"], message["eventType"], message["payload"], flush=True)  # handle it here
        if messages:
            call("/commit", json.dumps({"offset": messages[-1]["offset"]}).encode())
    except (OSError, http.client.HTTPException) as error:
        print(error, file=sys.stderr)
        time.sleep(5)
`;

const listen = `# It posts each message to a server on your computer.
harepost listen --token "$AUTOCONFIG_TOKEN" --forward-to localhost:3000/hook
`;

/**
 * Returns the programs for an endpoint, by language.
 * @param {string} appID
 * @param {string} endpointID
 */
export function pollingCode(appID, endpointID) {
  const url = location.origin + root + path`/api/v1/app/${appID}/polling-endpoint/${endpointID}/consumer/${consumer}`;
  return { "Node.js": node(url), "Node.js with Svix": svix, Python: python(url), curl: curl(url), "harepost listen": listen };
}
