/** Tests which of the routes that a node reports overlap with the cluster's networks. */
import test from "ava";
import { formatRoutes, parseRoutes, subnetClashes } from "../../../src/model/network/subnet-clash.js";

const INGRESS = { network: "ingress", subnet: "10.0.0.0/24", isIngress: true };
const SHOP = { network: "shop", subnet: "10.0.1.0/24", isIngress: false };

const rows: readonly (readonly [string, string | undefined, readonly string[]])[] = [
  ["nothing is said", undefined, []],
  ["other addresses", "172.17.0.0/16,192.168.1.0/24", []],
  ["the same", "10.0.0.0/24", ["ingress 10.0.0.0/24"]],
  ["a wider one", "10.0.0.0/16,10.0.1.0/24", ["ingress 10.0.0.0/16", "shop 10.0.0.0/16"]],
  ["one machine", "10.0.1.7", ["shop 10.0.1.7"]],
  ["a default route", "0.0.0.0/0", []],
  ["text that is no route", "10.0.0.0/99,,x,10.0.1.0/24", ["shop 10.0.1.0/24"]],
];

for (const [title, routes, expected] of rows) {
  test(title, (t) => {
    const clashes = subnetClashes(routes, [INGRESS, SHOP]);
    t.deepEqual(
      clashes.map(({ network, route }) => `${network} ${route}`),
      expected,
    );
  });
}

test("only the widest of many routes are reported, without duplicates", (t) => {
  const routes = Array.from({ length: 100 }, (_, index) => `10.9.${index}.0/24`);
  const label = formatRoutes([...routes, "10.0.0.0/8", "10.0.0.0/8"]);
  t.true(label.startsWith("10.0.0.0/8,10.9.0.0/24,"));
  t.is(parseRoutes(label).length, 64);
});
