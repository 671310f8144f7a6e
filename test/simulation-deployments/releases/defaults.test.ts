/** What switches the undo off, and what a rollback does after the undo. */
import { DEFAULTS_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { configured, type File, ONE_REPLICA, routed, type Service, WEB } from "./files.js";
import { answering, crashing, MINUTE, SECOND } from "./programs.js";
import { type Shop, scenario } from "./shop.js";

scenario("x-tswarm-rollback: false switches only the undo off", async (t, shop) => {
  const file = { ...ONE_REPLICA, "x-tswarm-rollback": false };
  await shop.given(file);
  shop.build("v2", answering(500));
  const up = await shop.up(file);
  t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1, v2" } });
  t.regex(up.output, /web was partly updated, and runs a mix of releases 1 and 2\./);
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, failedVisits: 0, runs: { web: "v1" } });
});

scenario("x-tswarm-defaults has no effect, and up says so without failing --strict", async (t, shop) => {
  const file = { ...ONE_REPLICA, "x-tswarm-defaults": "0.6" };
  await shop.given(file);
  const unchanged = await shop.up(file, "--strict");
  t.is(unchanged.status, 0);
  t.regex(unchanged.output, /x-tswarm-defaults has no effect any more/);
  shop.build("v2", answering(404));
  t.like(await shop.up(file), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

scenario("the first up of a project of 0.6.0 replaces no task, and its next release is undone", async (t, shop) => {
  const file = { services: { web: { ...WEB, extra_hosts: ["host.docker.internal:host-gateway"] } } };
  await shop.given(file);
  const [constraint] = shop.site.state.all("service")[0]!.spec!.task!.placement!.constraints;
  const asOld = ["--label-rm", DEFAULTS_LABEL, "--update-order", "stop-first", "--constraint-rm", constraint!];
  t.like(await shop.tsctl("service", "update", ...asOld, "shop_web"), { status: 0, started: "" });
  const first = await shop.up(file);
  t.like(first, { status: 0, started: "", stopped: "" });
  t.true(first.seconds < 5, `${first.seconds} s`);
  shop.build("v2", answering(404));
  t.like(await shop.up(file), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

const stackOf = (version: string, service: Service = {}): File => ({
  services: { web: routed({ ...configured(version), ...service }) },
});

scenario("stack deploy keeps Swarm's order, and watches new tasks for 15 s", async (t, shop) => {
  await shop.given(stackOf("v1"), "deploy");
  const deploy = await shop.deploy(stackOf("v2"));
  t.is(deploy.status, 0);
  t.true(shop.lives("web v1")[0]!.endedMs! <= shop.lives("web v2")[0]!.startedMs);
  t.true(deploy.endedMs - shop.lives("web v2")[0]!.startedMs >= 15 * SECOND);
  const relabelled = await shop.deploy(stackOf("v2", { deploy: { labels: { team: "shop" } } }));
  t.true(relabelled.status === 0 && relabelled.seconds < 5, `${relabelled.seconds} s`);
});

scenario("stack deploy undoes a crash during its watch, and a rollback then changes nothing", async (t, shop) => {
  await shop.given(stackOf("v0"), "deploy");
  await shop.given(stackOf("v1"), "deploy");
  shop.define("v2", crashing(10 * SECOND));
  t.like(await shop.deploy(stackOf("v2")), { status: 1, answer: 200, runs: { web: "v1" } });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, started: "", runs: { web: "v1" } });
});

scenario("stack deploy undoes its first release of a stack that docker has deployed", async (t, shop) => {
  const web = routed({ image: "app:1", environment: { VERSION: "v1", SERVICE: "web" } });
  const file = shop.write("docker.yaml", JSON.stringify({ services: { web } }));
  await shop.site.run("docker", ["stack", "deploy", "--resolve-image", "never", "-c", file, "shop"]).status;
  await shop.site.sleep(MINUTE);
  shop.define("v2", answering(500));
  t.like(await shop.deploy(stackOf("v2")), { status: 1, answer: 200, runs: { web: "v1" } });
});

for (const command of ["up", "deploy"] as const) {
  for (const action of ["pause", "continue"]) {
    scenario(`failure_action: ${action} switches the undo of ${command} off`, async (t, shop) => {
      const service = { deploy: { update_config: { failure_action: action } } };
      await shop.given(stackOf("v1", service), command);
      shop.define("v2", answering(500));
      t.like(await shop[command](stackOf("v2", service)), { status: 1, runs: { web: "v2" } });
    });
  }
}

/** Deploys two good releases, and a third one that is undone. */
async function givenUndone(shop: Shop): Promise<void> {
  await shop.given(ONE_REPLICA);
  shop.build("v2");
  await shop.given(ONE_REPLICA);
  shop.build("v3", answering(500));
  const { status, runs } = await shop.up(ONE_REPLICA);
  if (status !== 1 || runs.web !== "v2") throw new Error("the third release was not undone");
}

scenario("the rollback after a default undo changes nothing, and says so", async (t, shop) => {
  await givenUndone(shop);
  const rollback = await shop.tsctl("stack", "rollback", "-y", "shop");
  t.like(rollback, { status: 0, started: "", stopped: "", runs: { web: "v2" } });
  t.regex(rollback.output, /nothing to change.*rolled back/);
});

scenario("a rollback with --to works after a default undo", async (t, shop) => {
  await givenUndone(shop);
  t.like(await shop.tsctl("stack", "rollback", "-y", "--to", "1", "shop"), { status: 0, runs: { web: "v1" } });
});

scenario("a good release after a default undo can be rolled back", async (t, shop) => {
  await givenUndone(shop);
  shop.build("v4");
  t.like(await shop.up(ONE_REPLICA), { status: 0, failedVisits: 0, runs: { web: "v4" } });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, failedVisits: 0, runs: { web: "v2" } });
});

scenario("the same broken release fails again after its undo", async (t, shop) => {
  await givenUndone(shop);
  t.like(await shop.up(ONE_REPLICA), { status: 1, failedVisits: 0, runs: { web: "v2" } });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, started: "", runs: { web: "v2" } });
});
