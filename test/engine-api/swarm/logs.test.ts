/** Tests the log options of the Engine API, and that streaming stops when the client disconnects. */
import test from "ava";
import { processService } from "../../manager/test-cluster.js";
import { startApi } from "./api-user.js";

const REFUSED: readonly (readonly [query: Readonly<Record<string, string>>, message: string])[] = [
  [{}, "Bad parameters: you must choose at least one stream"],
  [{ stdout: "0", stderr: "false" }, "Bad parameters: you must choose at least one stream"],
  [{ stdout: "1", tail: "-1" }, 'tail value must be a positive integer or "all"'],
  [{ stdout: "1", since: "yesterday" }, 'invalid value for since: "yesterday" is not a Unix timestamp'],
];

test("a request that cannot be answered is refused before the stream begins", async (t) => {
  const { cluster, user } = await startApi(t);
  await cluster.createService(processService("web", 0));
  for (const [query, message] of REFUSED) {
    t.deepEqual(await user.ask("GET /services/web/logs", { query }), { status: 400, body: message as never });
  }
  const missing = await user.ask("GET /services/shop/logs", { query: { stdout: "1" } });
  t.deepEqual(missing, { status: 404, body: "service shop not found" as never });
});

test("a stream that is followed ends when its client disconnects", async (t) => {
  const { cluster, user } = await startApi(t, 1);
  const web = await cluster.createService(processService("web", 1));
  await cluster.untilRunning(web.id, 1);
  const client = new AbortController();
  const query = { stdout: "1", follow: "1" };
  const logs = user.ask("GET /services/web/logs", { query, signal: client.signal });
  const events = user.ask("GET /events", { signal: client.signal });
  setTimeout(() => client.abort(), 300);
  t.is((await logs).status, 200);
  t.is((await events).status, 200);
});
