/** Tests how `tsctl` plans and shows HTTP routes. test/https/stack-routes.test.ts deploys them. */
import test from "ava";
import { replacesTasks } from "../../../src/rollout/plan/service-change.js";
import { execute } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { A, B, compose, type Values } from "./routed-compose.js";
import { deployed, plan, shop } from "./shop.js";

test("tsctl warns of routes that are not served, and shows hosts beside ports", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const tsctl = (...args: readonly string[]) => execute(["-s", socket, ...args]);
  const flags = [
    "--name",
    "web",
    "--replicas",
    "0",
    "--http-host",
    "a.test,b.test",
    "--http-port",
    "80",
    "--http-weight",
    "0",
  ];
  const { stderr } = await tsctl("service", "create", "-d", ...flags, "--", "true");
  t.regex(stderr, /while the HTTPS proxy is off: .*\n.* service web: route a.test\/ sends no requests to any task, /);
  t.regex((await tsctl("service", "ls")).stdout, /PORTS +HOSTS\n.* a.test \(\+1\)\n$/);
  t.regex((await tsctl("service", "inspect", "--pretty", "web")).stdout, /HTTP routes:\n +Hosts:\s+a.test\s+b.test\n/);
});

test("a plan says which changes of routes replace tasks", (t) => {
  const cases: readonly (readonly [Values | undefined, Values | undefined, boolean])[] = [
    [undefined, A, true],
    [A, { ...A, port: "81" }, true],
    [A, { ...A, protocol: "h2c" }, true],
    [{ ...A, protocol: "h2c" }, A, true],
    [A, { ...B, protocol: "http", path: "/x", weight: "1", certificate: "none" }, false],
    [{ ...A, protocol: "h2c" }, undefined, false],
    [A, { ...A, protocol: "https" }, true],
    [A, { ...A, "routes.api.path": "/api", "routes.api.port": "81" }, true],
    [A, { ...A, "routes.api.path": "/api", "header.X-Frame-Options": "DENY", allow: "10.0.0.0/8" }, false],
    [
      { ...A, "routes.a.path": "/a", "routes.a.port": "81" },
      { ...A, "routes.b.path": "/a", "routes.b.port": "81" },
      false,
    ],
    [{ ...A, "routes.a.path": "/a", "routes.a.port": "81" }, { ...A, port: "81" }, false],
  ];
  for (const [before, after, isReplaced] of cases) {
    const [web] = plan(shop(compose({ web: after })), deployed(shop(compose({ web: before })))).services;
    t.deepEqual([web!.action, replacesTasks(web!.changes)], ["update", isReplaced], JSON.stringify([before, after]));
  }
});
