/** Tests what a node reads and sends for `tsctl net inspect` when a network has many services. */
import { execFileSync } from "node:child_process";
import type { ExecutionContext } from "ava";
import { sandboxNamespace } from "../../../overlay/names.js";
import { withItems } from "../../../src/agent/network/inspect/item-summary.js";
import { observedItem } from "../../../src/agent/network/inspect/observed-item.js";
import {
  ItemState,
  type ObservedItem,
  ObserveRequest,
  type ObserveResult,
} from "../../../src/api/generated/tswarm/v1/link.js";
import { isDrifted, itemState, tallyKinds } from "../../../src/diagnosis/network/drift-counts.js";
import { withLaterPages } from "../../../src/model/network/observed-pages.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { localTask, network, realPlane, remoteTask } from "./real-plane.js";
import { serviceRow, update } from "./rows.js";

const KERNEL = { needs: ["nftables", "vxlan"] } as const;
const SUMMARY = { wantsSummary: true };

/** The tasks a, b and c of the services s0, s1 and s2 are on n1, and d is on n50. The backends are elsewhere. */
function crowded(t: ExecutionContext, { services, backends }: Record<"services" | "backends", number>) {
  const plane = realPlane(t);
  const numbers = (count: number) => [...Array(count).keys()];
  const rows = update({
    revision: 1,
    services: numbers(services).map((at) =>
      serviceRow({ serviceId: `s${at}`, name: `s${at}`, virtualAddress: `10.0.${8 + (at >> 7)}.${1 + (at & 127)}` }),
    ),
    endpoints: numbers(backends).map((at) => ({ ...remoteTask(1, 10 + at), serviceId: `s${at % services}` })),
  });
  const networks = [{ ...network(1), subnet: "10.0.0.0/19", gatewayPrefix: "10.0.0.1/19" }, network(50)];
  const tasks = ["a", "b", "c"].map((id, at) => localTask(id, 1, 2 + at, `s${at}`));
  const changes = [...tasks, localTask("d", 50, 2, "other"), { kind: "rows", update: rows } as const];
  t.deepEqual(plane.apply({ kind: "restored" }, { kind: "networks", networks }, ...changes), []);
  const inside = (id: string, line: string) =>
    execFileSync("ip", ["netns", "exec", sandboxNamespace(plane.host.nodeId, id), ...line.split(" ")]);
  return { ...plane, inside };
}

function lines(items: readonly ObservedItem[]): readonly string[] {
  return items.map((item) => `${item.place} ${item.kind} ${item.key.replace(/ 0x\w+/, "")} ${itemState(item)}`);
}

const driftOf = ({ items }: ObserveResult) => lines(items.filter(isDrifted));

kernelTest("a network's summary has the totals and the drift of all items, and few of the others", KERNEL, (t) => {
  const plane = crowded(t, { services: 30, backends: 30 });
  plane.inside("c", "nft delete element ip tswarm-lb virtual-services { 10.0.8.30 }");
  plane.inside("d", "ip link set eth0 down");
  const all = plane.observe("n1");
  const short = plane.observe("n1", SUMMARY);
  t.is(all.summary, undefined);
  t.deepEqual(driftOf(all), ["c load-balancer s29 mark missing"]);
  t.deepEqual(driftOf(short), driftOf(all));
  t.deepEqual(short.summary!.totals, tallyKinds(all.items));
  const destinations = all.items.filter(({ kind }) => kind === "destination");
  t.is(destinations.length, 90);
  t.deepEqual(
    short.items.filter((item) => !isDrifted(item)),
    destinations.slice(0, 40),
  );
  t.deepEqual(
    short.summary!.destinations,
    destinations.slice(0, 30).map((item) => ({ item, sandboxes: 3 })),
  );

  const answer = (state: ItemState) => observedItem({ kind: "dns", place: "n1", key: "s0", state });
  const answers = [...Array(50).fill(answer(ItemState.ITEM_PRESENT)), answer(ItemState.ITEM_MISSING)];
  const withAnswers = withItems(short, answers);
  t.deepEqual(withAnswers.summary!.totals, tallyKinds([...all.items, ...answers]));
  t.deepEqual(withAnswers.items.slice(short.items.length), [...answers.slice(0, 40), answers[50]]);
});

kernelTest("a service's summary has its own sandboxes, and its part of the callers' load balancers", KERNEL, (t) => {
  const plane = crowded(t, { services: 3, backends: 3 });
  const observe = () => plane.observe("", { serviceId: "s0", ...SUMMARY });
  const totalOf = (kind: string) => observe().summary!.totals.find((total) => total.kind === kind)!.wanted;
  t.deepEqual(["namespace", "load-balancer", "destination"].map(totalOf), [2, 9, 3]);
  t.deepEqual(driftOf(observe()), []);
  // Only a reading of the whole load balancer would find this route, which belongs to no service.
  plane.inside("b", "ip route add local 10.0.9.9 dev lo table local proto 84");
  plane.inside("b", "ip link set eth0 mtu 1300");
  t.deepEqual(driftOf(observe()), []);
  t.deepEqual(driftOf(plane.observe("", { serviceId: "s0" })), [
    "b link eth0 different",
    "b load-balancer  route extra",
  ]);
  plane.resync();
  plane.inside("a", "ip link set eth0 mtu 1300");
  plane.inside("b", "ip route del local 10.0.8.1 table local");
  plane.inside("c", "nft flush map ip tswarm-lb virtual-services");
  t.deepEqual(driftOf(observe()), [
    "a link eth0 different",
    "b load-balancer s0 route missing",
    "c load-balancer s0 mark missing",
  ]);
});

kernelTest("pages have every item once", KERNEL, async (t) => {
  const plane = crowded(t, { services: 1700, backends: 1 });
  const page = (fromSandboxId: string) => plane.observe("n1", { fromSandboxId });
  const first = page("");
  t.is(first.nextSandboxId, "c");
  t.deepEqual(await withLaterPages(first, async (id) => page(id)), plane.observe("n1"));
});

kernelTest("what changes between two steps is no drift", KERNEL, (t) => {
  const plane = crowded(t, { services: 3, backends: 3 });
  const steps = plane.steps();
  const items: ObservedItem[] = [];
  for (let number = 0; ; number++) {
    const step = plane.host.run(() => steps.next());
    if (step.done) break;
    items.push(...step.value);
    const gone = number === 0 ? "b" : `new${number - 1}`;
    t.deepEqual(plane.apply({ kind: "task-gone", taskId: gone }, localTask(`new${number}`, 1, 100 + number)), []);
  }
  t.deepEqual(lines(items.filter(isDrifted)), []);
  t.true(lines(items).includes("c destination s0 10.0.1.10 present"));
});

kernelTest("a node gives up when nobody waits for its answer any more", KERNEL, async (t) => {
  const plane = crowded(t, { services: 1, backends: 1 });
  const slowPass = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  const result = await plane.observeInSlices(ObserveRequest.fromPartial({ timeoutMs: 10 }), slowPass);
  t.is(result.error, "no response within 10 ms");
});
