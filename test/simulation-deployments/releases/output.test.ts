/** What deployments and updates print without a terminal: a plan, little progress, and a result. */
import { BUILT, configured, type File, routed, withDatabase } from "./files.js";
import { answering, crashing, SECOND } from "./programs.js";
import { scenario } from "./shop.js";

const ID = /\b[a-z0-9]{25}\b/;
const SHOP: File = withDatabase({
  services: {
    web: routed({ ...BUILT, deploy: { replicas: 3 }, pre_start: [{ command: ["migrate"] }] }),
    worker: { ...BUILT, deploy: { replicas: 2 } },
  },
});
const impatient = (version: string): File => ({
  services: { web: routed(configured(version), { "tswarm.update.progress-deadline": "10s" }) },
});

scenario(
  "a good release has a plan, a line for the start and the end of each service, and a result",
  async (t, shop) => {
    await shop.given(SHOP);
    shop.build("v2", { bootMs: 2 * SECOND });
    const { output } = await shop.up(SHOP);
    t.regex(output, /^plan: update web, worker with new tasks; keep db\n.*^the stack shop has converged$/ms);
    t.deepEqual(output.match(/^(?:db|web|worker): (?:\d|pre-start|waits).*/gm)?.sort(), [
      "web: 3 of 3 tasks running",
      "web: pre-start step 1 of 1 is running as shop_web-pre-start",
      "worker: 0 of 2 tasks updated, 2 running",
      "worker: 2 of 2 tasks running",
      "worker: waits for web to finish its pre-start steps and web to be healthy",
    ]);
    t.notRegex((await shop.up(SHOP)).output, /^(?:plan|web|worker|db): /m);
  },
);

scenario("a wrong answer is printed once, and a long wait shows signs of life", async (t, shop) => {
  await shop.given(SHOP);
  shop.build("v2", answering(500));
  const { output } = await shop.up(SHOP);
  t.is(output.match(/^web: .*answers 500/gm)?.length, 1, output);
  t.regex(output, /^still waiting after \d+ s for web: 0 of 3 tasks updated/m);
  t.regex(output, /rolled back\n {2}The task shop_web\.\d on host\d answers 500 at http:\/\/shop\.test\/\n/);
});

scenario("a failed migration names its service and its step", async (t, shop) => {
  await shop.given(SHOP);
  shop.build("v2", { step: { afterMs: SECOND, isFailure: true } });
  const lines = ["The update of service shop_web failed.", "The pre-start step 1 of 1 failed: non-zero exit (1)."];
  const { output } = await shop.up(SHOP);
  t.true(output.includes(`rolled back\n  ${lines.join("\n  ")}\n`), output);
});

for (const command of ["stack deploy", "service update"]) {
  for (const [fault, program, cause] of [
    [
      "answers 500",
      answering(500),
      /^ {2}The task shop_web\.1 on host\d answers 500 at \S+\n.* no progress for 10s\.$/m,
    ],
    ["crashes", crashing(100), /^ {2}The task shop_web\.1 on host\d failed: non-zero exit \(1\)\.$/m],
  ] as const) {
    scenario(`${command} names the task of a version that ${fault}, and no id`, async (t, shop) => {
      await shop.given(impatient("v1"), "deploy");
      shop.define("v2", program);
      const { status, output } = await (command === "stack deploy"
        ? shop.deploy({ ...impatient("v2"), "x-tswarm-rollback": false })
        : shop.tsctl("service", "update", "--no-resolve-image", "--env-add", "VERSION=v2", "shop_web"));
      t.is(status, 1);
      t.regex(output, cause);
      t.regex(output, /^ {2}To see what is wrong: +tsctl why shop/m);
      t.notRegex(output.replace(/tsctl service logs \w+/, ""), ID);
    });
  }
}
