import test from "ava";
import { type LanTask, lookUpInLan, reverseInLan } from "../../../src/agent/dns/lan-names.js";

function onLan(stack: string, service: string, addresses: readonly string[], id = "lan"): LanTask {
  return {
    name: `${stack}_${service}.1.t`,
    hostname: `${stack}-${service}`,
    serviceName: `${stack}_${service}`,
    stack,
    lan: { networks: [{ id, name: id.toUpperCase(), aliases: [service] }] },
    lanAddresses: { [id]: addresses },
  };
}

const ASKER = onLan("home", "hub", []);
const TASKS = [
  ASKER,
  onLan("home", "db", ["192.0.2.2", "2001:db8::2"]),
  onLan("shop", "db", ["192.0.2.3"]),
  onLan("home", "camera", ["198.51.100.4"], "other"),
];

for (const [name, wanted] of [
  ["home_db.1.t", "192.0.2.2 2001:db8::2"],
  ["db", "192.0.2.2 2001:db8::2"],
  ["db.lan", "192.0.2.2 2001:db8::2"],
  ["shop_db.1.t", "192.0.2.3"],
  ["shop-db", "192.0.2.3"],
  ["shop_db", undefined],
  ["camera", undefined],
  ["db.other", undefined],
  ["hub", undefined],
] as const) {
  test(`in the LAN, ${name} is ${wanted ?? "unknown"}`, (t) => {
    const records = lookUpInLan(name, ASKER, TASKS);
    t.is(records && [...records.four.addresses, ...records.six.addresses].join(" "), wanted);
  });
}

test("an address in the LAN has a name only for the tasks on its network", (t) => {
  const names = ["2001:db8::2", "198.51.100.4"].map((address) => reverseInLan(address, ASKER, TASKS));
  t.deepEqual(names, ["home_db.1.t.LAN", undefined]);
});
