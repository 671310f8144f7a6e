/** What clients do about nodes that have not confirmed a restriction. */
import type { ExecutionContext } from "ava";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { type File, labelled, pulled } from "./files.js";
import { type Outcome, type Shop, scenario } from "./shop.js";

type Ending = Pick<Outcome, "status" | "output">;

const UNCONFIRMED = /the new restrictions of shop_db are stored, but nodes host1, host2, host3 may still apply/;

function allowing(list: string, version = "v1"): File {
  return { services: { db: labelled({ ...pulled(version), ports: ["5432:5432"] }, { "tswarm.allow-from": list }) } };
}

function fails(t: ExecutionContext, shop: Shop, { status, output }: Ending, list: string): void {
  const [service] = shop.site.store.view((read) => read.all("service"));
  t.regex(oneLine(output), UNCONFIRMED);
  t.deepEqual([status, service!.spec!.annotations!.labels["tswarm.allow-from"]], [1, list], "nothing is undone");
}

scenario("stack deploy, service update and docker fail while a node lacks a narrower list", async (t, shop) => {
  t.like(await shop.deploy(allowing("10.0.0.0/8")), { status: 0 });
  shop.site.publishesRows = false;
  await shop.site.changeLeader(0);
  fails(t, shop, await shop.deploy(allowing("10.0.0.0/16")), "10.0.0.0/16");
  const update = ["service", "update", "--label-add", "tswarm.allow-from=10.0.0.0/24", "shop_db"];
  fails(t, shop, await shop.tsctl(...update), "10.0.0.0/24");
  const file = shop.write("docker.yaml", JSON.stringify(allowing("10.0.0.1")));
  const docker = () => shop.site.run("docker", ["stack", "deploy", "-c", file, "shop"]);
  const first = docker();
  fails(t, shop, { status: await first.status, output: first.output() }, "10.0.0.1");
  t.is(await docker().status, 0, "the second attempt gets to the other services");
});

scenario("up and a rollback fail while a node lacks a narrower list, but a new image passes", async (t, shop) => {
  await shop.given(allowing("10.0.0.0/16"));
  await shop.given(allowing("10.0.0.0/8"));
  shop.site.publishesRows = false;
  await shop.site.changeLeader(0);
  fails(t, shop, await shop.tsctl("stack", "rollback", "--yes", "shop"), "10.0.0.0/16");
  fails(t, shop, await shop.up(allowing("10.0.0.0/24")), "10.0.0.0/24");
  fails(t, shop, await shop.up(allowing("10.0.0.0/24")), "10.0.0.0/24");
  t.like(await shop.up(allowing("10.0.0.0/24", "v2")), { status: 0, runs: { db: "v2" } });
});
