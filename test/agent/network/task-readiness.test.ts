import test from "ava";
import type { LocalTask, PublishedPort } from "../../../src/agent/network/local-task.js";
import { untilListening, untilServed } from "../../../src/agent/network/task-readiness.js";

const PORT: PublishedPort = { protocol: "tcp", targetPort: 80, publishedPort: 8080 };
const task = { id: "t1", ingressPorts: [PORT], hostPorts: [] } as unknown as LocalTask;

/** Fakes a sandbox whose program is listening, and has finished serving its clients, from poll number `readyAt` on. */
function sockets(readyAt: number) {
  let looks = 0;
  return {
    looks: () => looks,
    isServing: () => ++looks < readyAt,
    silentPorts: (_id: string, ports: readonly PublishedPort[]) => (++looks < readyAt ? ports : []),
  };
}

test("a task is polled until it listens on all its published ports", async (t) => {
  const sandbox = sockets(3);
  await untilListening(() => task, sandbox);
  t.is(sandbox.looks(), 3);
});

test("a task that publishes nothing is ready at once", async (t) => {
  const sandbox = sockets(3);
  await untilListening(() => ({ ...task, ingressPorts: [] }), sandbox);
  t.is(sandbox.looks(), 0);
});

test("nobody waits for a task that was removed meanwhile", async (t) => {
  const sandbox = sockets(Number.POSITIVE_INFINITY);
  await untilListening(() => (sandbox.looks() < 2 ? task : undefined), sandbox);
  t.is(sandbox.looks(), 2);
});

test("clients are waited for until they have their answers, and for half a second at most", async (t) => {
  const sandbox = sockets(3);
  await untilServed(() => task, sandbox);
  t.is(sandbox.looks(), 3);
  const begunMs = performance.now();
  await untilServed(() => task, sockets(Number.POSITIVE_INFINITY));
  t.true(performance.now() - begunMs >= 500);
});
