/** Tests how the keys of encrypted networks get from the file and the rows to the kernel. */
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { RelayDirectory } from "../../../src/agent/link/relay-directory.js";
import { ipsecWanted, keyAnnouncements } from "../../../src/agent/network/encryption/ipsec-wanted.js";
import {
  type NetworkKey,
  NO_KEYS,
  withAnnouncements,
  withDistributed,
} from "../../../src/agent/network/encryption/network-key-ring.js";
import { NetworkKeyStore } from "../../../src/agent/network/encryption/network-key-store.js";
import { encryptionBlocker, type NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { RowPublisher } from "../../../src/agent/network/rows/row-publisher.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import type { AgentMessage } from "../../../src/api/generated/tswarm/v1/link.js";
import { networkMtu } from "../../../src/model/network/network-mtu.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { endpoint, update } from "./rows.js";

const KEYS: readonly NetworkKey[] = [1, 2, 3].map((time) => ({
  lamportTime: 2 ** 32 + time,
  key: new Uint8Array(16).fill(time),
}));

function fileFor(t: ExecutionContext): string {
  return join(temporaryDirectory(t), "network", "keys.json");
}

const silent = () => {};

test("keys are there again after a restart, and nobody else on the host can read them", (t) => {
  const file = fileFor(t);
  const keys = new NetworkKeyStore(file, silent);
  t.is(keys.newest, 0);
  keys.learn(KEYS);
  keys.follow(new Map([["other", 0]]), 0);
  keys.save();
  t.is(statSync(file).mode & 0o777, 0o600);
  const again = new NetworkKeyStore(file, silent);
  t.deepEqual({ ...again.ring, agreedSinceMs: 0 }, { ...keys.ring, agreedSinceMs: 0 });
  const { ino } = statSync(file);
  again.learn(KEYS);
  again.save();
  t.is(statSync(file).ino, ino, "keys that are known already are not written again");
  t.deepEqual(readdirSync(join(file, "..")), ["keys.json"]);
});

test("a damaged file is logged, and replaced once a manager has sent the keys again", (t) => {
  const file = fileFor(t);
  new NetworkKeyStore(file, silent).save();
  const lines: string[] = [];
  const keys = new NetworkKeyStore(file, silent);
  keys.learn(KEYS);
  keys.save();
  for (const text of ["{", "{}", '{"distributed":[1],"keys":[{"lamportTime":1,"key":"AAAA"}],"sending":{}}']) {
    writeFileSync(file, text);
    t.is(new NetworkKeyStore(file, (line) => lines.push(line)).newest, 0, text);
  }
  t.is(lines.length, 3);
  for (const line of lines)
    t.regex(line, /^cannot read the network encryption keys saved on this node: [^\n]*keys\.json[^\n]*$/);
});

const ENCRYPTED = { id: "n1", vni: 4097, encryption: "ipsec" } as NetworkFacts;
const PLAIN = { id: "n2", vni: 4098 } as NetworkFacts;

test("IPsec is wanted towards the nodes of encrypted networks alone, with the key that each has announced", (t) => {
  const rows = new RowTable();
  const key = (time: number) => 2 ** 32 + time;
  rows.apply(
    update({
      endpoints: [
        endpoint({ id: "a/n1", nodeId: "me", tunnelAddress: "192.0.2.1", networkKey: key(3) }),
        endpoint({ id: "b/n1", nodeId: "b", tunnelAddress: "192.0.2.2", networkKey: key(2) }),
        endpoint({ id: "c/n1", nodeId: "b", tunnelAddress: "192.0.2.2", networkKey: key(3) }),
        endpoint({ id: "d/n1", nodeId: "d", tunnelAddress: "192.0.2.4" }),
        endpoint({ id: "e/n1", nodeId: "e", tunnelAddress: "2001:db8::5", networkKey: key(3) }),
        endpoint({ id: "f/n2", nodeId: "f", networkId: "n2", tunnelAddress: "192.0.2.6", networkKey: key(3) }),
      ],
    }),
  );
  const networks = new Map([ENCRYPTED, PLAIN].map((facts) => [facts.id, facts]));
  const state = {
    nodeId: "me",
    vxlanPort: 4789,
    tunnelAddress: "192.0.2.1",
    networks,
    ring: withDistributed(NO_KEYS, KEYS),
  };
  const announcements = keyAnnouncements(state, rows);
  t.deepEqual(
    [...announcements],
    [
      ["b", key(3)],
      ["d", 0],
      ["e", key(3)],
    ],
  );
  const wanted = ipsecWanted({ ...state, ring: withAnnouncements(state.ring, announcements, 0) }, rows);
  t.deepEqual(wanted.vnis, [4097]);
  t.deepEqual(
    wanted.peers.map(({ address, sendKey, receiveKeys }) => [address, sendKey.tag, receiveKeys.map(({ tag }) => tag)]),
    [
      ["192.0.2.2", 3, [1, 2, 3]],
      ["192.0.2.4", 2, [1, 2, 3]],
    ],
  );
  t.like(
    ipsecWanted({ ...state, ring: NO_KEYS }, rows),
    { vnis: [4097], peers: [] },
    "without keys the network is guarded all the same",
  );
});

test("rows have later revisions than those of an earlier run, also when the clock was set back", (t) => {
  const published: number[] = [];
  const directory = new RelayDirectory({ nodeId: "me", hostname: "me", tunnelAddress: "" }, () =>
    Promise.reject(new Error()),
  );
  directory.onChange(({ endpoints }) => published.push(...endpoints.map(({ revision }) => revision)));
  const rows = new RowPublisher(directory, { nodeId: "me", tunnelAddress: "192.0.2.1", pathMtu: 1500 }, () => 100);
  rows.continueAfter(5000);
  rows.publishIngress({ networkId: "n1", addressPrefix: "10.0.0.2/24" });
  rows.publishIngress({ networkId: "n1", addressPrefix: "10.0.0.2/24" });
  t.deepEqual(published, [5001, 5002]);
  directory.close();
});

test("republishing a row does not end the earlier wait; acknowledging the later revision ends both", async (t) => {
  const directory = new RelayDirectory({ nodeId: "me", hostname: "me", tunnelAddress: "" }, () =>
    Promise.reject(new Error()),
  );
  const sent: AgentMessage[] = [];
  directory.linkUp({ send: (message) => sent.push(message) });
  const own = endpoint({ id: "t1/n1", nodeId: "me", revision: 1 });
  const first = directory.publish(own, 60_000);
  const second = directory.publish({ ...own, revision: 2 }, 60_000);
  directory.received({ message: { $case: "applied", value: { rows: [{ endpointId: own.id, revision: 2 }] } } });
  t.deepEqual(await Promise.all([first, second]), ["applied", "applied"]);
  const third = directory.publish({ ...own, revision: 3 }, 60_000);
  directory.withdraw(own.id);
  t.is(await third, "deadline");
});

test("the MTU of an encrypted network leaves room for ESP", (t) => {
  t.is(networkMtu({ encryption: "ipsec" }, 1500), 1416);
  t.is(networkMtu({ encryption: "ipsec", mtuOption: 1400 }, 1500), 1316);
  t.is(networkMtu({}, 1500), 1450);
});

test("a node that cannot encrypt a network says why", (t) => {
  const facts = { encryption: ["wireguard"], encryptionProblems: { ipsec: "ipsec: the kernel has no ESP" } } as const;
  t.is(encryptionBlocker({ encryption: "ipsec" }, facts), "ipsec: the kernel has no ESP");
  t.is(encryptionBlocker({ encryption: "wireguard" }, facts), undefined);
  t.is(encryptionBlocker({}, facts), undefined);
});
