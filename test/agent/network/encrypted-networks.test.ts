/** Tests the order in which encrypted networks are created and removed, whatever the kernel answers. */
import test from "ava";
import type { IpsecWanted } from "../../../ipsec/index.js";
import type { NodeWanted } from "../../../overlay/wanted.js";
import { EncryptedNetworks } from "../../../src/agent/network/encryption/encrypted-networks.js";
import type { IpsecPort } from "../../../src/agent/network/kernel/kernel-port.js";

const WANTED: IpsecWanted = { localAddress: "192.0.2.1", vxlanPort: 4789, vnis: [4097], peers: [] };

const network = (id: string, vni: number) => ({
  id,
  vni,
  gatewayPrefix: "10.0.1.1/24",
  mtu: 1416,
  vxlanPort: 4789,
  remotes: [],
});

const sandbox = (id: string, networkId: string) => ({
  id,
  returnRoutes: [],
  sysctls: {},
  interfaces: [{ networkId, name: "eth0", addressPrefix: "10.0.1.2/24", mac: "02:42:0a:00:01:02" }],
});

const NODE: NodeWanted = {
  gatewayBridge: { name: "tswarm0", addressPrefix: "172.31.0.1/16", mtu: 1500 },
  networks: [network("secret", 4097), network("plain", 4098)],
  sandboxes: [sandbox("one", "secret"), sandbox("two", "plain")],
};

function bed(answers: Partial<IpsecPort> = {}) {
  const calls: string[] = [];
  const noting = (name: string) => () => {
    calls.push(name);
    return [];
  };
  const port: IpsecPort = {
    extend: noting("extend"),
    mark: (id) => void calls.push(`mark ${id}`),
    trim: noting("trim"),
    observe: () => [],
    clear: noting("clear"),
    ...answers,
  };
  const encrypted = new EncryptedNetworks(port);
  const around = (wanted: IpsecWanted, look: boolean) =>
    encrypted.bringUpEncrypted(wanted, NODE, look, ({ networks, sandboxes }) => {
      calls.push(`up ${[...networks, ...sandboxes].map(({ id }) => id).join(" ")}`);
      return [];
    });
  return { encrypted, around, calls };
}

test("plaintext isolation is installed before links, and frames are encrypted as soon as links exist", (t) => {
  const { around, calls } = bed();
  t.deepEqual(around(WANTED, false), []);
  t.deepEqual(calls, ["extend", "up secret plain one two", "mark secret"]);
});

test("unchanged state is left to the next resync", (t) => {
  const { around, calls } = bed();
  around(WANTED, false);
  calls.length = 0;
  around(WANTED, false);
  t.deepEqual(calls, ["up secret plain one two"]);
  calls.length = 0;
  around(WANTED, true);
  t.deepEqual(calls, ["extend", "up secret plain one two", "mark secret"]);
});

test("a network that cannot be isolated from plaintext stays down with its tasks; others come up", (t) => {
  const refuse = () => {
    throw new Error("no room for links");
  };
  const { around, calls } = bed({ extend: refuse });
  t.deepEqual(around(WANTED, false), [
    { place: "encryption", text: "no room for links" },
    { place: "secret", text: "no room for links" },
  ]);
  t.deepEqual(calls, ["up plain two"]);
});

test("frames that could not be marked are tried again with the next change", (t) => {
  const attempts: string[] = [];
  const { around } = bed({
    mark: (id) => {
      attempts.push(id);
      if (attempts.length === 1) throw new Error("no such namespace");
    },
  });
  t.is(around(WANTED, false).length, 1);
  t.deepEqual(around(WANTED, false), []);
  around(WANTED, false);
  t.deepEqual(attempts, ["secret", "secret"]);
});
