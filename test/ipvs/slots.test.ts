import test from "ava";
import * as fc from "fast-check";
import type { VirtualService } from "../../ipvs/load-balancer.js";
import { inNamespaceOrder, SLOTS_TARGET, slotCounts, slotsAfter, slotsOf } from "../../ipvs/slots.js";
import { forAll } from "../for-all.js";
import { A, B, C, web } from "./services.js";

const counts: readonly { readonly weights: readonly number[]; readonly slots: readonly number[] }[] = [
  { weights: [1, 1, 1], slots: [1, 1, 1] },
  { weights: [100, 200, 300], slots: [1, 2, 3] },
  { weights: [3, 5], slots: [3, 5] },
  { weights: [1, 65535], slots: [1, 254] },
  { weights: [65535, 65534], slots: [128, 127] },
];
for (const { weights, slots } of counts) {
  test(`weights ${weights.join(", ")} take ${slots.join(", ")} slots`, (t) => t.deepEqual(slotCounts(weights), slots));
}

test("a destination that drains has no slot, and a service with none but those has no row", (t) => {
  t.deepEqual(slotsOf(web(300, { [A]: 0, [B]: 1 })), [B]);
  t.deepEqual(slotsOf(web(300, { [A]: 0 })), []);
  t.deepEqual(slotsOf(web(300, {})), []);
});

test("a heavy destination's slots are spread out", (t) => {
  const row = slotsOf(web(300, { [A]: 1, [B]: 1, [C]: 2 }));
  t.is(row.length, 4);
  t.false(row.join().includes(`${C},${C}`));
});

const weight = fc.oneof(fc.integer({ min: 0, max: 4 }), fc.integer({ min: 0, max: 65535 }));
const weights = fc
  .array(weight, { maxLength: 40 })
  .map((list) => Object.fromEntries(list.map((value, index) => [`10.1.0.${index + 1}`, value])));

test("every eligible destination has its share of a bounded row, however the list is ordered", async (t) => {
  await forAll(t, [weights], (shares) => {
    const service = web(300, shares);
    const row = slotsOf(service);
    const eligible = service.destinations.filter((destination) => destination.weight > 0);
    const sum = eligible.reduce((total, destination) => total + destination.weight, 0);
    t.true(row.length <= SLOTS_TARGET);
    t.deepEqual([...new Set(row)].sort(), eligible.map(({ address }) => address).sort());
    for (const { address, weight: share } of eligible) {
      const has = row.filter((entry) => entry === address).length;
      const due = (row.length * share) / sum;
      t.true(Math.abs(has - due) <= 1 + eligible.length, `${address} has ${has} of ${due}`);
    }
    t.deepEqual(slotsOf({ ...service, destinations: service.destinations.toReversed() }), row);
  });
});

test("more destinations than the row's target have one slot each", (t) => {
  const many = Object.fromEntries(
    Array.from({ length: 300 }, (_, index) => [`10.1.${index >> 8}.${index & 255}`, 1 + (index % 3)]),
  );
  const row = slotsOf(web(300, many));
  t.is(row.length, 300);
  t.is(new Set(row).size, 300);
});

test("namespaces begin with different destinations", (t) => {
  const first = Array.from({ length: 300 }, (_, index) => {
    const sourceAddress = `10.77.${index >> 8}.${index & 255}`;
    return inNamespaceOrder(
      web(300, { [A]: 1, [B]: 1, [C]: 1 }, { virtual: { address: "10.99.0.1", sourceAddress } }),
    )[0]!.address;
  });
  for (const address of [A, B, C]) {
    const share = first.filter((entry) => entry === address).length;
    t.true(share > 60 && share < 140, `${address} is first in ${share} of 300`);
  }
});

const hashed = (weights: Readonly<Record<string, number>>) => slotsOf(web(300, weights, { algorithm: "source-hash" }));

test("source hash: a destination that goes moves only its own slots, and the order of the list does not matter", async (t) => {
  await forAll(t, [fc.uniqueArray(fc.ipV4(), { minLength: 2, maxLength: 16 })], { numRuns: 30 }, (addresses) => {
    const row = (list: readonly string[]) => hashed(Object.fromEntries(list.map((address) => [address, 1])));
    const all = row(addresses);
    const rest = row(addresses.slice(1));
    t.deepEqual(row(addresses.toReversed()), all);
    return all.every((address, index) => address === addresses[0] || rest[index] === address);
  });
});

test("source hash: slots follow the weights, and a long list leaves no destination out", (t) => {
  const share = hashed({ [A]: 1, [B]: 3, [C]: 0 }).filter((address) => address !== B);
  t.deepEqual(new Set(share), new Set([A]));
  t.true(share.length > 48 && share.length < 80, `${share.length} of 256`);
  const many = Object.fromEntries(Array.from({ length: 200 }, (_, index) => [`10.0.0.${index}`, 1]));
  t.is(new Set(hashed(many)).size, 200);
  t.deepEqual(hashed({ [A]: 0 }), []);
});

const ofHosts = (hosts: readonly number[], sourceAddress = "10.0.0.9"): VirtualService => ({
  ...web(300, Object.fromEntries(hosts.map((host) => [`10.0.1.${host}`, 1]))),
  virtual: { address: "10.0.1.250", sourceAddress },
});

test("a changed row has each destination once, and each that comes or goes changes two slots at most", async (t) => {
  const hosts = fc.uniqueArray(fc.integer({ min: 1, max: 40 }), { maxLength: 40 });
  await forAll(t, [hosts, hosts], (before, after) => {
    const old = slotsOf(ofHosts(before));
    const row = slotsAfter(old, ofHosts(after));
    t.deepEqual(row.toSorted(), slotsOf(ofHosts(after)).toSorted());
    const moved = new Set([...before, ...after]).size * 2 - before.length - after.length;
    t.true(row.filter((address, index) => address !== old[index]).length <= 2 * moved);
    t.deepEqual(slotsAfter(row, ofHosts(after)), row);
  });
});

test("a damaged row is repaired, and unequal weights get their shares", (t) => {
  t.deepEqual(slotsAfter([B, undefined, B, C], web(300, { [A]: 1, [B]: 1 })), [B, A]);
  const weighted = web(300, { [A]: 1, [B]: 2 });
  t.deepEqual(slotsAfter([A, B], weighted), slotsOf(weighted));
});

test("after a service has grown from one task, the sandboxes begin with different ones", (t) => {
  const firsts = Array.from({ length: 200 }, (_, sandbox) => {
    const grow = (row: readonly string[], hosts: readonly number[]) =>
      slotsAfter(row, ofHosts(hosts, `10.0.0.${sandbox}`));
    return [[1], [1, 2], [1, 2, 3], [1, 2, 3, 4]].reduce(grow, [])[0];
  });
  for (const first of new Set(firsts)) t.true(firsts.filter((one) => one === first).length < 75, first);
});
