/** Tests that a host's new address counts once it is stable, and not after a short loss. */
import test from "ava";
import { AddressWatch } from "../../src/daemon/addresses/address-watch.js";
import type { HostAddresses } from "../../src/daemon/addresses/host-addresses.js";

function at(address: string, mtu = 1500): HostAddresses {
  return { told: {}, advertiseAddress: `${address}:2377`, underlay: { address, linkName: "eth0", linkMtu: mtu, mtu } };
}

/** @param finds the results of successive address lookups, where a string is an error. The last one repeats. */
async function watched(finds: readonly (HostAddresses | string)[], moves: number) {
  const moved: HostAddresses[] = [];
  const lines: string[] = [];
  let looks = 0;
  await new Promise<void>((done) => {
    const watch = new AddressWatch(at("10.0.0.1"), {
      find: async () => {
        const found = finds[Math.min(looks++, finds.length - 1)]!;
        if (moved.length === moves && looks > finds.length + 2) {
          watch.stop();
          done();
        }
        if (typeof found === "string") throw new Error(found);
        return found;
      },
      onMoved: (place) => moved.push(place),
      log: (line) => lines.push(line),
      pollIntervalMs: 1,
    });
  });
  return { moved, lines };
}

const home = at("10.0.0.1");
const next = at("10.0.0.2");
const later = at("10.0.0.3");
const rows: readonly (readonly [string, readonly (HostAddresses | string)[], readonly HostAddresses[]])[] = [
  ["it stays", [home], []],
  ["another address for a moment", [home, next, home], []],
  ["another address for good, after some time without any", [home, "no address", "no address", next, next], [next]],
  ["twice", [next, next, next, later, later], [next, later]],
  ["another MTU", [at("10.0.0.1", 9000)], [at("10.0.0.1", 9000)]],
];

for (const [title, finds, expected] of rows) {
  test(title, async (t) => t.deepEqual((await watched(finds, expected.length)).moved, expected));
}

test("a quiet host is examined at every tenth poll, and after an announcement until its addresses are stable", async (t) => {
  let story = "";
  await new Promise<void>((done) => {
    const watch = new AddressWatch(home, {
      hasChanged: () => {
        story += story.length === 12 ? "!" : ".";
        return story.endsWith("!");
      },
      find: async () => {
        story += "F";
        return story.includes("!") ? next : home;
      },
      onMoved: () => {
        watch.stop();
        done();
      },
      log: () => {},
      pollIntervalMs: 1,
    });
  });
  t.is(story, "F........F..!FF");
});

test("a repeated error is logged once", async (t) => {
  const { lines } = await watched(["no address", "no address", "no address", home], 0);
  t.deepEqual(lines, ["this node may be unreachable from other nodes: no address"]);
});
