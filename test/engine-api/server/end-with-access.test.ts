/** Tests when a connection is closed because of what the checks of its access say. */
import { once } from "node:events";
import { Socket } from "node:net";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ApiError } from "../../../src/engine-api/route.js";
import { endWithAccess } from "../../../src/engine-api/server/end-with-access.js";

test("a connection outlasts failed checks, and ends at the first refusal", async (t) => {
  const socket = new Socket();
  const statuses = [0, 503, 503, 0, 403];
  const check = async () => {
    const status = statuses.shift();
    if (status) throw new ApiError(status, "no");
  };
  endWithAccess(socket, check, { checkMs: 1, unconfirmedMs: 600_000 });
  await until("it is closed", () => socket.destroyed);
  t.deepEqual(statuses, []);
});

test("a connection ends when no check is answered", async (t) => {
  const socket = new Socket();
  endWithAccess(socket, () => new Promise(() => undefined), { checkMs: 1, unconfirmedMs: 20 });
  t.false(socket.destroyed);
  await Promise.all([once(socket, "close"), until("it is closed", () => socket.destroyed)]);
});
