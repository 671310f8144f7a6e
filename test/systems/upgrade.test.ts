/** Tests upgrading from the previous release's package and downgrading again, while a service receives requests. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import test from "ava";
import { buildPackage } from "../../scripts/package/build-package.js";
import { PREVIOUS_RELEASE } from "../../src/model/nodes/levels.js";
import { BED_ADDRESS, SystemdBed } from "../packaging/systemd-bed.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { releasedPackage } from "./released.js";

const SERVER = 'require("http").createServer((q, r) => r.end(String(process.pid))).listen(80)';
/** A script that sends ten requests per second until told to stop, and logs whether each was answered. */
const CLIENT = `while [ ! -e /bed/enough ]; do
  curl --silent --fail --output /dev/null --max-time 5 http://${BED_ADDRESS}:8080 && echo ok || echo lost
  sleep 0.1
done >/bed/requests`;

/** Returns the cluster's objects. */
async function stateOf(bed: SystemdBed): Promise<{ count: number; objects: { labels: object }[] }> {
  const list = async (kind: string) =>
    JSON.parse(await bed.run(`tsctl ${kind} ls --format json`)) as readonly { readonly labels: object }[];
  const objects = (await Promise.all(["service", "network", "secret", "config"].map(list))).flat();
  return { count: objects.length, objects };
}

test(`from ${PREVIOUS_RELEASE} with a service running: nothing is lost, and there is a way back`, async (t) => {
  t.timeout(1_200_000);
  const work = temporaryDirectory(t);
  const bed = await SystemdBed.boot(t);
  const old = releasedPackage();
  copyFileSync(old, join(bed.shared, basename(old)));
  const next = basename(buildPackage({ work, output: bed.shared, revision: "2", compression: "none" }));

  // The bed has a Node of its own, which dpkg does not know of.
  const installOld = `dpkg --install --force-depends --force-downgrade /bed/${basename(old)}`;
  await bed.run(installOld);
  await bed.until("systemctl is-active tswarmd.service");
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}`);
  await bed.until("tsctl node ls | grep Ready");
  await bed.run(
    "tsctl network create shop; echo hidden | tsctl secret create word -; echo open | tsctl config create page -",
  );
  await bed.run(
    `tsctl service create --runtime process --name web --network shop --secret word --config page --publish 8080:80 -- node -e '${SERVER}'`,
  );
  const ask = `curl --silent --fail --max-time 5 http://${BED_ADDRESS}:8080`;
  const process = await bed.until(ask);
  const state = await stateOf(bed);
  writeFileSync(join(bed.shared, "client"), CLIENT);
  await bed.run("systemd-run --quiet --unit=client bash /bed/client");

  const isWell = async (what: string) => {
    await bed.until("systemctl is-active tswarmd.service tswarm-manager.service && tsctl node ls | grep -q Ready");
    t.is(await bed.until(ask), process, `${what}: the same process`);
    // A later version may add fields.
    t.like(await stateOf(bed), state, `${what}: the same state`);
  };
  await bed.run(`dpkg --install /bed/${next}`);
  await isWell("after the upgrade");
  await bed.run("tsctl service update --label-add seen=new web");
  state.objects[0] = { ...state.objects[0], labels: { seen: "new" } };
  await bed.run("touch /bed/enough; while systemctl is-active --quiet client; do sleep 0.1; done");
  const requests = readFileSync(join(bed.shared, "requests"), "utf8").trim().split("\n");
  t.true(requests.length > 20);
  t.deepEqual(
    requests.filter((line) => line !== "ok"),
    [],
  );

  await bed.run(installOld);
  await isWell("after the way back");

  await bed.run(`dpkg --install /bed/${next}`);
  await isWell("after the second upgrade");
});
