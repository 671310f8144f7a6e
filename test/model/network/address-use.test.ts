import test from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { IPAMConfig, UpdateConfig_UpdateOrder as Order } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { AddressPool } from "../../../src/manager/allocator/address-pool.js";
import { parseAddress, parseRange } from "../../../src/model/network/address.js";
import { addressesToUpdate } from "../../../src/model/network/address-pressure.js";
import { subnetOf } from "../../../src/model/network/address-use.js";

test("a subnet is counted with the addresses that the allocator gives out", (t) => {
  const configs: readonly Partial<IPAMConfig>[] = [
    { subnet: "10.9.0.0/22", gateway: "10.9.0.1" },
    { subnet: "10.9.0.0/24", gateway: "10.9.0.1", range: "10.9.0.128/25" },
    { subnet: "10.9.0.0/28", gateway: "10.9.0.1", reserved: { a: "10.9.0.1", b: "10.9.0.2", c: "10.8.0.2" } },
    { subnet: "10.9.0.0/31" },
    { subnet: "fd00::/64", gateway: "fd00::1" },
    { subnet: "fd00::/120", gateway: "fd00::1" },
  ];
  for (const config of configs.map((one) => IPAMConfig.fromPartial(one))) {
    const subnet = parseRange(config.subnet)!;
    const excluded = [config.gateway, ...Object.values(config.reserved)].flatMap((text) => parseAddress(text) ?? []);
    const pool = new AddressPool(subnet, parseRange(config.range) ?? subnet, excluded);
    t.is(subnetOf(config)?.size, pool.available(0), JSON.stringify(config));
  }
});

const updates: readonly (readonly [string, Order, parallelism: number, delaySeconds: number, needed: number])[] = [
  ["stop-first", Order.STOP_FIRST, 1, 0, 0],
  ["start-first", Order.START_FIRST, 1, 0, 10],
  ["all at once", Order.START_FIRST, 0, 90, 10],
  ["three batches in a minute", Order.START_FIRST, 2, 20, 6],
  ["one batch in a minute", Order.START_FIRST, 2, 60, 2],
  ["more batches in a minute than it has", Order.START_FIRST, 2, 1, 10],
];

for (const [title, order, parallelism, seconds, needed] of updates) {
  test(`the free addresses for an update of ten tasks: ${title}`, (t) => {
    const spec = ServiceSpec.fromPartial({ update: { order, parallelism, delay: { seconds } } });
    t.is(addressesToUpdate(spec, 10), needed);
  });
}
