/** Tests `stack deploy --images-only` against a real manager, in a checkout that has none of the stack's secrets. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { execute } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const SHOP = `services:
  web:
    image: web:$TAG
    env_file: web.env
    environment: ["PASSWORD=\${PW:?}"]
    secrets: [key]
    configs: [page]
    ports: ["$PORT:80"]
    volumes: ["$VOLUME:/data", { type: image, source: "assets:$TAG", target: /assets }]
    pre_start: [{ command: migrate $PW, image: "tool:$TAG" }, { command: warm }]
    deploy: { replicas: $REPLICAS }
  worker: { extends: base, image: "web:$TAG", environment: [MORE=$PW], profiles: !reset [] }
  base: { image: base, environment: [BASE=$PW], profiles: [never] }
  db: { image: "db:1" }
secrets: { key: { file: key } }
configs: { page: { environment: PW } }
volumes: { data: {} }`;

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0);
  const laptop = temporaryDirectory(t);
  const checkout = temporaryDirectory(t);
  const run = (folder: string, words: string, text: string, env: Record<string, string>) => {
    writeFileSync(join(folder, "compose.yaml"), text);
    const flags = ["--resolve-image", "never", "-c", join(folder, "compose.yaml")];
    return execute(["-s", cluster.socket, "stack", ...words.split(" "), ...flags, "shop"], env);
  };
  const files = { ".env": "PW=hunter2\nPORT=8080\nVOLUME=data\nREPLICAS=2", "web.env": "A=b", key: "k" };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(laptop, name), text);
    // Reading a folder fails, also where a file is optional.
    mkdirSync(join(checkout, name));
  }
  const first = await run(laptop, "deploy --detach", SHOP, { TAG: "one" });
  t.is(first.status, 0, first.stderr);
  return {
    laptop: (words: string, env: Record<string, string>) => run(laptop, words, SHOP, env),
    pipeline: (text: string, env: Record<string, string>, words = "deploy --detach") =>
      run(checkout, `${words} --images-only`, text, env),
  };
}

test("the images change as a whole deployment would change them, and nothing else does", async (t) => {
  const { laptop, pipeline } = await start(t);
  const edited = SHOP.replace('"db:1"', '"db:1", user: root');
  t.regex((await pipeline(edited, { TAG: "two" }, "diff")).stdout, /image: web:one → web:two/);
  const { status, stdout, stderr } = await pipeline(edited, { TAG: "two" });
  t.is(status, 0, stderr);
  t.deepEqual((stdout + stderr).match(/shop_\w+/g), ["shop_web", "shop_worker"]);
  t.like(await laptop("diff --exit-code", { TAG: "two" }), { status: 0, stdout: "" });
  const again = await pipeline(edited, { TAG: "two" });
  t.regex(again.stdout + again.stderr, /nothing to change: the images of the stack shop are up to date/);
});

test("what needs more than a new image is refused before the first change", async (t) => {
  const { laptop, pipeline } = await start(t);
  const TAG = { TAG: "two" };
  for (const [text, env, flags, status, message] of [
    [SHOP, {}, "", 2, /:3: services.web.image: the value needs the variable TAG, but --images-only does not/],
    [SHOP.replace('"db:1"', "db, build: { args: [A=$PW] }"), TAG, " --build", 2, /build.args\[0\]: .* variable PW/],
    [SHOP.replace("  db:", "  new:"), TAG, "", 1, /shop_new does not exist.*deploy once without --images-only/],
    [
      SHOP.replace(", { command: warm }", ""),
      TAG,
      "",
      1,
      /shop_web has different pre_start steps than the Compose files/,
    ],
    [SHOP.replace("/assets", "/other"), TAG, "", 1, /add an image mount at \/other to the service shop_web/],
    [SHOP, TAG, " --prune", 2, /--prune cannot be combined with --images-only/],
    [SHOP, TAG, " --apply-ignored-keys", 2, /--apply-ignored-keys cannot be combined with --images-only/],
  ] as const) {
    const outcome = await pipeline(text, env, `deploy --detach${flags}`);
    t.is(outcome.status, status, outcome.stderr);
    t.regex(oneLine(outcome.stderr), message);
  }
  t.is((await laptop("diff --exit-code", { TAG: "one" })).status, 0);
});
