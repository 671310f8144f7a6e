/** Tests that what a client has read with hidden values is never stored, and that its changes of images keep the real ones. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ControlService, UpdateServiceRequest } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { newlyHiddenPlaces, previousReleaseSpec, withStoredValues } from "../../../src/model/secrets/stored-values.js";
import { viewerSpec } from "../../../src/model/secrets/viewer-forms.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { containerOf } from "../../../src/model/workload.js";
import { composeFile, plantedProject } from "../../cli/planted-project.js";
import { execute } from "../../cli/run.js";

const image = (digit: number): string => `registry.test/app@sha256:${String(digit).repeat(64)}`;

async function start(t: ExecutionContext) {
  t.timeout(300_000);
  const { cluster, file, succeed } = await plantedProject(t);
  writeFileSync(file, composeFile("planted2"));
  const client = async (name: string, flags: string) => {
    const certificate = join(cluster.dir, `${name}.pem`);
    await succeed(`cluster client-certificate ${flags} -o ${certificate} ${name}`);
    const env = { TSWARM_HOST: `127.0.0.1:${cluster.manager.remotePort}`, TSWARM_CERTIFICATE: certificate };
    return async (line: string, expected = 0): Promise<string> => {
      const { status, stdout, stderr } = await execute(line.split(" "), { ...env, COMPOSE_FILE: file });
      t.is(status, expected, `${line}: ${stderr}`);
      t.notRegex(stdout + stderr, /planted/, line);
      return oneLine(stdout + stderr);
    };
  };
  const service = (name: string) => cluster.manager.store.view((read) => read.find("service", "name", name))[0]!;
  return { cluster, file, succeed, client, service };
}

test("a pipeline changes images and rolls them back, and all values stay", async (t) => {
  const { cluster, file, succeed, client, service } = await start(t);
  const pipeline = await client("ci", "--stack shop");
  const [web, cache] = [service("shop_web"), service("shop_cache")];
  t.regex(await pipeline("up --images-only --strict --verify 0s"), /nothing to change/);
  t.is(service("shop_web").specVersion!.index, web.specVersion!.index);

  writeFileSync(
    file,
    composeFile("planted2", image(1)).replace(/(?<="cache":\{"image":")[^"]+/, containerOf(cache.spec!.task)!.image),
  );
  await pipeline("up --images-only --strict --verify 0s --timeout 100s");
  t.is(service("shop_cache").specVersion!.index, cache.specVersion!.index);
  t.regex(await succeed("up --verify 0s"), /^$|nothing to change/);

  await pipeline(`service update --verify 0s --image ${image(2)} shop_cache`);
  t.deepEqual(containerOf(service("shop_cache").spec!.task), { ...containerOf(cache.spec!.task), image: image(2) });
  await pipeline("service rollback --verify 0s shop_cache");
  t.deepEqual(containerOf(service("shop_cache").spec!.task), containerOf(cache.spec!.task));
  t.deepEqual(containerOf(service("shop_web").spec!.task), { ...containerOf(web.spec!.task), image: image(1) });
  const stored = cluster.manager.store.view((read) => [...read.all("service"), ...read.all("task")]);
  t.notRegex(JSON.stringify(stored.map(({ spec }) => spec)), /hidden/);
});

test("no answer tells a right guess from a wrong one", async (t) => {
  const { file, succeed, client } = await start(t);
  const [pipeline, reader] = [await client("ci", "--stack shop"), await client("guest", "--read-only")];
  // Stored variables would end a plain `up` earlier.
  await succeed("env rm KEY");
  const answers = async (value: string): Promise<readonly string[]> => {
    writeFileSync(file, composeFile(value).replace(`"content":"${value}"`, '"content":"planted2"'));
    return [
      await pipeline(`service update -d --env-add KEY=${value} shop_web`, 1),
      await pipeline("up --dry-run", 1),
      await pipeline("up --images-only --dry-run"),
      await reader("up --dry-run", 1),
      await reader(`service plan --env-add KEY=${value} shop_web`),
    ];
  };
  const right = await answers("planted2");
  t.deepEqual(await answers("planted0"), right);
  t.regex(right[0]!, /cannot change the setting "env KEY"/);
  t.regex(right[1]!, /cannot compare your files with service shop_\w+, .* add --images-only/);
  t.regex(right[4]!, /0 unchanged, 1 replaced/);
  t.regex(await reader("service plan --replicas 1 shop_web"), /1 unchanged, 0 replaced/);
  // Both versions of this service have the same hidden form.
  t.regex(await pipeline("service rollback -d shop_cache", 1), /cannot change the settings? /);
});

test("full access cannot store a hidden form, and each form leads back to its specification", async (t) => {
  const { cluster, service } = await start(t);
  for (const { id, meta, spec } of ["shop_web", "shop_cache", "worker"].map(service)) {
    t.deepEqual(newlyHiddenPlaces(spec!, undefined), []);
    for (const seen of [viewerSpec(spec!), previousReleaseSpec(spec!)]) t.deepEqual(withStoredValues(seen, spec), spec);
    const hidden = viewerSpec(spec!);
    const update = {
      ...UpdateServiceRequest.fromPartial({ serviceId: id, serviceVersion: meta!.version }),
      spec: hidden,
    };
    const copy = { ...hidden, annotations: { ...hidden.annotations!, name: "copy" } };
    const message = /would get the word \(hidden\) as its .*(command|args)/;
    await t.throwsAsync(cluster.call(ControlService.updateService, update), { message });
    await t.throwsAsync(cluster.call(ControlService.createService, { spec: copy }), { message });
  }
});
