/** Where `up` puts new volumes, and what it says of the data that the nodes have already. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ProjectContainer } from "../../../src/api/generated/tswarm/v1/compose_projects.js";
import type { Application } from "../projects/application.js";
import { RealStorage } from "../projects/storage.js";
import { type File, pulled } from "./files.js";
import { scenario } from "./shop.js";

const mounting = (...names: readonly string[]) => ({ ...pulled("v1"), volumes: names.map((one) => `${one}:/${one}`) });

scenario("volumes that a later service needs together get one node, also from separate commands", async (t, shop) => {
  const file: File = {
    services: { db: mounting("rows"), files: mounting("uploads"), backup: mounting("rows", "uploads") },
    volumes: { rows: {}, uploads: {} },
  };
  for (const name of ["db", "files"]) t.like(await shop.up(file, name), { status: 0, started: `${name} v1` });
  const whole = await shop.up(file, "--timeout", "30s");
  t.like(whole, { status: 0, started: "backup v1" }, whole.output);
  t.regex(whole.output, /^plan: create backup; keep db, files$/m);
});

// The simulated hosts share a file system, so each of them has a folder at the project's path.
scenario("a takeover does not ask which node's folder it is to use", async (t, shop) => {
  const { site } = shop;
  const directory = join(site.directory, site.stack);
  const source = join(directory, "data");
  mkdirSync(source);
  writeFileSync(join(source, "rows"), "1\n");
  const storages = site.hosts.map((host) => {
    host.storage = new RealStorage(site, host, { start() {}, stop() {} } as never as Application);
    return host.storage as RealStorage;
  });
  storages[0]!.composeUp([
    ProjectContainer.fromPartial({
      ...{ id: "web", name: "shop-web-1", service: "web", directory, restart: "always" },
      ...{ image: "app:v1", imageId: `sha256:${"1".repeat(64)}`, imageNames: ["app:v1"] },
      mounts: [{ source, target: "/data", isWritable: true }],
      env: ["SERVICE=web"],
    }),
  ]);
  const file: File = { services: { web: { ...pulled("v1"), restart: "always", volumes: ["./data:/data"] } } };
  for (const flag of ["--dry-run", "--take-over"]) {
    const { status, output } = await shop.up(file, flag);
    t.is(status, 0, output);
    t.notRegex(output, /would wait|several copies/);
  }
  t.deepEqual(
    site.hosts.map(({ running }) => running.length),
    [1, 0, 0],
  );
});
