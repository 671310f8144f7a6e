/** Tests which services stop before which others, and what a deployment without --prune says instead. */
import test from "ava";
import { handoverText, withHandovers } from "../../../src/rollout/plan/handover-plan.js";
import { deployed, plan, shop } from "./shop.js";

const DB = { image: "postgres:17", volumes: ["data:/var/lib/postgresql/data"] };
const BOUND = { ...DB, volumes: ["/srv/db:/var/lib/postgresql/data"] };
const SLOTS = { ...DB, volumes: ["slot:/var/lib/postgresql/data"], deploy: { replicas: 2 } };
const APP = { image: "app", volumes: ["data:/uploads"] };
const port = (one: unknown) => ({ image: "app", ports: [one] });
const IN_HOST_MODE = port({ target: 80, published: 80, mode: "host" });
const SOCKET = { image: "app", volumes: ["/var/run/docker.sock:/var/run/docker.sock"] };
const DATA = "volume shop_data";

type Row = readonly [title: string, before: object, after: object, takes?: string, unpruned?: "refused" | "warned"];

const ROWS: readonly Row[] = [
  ["a database with a new tag", { a: DB }, { b: { ...DB, image: "postgres:17.1" } }, DATA, "refused"],
  ["a database in a directory", { a: BOUND }, { b: BOUND }, "directory /srv/db", "refused"],
  ["a database with a volume for each slot", { a: SLOTS }, { b: SLOTS }, "volume data-1", "refused"],
  ["a service that becomes the server", { a: DB, b: APP }, { b: DB }, DATA, "refused"],
  [
    "a server that is scaled up from 0",
    { a: DB, b: { ...DB, deploy: { replicas: 0 } } },
    { b: { ...DB, deploy: { replicas: 1 } } },
    DATA,
    "refused",
  ],
  ["a server that stays at 0", { a: DB, b: { ...DB, deploy: { replicas: 0 } } }, { b: DB }],
  ["two servers that clash already", { a: DB, b: DB }, { b: DB }, DATA, "warned"],
  ["uploads", { a: APP }, { b: APP }, DATA, "warned"],
  ["a port", { a: port("80:80") }, { b: port("80:81") }, "port 80/tcp", "refused"],
  ["a port in host mode", { a: IN_HOST_MODE }, { b: IN_HOST_MODE }, "port 80/tcp", "warned"],
  ["another protocol", { a: port("80:80") }, { b: port("80:80/udp") }],
  ["ports that the cluster chooses", { a: port("80") }, { b: port("80") }],
  ["a worker that leaves its application", { a: APP, b: APP }, { b: { ...APP, image: "app:2" } }],
  ["a reader", { a: DB }, { b: { ...APP, volumes: ["data:/data:ro"] } }],
  ["a socket", { a: SOCKET }, { b: SOCKET }],
  ["a job", { a: { ...APP, deploy: { mode: "replicated-job" } } }, { b: APP }],
  ["a database without replicas", { a: { ...DB, deploy: { replicas: 0 } } }, { b: DB }],
];

const stackOf = (services: object) =>
  shop(JSON.stringify({ services, volumes: { data: {}, slot: { name: "data-{{.Task.Slot}}" } } }));

for (const [title, before, after, takes, unpruned] of ROWS) {
  test(`${title}: ${takes ? "the predecessor stops first" : "no handover"}`, (t) => {
    const live = deployed(stackOf(before));
    const planned = (isPruned: boolean) => withHandovers(plan(stackOf(after), live), live, isPruned);
    t.deepEqual(
      planned(true).plan.handovers?.map(handoverText),
      takes ? [`stop service shop_a before shop_b takes ${takes}`] : [],
    );
    t.deepEqual(planned(true).warnings, []);
    if (unpruned === "refused") t.throws(() => planned(false), { message: /^nothing was changed: .* add --prune/ });
    else t.is(planned(false).warnings.length, unpruned ? 1 : 0);
  });
}

test("a database that is renamed together with its volume gets a warning", (t) => {
  const live = deployed(stackOf({ a: DB }));
  const { warnings } = withHandovers(plan(stackOf({ b: BOUND }), live), live, true);
  t.regex(warnings.join(), /^service shop_b does not get the data of shop_a; the data stays in volume shop_data/);
});
