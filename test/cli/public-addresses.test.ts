/** Tests how nodes get their public addresses, and which logins the commands for a host use. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { systemClock } from "../../src/async/clock.js";
import { nodeLogins } from "../../src/cli/context/node-logins.js";
import { addressesToSave, settlePublicAddresses } from "../../src/cli/setup/public-addresses.js";
import { parseSocketAddress } from "../../src/cli/socket-address.js";
import { processTerminal } from "../../src/cli/terminal.js";
import { onHost } from "../../src/diagnosis/wording.js";
import { withLogin } from "../../src/operations/nodes/host-command.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { nodeId, TestCluster } from "../manager/test-cluster.js";
import { addressedNode, type NodeAddresses } from "../model/addressed-node.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute, expectStatus } from "./run.js";

/** It knows three aliases, and runs every command here. */
const SSH = `#!/bin/sh
for last; do :; done
[ "$1" = -G ] || exec sh -c "$last"
case $last in
  *rented) echo hostname 203.0.113.1 ;;
  *jumped) echo hostname 203.0.113.2; echo proxyjump bastion ;;
  *lan) echo hostname 10.88.0.13 ;;
  *) exit 255 ;;
esac
`;

function laptop(t: ExecutionContext, contexts: object = {}) {
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "ssh"), SSH, { mode: 0o755 });
  writeFileSync(join(folder, "contexts.json"), JSON.stringify({ contexts }));
  return { TSWARM_CONFIG: folder, PATH: `${folder}:${process.env.PATH}` };
}

function startCluster(t: ExecutionContext, nodes: number): Promise<TestCluster> {
  return TestCluster.start(t, nodes, { clock: systemClock, ...WITHOUT_HEARTBEATS });
}

test("the manager takes only an address for the label, and node inspect shows it", async (t) => {
  const { socket } = await startCluster(t, 1);
  const set = (value: string, status: number) =>
    expectStatus(t, socket, ["node", "update", "--label-add", `tswarm.public-address=${value}`, "host1"], status);
  const inspect = () => expectStatus(t, socket, ["node", "inspect", "--pretty", "host1"]);
  for (const value of ["ADDRESS", "", "203.0.113.1:80", "203.0.113.0/24", "127.0.0.1", "0.0.0.0", "fe80::1"])
    t.regex(await set(value, 1), /is not an IP address that other machines can reach/);
  t.regex(await inspect(), /^Public address: +unknown$/m);
  t.is(await set("2001:DB8:0::1", 0), "host1\n");
  t.regex(await inspect(), /^Public address: +2001:db8::1$/m);
});

test("setup saves the public address of a login, and says which it does not know", async (t) => {
  const cluster = await startCluster(t, 4);
  let output = "";
  const writeError = (text: string): void => {
    output += text;
  };
  const terminal = { ...processTerminal(), isScreen: false, env: laptop(t), writeError };
  const logins = ["rented", "jumped", "lan", "broken"].map((host, at) => [nodeId(at + 1), { host }] as const);
  await settlePublicAddresses(terminal, cluster.connect(t), new Map(logins));
  t.deepEqual(output.split("\n"), [
    "Addresses for visitors and DNS records:",
    "  host1   203.0.113.1",
    "tsctl: no public address is known for host2, host3, host4",
    "  A private address works only for visitors in the same network, such as a LAN.",
    "",
    "  To set the address that visitors use:  tsctl node update --label-add tswarm.public-address=ADDRESS host2",
    "",
  ]);
});

const SAVED: Readonly<Record<string, readonly [NodeAddresses, resolved: string[], other: string[], saved: string[]]>> =
  {
    "both families": [{}, ["2001:db8::1", "203.0.113.1"], ["203.0.113.2"], ["203.0.113.1", "203.0.113.2"]],
    "IPv6 alone": [{}, ["2001:db8::1"], [], ["2001:db8::1"]],
    "a name in a LAN": [{}, ["192.168.1.5", "2001:db8::1"], [], []],
    "a name of several hosts": [{}, ["203.0.113.1", "203.0.113.2"], [], []],
    "one router for two hosts": [{}, ["203.0.113.1"], ["203.0.113.1"], []],
    "the address of another node": [{ label: "203.0.113.1" }, [], ["203.0.113.1"], []],
    "a label of the user": [{ label: "203.0.113.9" }, ["203.0.113.1"], [], []],
    "a public interface": [{ links: "eth0=203.0.113.1" }, ["203.0.113.1"], [], []],
  };

for (const [title, [addresses, resolved, other, saved]] of Object.entries(SAVED)) {
  test(`what setup saves of logins with ${title}`, (t) => {
    const nodes = [addressedNode("a", addresses), addressedNode("b")];
    const found = addressesToSave(nodes, new Map(Object.entries({ "id-a": resolved, "id-b": other })));
    t.deepEqual(
      found.map(([, address]) => address),
      saved,
    );
  });
}

const LOGINS: Readonly<Record<string, readonly [socket: string, saved: string, NodeAddresses, words: string]>> = {
  "a saved login": ["ssh://root@m", "ssh://root@alias:2222", {}, "ssh -p 2222 root@alias"],
  "a user other than root": ["ssh://root@m", "ssh://ubuntu@alias", {}, "ssh -t ubuntu@alias sudo"],
  "a manager of the context": ["ssh://root@m,ssh://a:2222", "", {}, "ssh -p 2222 a"],
  "another node": ["ssh://root@m:2222", "", { links: "eth0=203.0.113.1" }, "ssh root@203.0.113.1"],
  "another node without a public address": ["ssh://root@m", "", {}, "ssh root@10.88.0.11"],
  "a damaged login": ["ssh://root@m", "ssh://-x", {}, "ssh root@10.88.0.11"],
  "no login": ["m:2377", "", { label: "203.0.113.1" }, "ssh 10.88.0.11"],
};

for (const [title, [socket, saved, addresses, words]] of Object.entries(LOGINS)) {
  test(`the command for a host with ${title}`, (t) => {
    const env = laptop(t, { shop: { socket, nodes: saved ? { "id-a": saved } : {} } });
    const loginOf = nodeLogins(parseSocketAddress(socket, "--socket"), env);
    t.is(onHost(withLogin({ loginOf }, addressedNode("a", addresses)), "ip link"), `${words} ip link`);
  });
}

test("why suggests the context's login for a node that is down", async (t) => {
  const cluster = await startCluster(t, 1);
  const nodes = { [nodeId(2)]: "ssh://root@second" };
  const env = laptop(t, { shop: { socket: `ssh://root@first${cluster.socket}`, nodes } });
  const node = addressedNode("host2");
  const status = { ...node.status!, state: NodeState.DOWN };
  await cluster.manager.store.update((tx) => tx.create("node", { ...node, id: nodeId(2), status }));
  const { stdout, stderr } = await execute(["--context", "shop", "why", "host2"], env);
  t.regex(stdout, /^ +ssh root@second systemctl status tswarmd$/m, stderr);
});
