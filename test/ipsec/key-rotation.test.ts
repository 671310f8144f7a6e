/**
 * Tests that continuous traffic loses nothing while keys are rotated or an association is replaced. An iptables rule on the host marks the
 * datagrams, as with Docker, so that kernels without nf_tables can run these tests.
 */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import type { ExecutionContext } from "ava";
import { GENERATIONS, generationOf, SOFT_LIMIT_SEQUENCE } from "../../ipsec/generation.js";
import { ENCRYPT_MARK, REQUEST_ID } from "../../ipsec/identity.js";
import { PeerTunnels } from "../../ipsec/peer-tunnels.js";
import { spiOf } from "../../ipsec/spi.js";
import { type ObservedAssociation, XfrmSocket } from "../../native-bindings/xfrm/index.js";
import { inNamespace } from "../../netns/namespace.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { Load } from "./load.js";
import { ip, keyOf, VXLAN_PORT, Wire, type WiredHost, wantedOf } from "./wire.js";

const NEEDS = { needs: ["esp", "vxlan", "bridge", "iptables-legacy"] } as const;
/** The second series takes a minute or two. */
const SERIES = [
  { turns: 2, long: false },
  { turns: 20, long: true },
] as const;
const TAG = 5;
/** The number of security associations on a settled host: three inbound and one outbound. */
const SETTLED = 4;

class Pair {
  readonly wire = new Wire(2, false);
  readonly one = this.wire.hosts[0]!;
  readonly two = this.wire.hosts[1]!;
  readonly #tunnels = new Map(this.wire.hosts.map((host) => [host, new PeerTunnels()]));

  constructor(t: ExecutionContext) {
    t.teardown(() => this.wire.remove());
    const rule = `-t mangle -A OUTPUT -p udp --dport ${VXLAN_PORT} -j MARK --set-mark ${ENCRYPT_MARK}`;
    for (const { host } of this.wire.hosts) {
      execFileSync("ip", ["netns", "exec", host.name, "iptables-legacy", ...rule.split(" ")]);
    }
  }

  apply(tag: number, hosts: readonly WiredHost[] = this.wire.hosts): readonly string[] {
    return hosts.flatMap((host) => {
      const tunnels = this.#tunnels.get(host)!;
      const wanted = wantedOf(host, this.wire.hosts, tag);
      return inNamespace(host.host, () => [...tunnels.extend(wanted), ...tunnels.trim(wanted).refused]);
    });
  }

  /** Reapplies the wanted state until all unneeded associations are gone. */
  async settle(tag: number): Promise<void> {
    while (this.wire.hosts.some((host) => associationsOf(host).length > SETTLED)) {
      await sleep(100);
      this.apply(tag);
    }
  }
}

function associationsOf({ host }: WiredHost): readonly ObservedAssociation[] {
  return inNamespace(host, () => {
    using socket = XfrmSocket.open();
    return socket.associations();
  });
}

for (const { turns, long } of SERIES) {
  kernelTest.serial(`${turns} turns of the keys under load lose no packet`, { ...NEEDS, long }, async (t) => {
    const pair = new Pair(t);
    t.deepEqual(pair.apply(TAG), []);
    const load = new Load(pair.one, pair.two);
    await load.begun();
    for (let tag = TAG + 1; tag <= TAG + turns; tag++) {
      for (const host of tag % 2 ? [pair.one, pair.two] : [pair.two, pair.one])
        t.deepEqual(pair.apply(tag, [host]), []);
      await pair.settle(tag);
    }
    const { sent, lost } = await load.end();
    t.log(`${sent} datagrams over ${turns} turns, ${lost} lost`);
    t.is(lost, 0);
    const [sending] = associationsOf(pair.one).filter(({ source }) => source === pair.one.address);
    t.true(sending!.usage.packets > 0n, "they were encrypted");
  });
}

kernelTest.serial("an association near the end of its numbers is replaced, and no packet is lost", NEEDS, async (t) => {
  const pair = new Pair(t);
  const { one, two } = pair;
  const [{ value, mask }] = GENERATIONS as [(typeof GENERATIONS)[0]];
  const spi = spiOf(one.address, TAG, two.address);
  const key = `${Buffer.from(keyOf(TAG).key).toString("hex")}${spi.toString(16).padStart(8, "0")}`;
  const ends = `src ${one.address} dst ${two.address} proto esp spi ${spi} reqid ${REQUEST_ID} mode beet`;
  const nearlyWorn = `replay-oseq ${SOFT_LIMIT_SEQUENCE - 100} mark ${value} mask ${mask}`;
  ip(one.host.name, `xfrm state add ${ends} ${nearlyWorn} aead rfc4106(gcm(aes)) 0x${key} 64`);
  t.deepEqual(pair.apply(TAG), []);
  t.is(associationsOf(one).length, SETTLED);
  const load = new Load(one, two);
  await load.begun();
  while (associationsOf(one).some((association) => generationOf(association) === 0)) {
    await sleep(100);
    t.deepEqual(pair.apply(TAG), []);
  }
  const { sent, lost } = await load.end();
  t.log(`${sent} datagrams, ${lost} lost`);
  t.is(lost, 0);
  t.is(associationsOf(one).length, SETTLED);
});
