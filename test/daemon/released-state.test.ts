/** Starts a daemon on a state folder that the released version wrote. The archive also has what that version's tsctl printed. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { tsctlNow } from "../../scripts/fabric/tsctl.js";
import { PROJECT } from "../sources.js";
import { RELEASED } from "../systems/released.js";
import { type DaemonHost, DaemonHosts, until } from "./daemon-host.js";

type Row = Readonly<Record<string, unknown>>;

test(`a state folder of ${RELEASED} opens with all its objects, and its service answers again`, async (t) => {
  t.timeout(300_000);
  const { hosts, directory } = new DaemonHosts(t, "rel", 2, "nobody", DAEMON, "10.77.0");
  const [node, client] = hosts as readonly [DaemonHost, DaemonHost];
  const unpacked = join(directory, "released");
  mkdirSync(unpacked);
  execFileSync("tar", ["-xzf", join(PROJECT, "../shared/released", RELEASED, "state.tgz"), "-C", unpacked]);
  renameSync(join(unpacked, "h1/state"), node.stateDir);
  const recorded = (name: string) => JSON.parse(readFileSync(join(unpacked, `${name}.json`), "utf8")) as Row[];
  const tsctl = (...args: readonly string[]) => tsctlNow({ args: ["-s", node.control, ...args], env: {} }).stdout;
  const shown = (...args: readonly string[]) => JSON.parse(tsctl(...args, "--format", "json")) as Row[];

  await node.start("--engine-socket", "off");
  const request = ["curl", "--silent", "--fail", "--max-time", "2", `http://${node.host.address}:8080`];
  const [curl, ...args] = inNamespaceCommand(client.host.namespace, request);
  await until("the published port answers", () => spawnSync(curl!, args).status === 0, 200);
  await until("both replicas run", () => shown("service", "ls").some(({ running }) => running === 2));

  t.like(shown("service", "ls"), recorded("service-ls"));
  t.like(shown("service", "inspect", "web"), recorded("web"));
  // The certificate is renewed once it is old enough.
  t.like(
    shown("node", "ls"),
    recorded("node-ls").map(({ certificateExpires: _, ...rest }) => rest),
  );
  const overlays = shown("network", "ls").filter(({ driver }) => driver === "overlay");
  t.like(overlays, [
    { name: "ingress", subnets: ["10.0.0.0/24"] },
    { name: "shop", subnets: ["10.0.1.0/24"] },
    { name: "six", subnets: ["10.0.2.0/24", "fd75:5c83:5795::/64"] },
  ]);
  t.is(tsctl("exec", "web.1", "--", "cat", "/run/secrets/db"), "pa55\r\nw0rd");
  t.regex(tsctl("config", "inspect", "app"), /^ {2}a=1$/m);
});
