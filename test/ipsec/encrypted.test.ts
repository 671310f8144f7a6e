/** Encrypted networks on a kernel that has ESP and nf_tables, with every frame on the wire counted. */
import { setTimeout as sleep } from "node:timers/promises";
import { inNamespace } from "../../netns/namespace.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { flushPolicies, flushRules, flushStates } from "./flush.js";
import { ip, nft, Wire, type WiredHost, wantedOf } from "./wire.js";

const NEEDS = { needs: ["esp", "xfrm-interface", "nftables", "vxlan", "bridge"], long: true } as const;
kernelTest("three hosts reach each other, and the wire sees ESP alone", NEEDS, (t) => {
  const wire = new Wire(3);
  t.teardown(() => wire.remove());
  for (const host of wire.hosts) t.deepEqual(host.apply(wantedOf(host, wire.hosts, 5)), []);
  t.is(wire.exchangeAll(), 6);
  t.like(wire.count(), { clear: 0, encrypted: 6 });
  for (const host of wire.hosts) {
    const drift = inNamespace(host.host, () => host.tunnels.observe(wantedOf(host, wire.hosts, 5)));
    t.deepEqual(new Set(drift.map(({ state }) => state)), new Set(["present"]));
    t.is(drift.filter(({ kind }) => kind === "association").length, 8);
    t.false(JSON.stringify(drift).includes("05050505"), "no key is shown");
  }
});

kernelTest("no flush lets clear text pass, and one reconciliation repairs it", NEEDS, (t) => {
  const wire = new Wire(2);
  t.teardown(() => wire.remove());
  const apply = () => wire.hosts.flatMap((host) => host.apply(wantedOf(host, wire.hosts, 5)));
  apply();
  for (const flush of [
    ({ host }: WiredHost) => flushStates(host),
    ({ host }: WiredHost) => flushPolicies(host),
    ({ host }: WiredHost) => flushRules(host),
    ({ network }: WiredHost) => flushRules(network),
  ]) {
    for (const host of wire.hosts) flush(host);
    wire.exchange();
    t.deepEqual(apply(), []);
    t.is(wire.exchangeAll(), 2);
    t.is(wire.count().clear, 0);
  }
});

kernelTest("associations go once nothing needs them, and nothing is left at the end", NEEDS, async (t) => {
  const wire = new Wire(2);
  t.teardown(() => wire.remove());
  const [host] = wire.hosts as [WiredHost];
  const states = () => ip(host.host.name, "xfrm state").match(/^src /gm)?.length ?? 0;
  host.apply(wantedOf(host, wire.hosts, 5));
  t.is(states(), 4);
  host.apply(wantedOf(host, wire.hosts, 6));
  t.is(states(), 6, "packets may be on their way");
  while (states() > 4) {
    await sleep(100);
    host.apply(wantedOf(host, wire.hosts, 6));
  }
  inNamespace(host.host, () => host.tunnels.clear());
  t.is(ip(host.host.name, "xfrm state") + ip(host.host.name, "xfrm policy") + nft(host.host.name, "list ruleset"), "");
});
