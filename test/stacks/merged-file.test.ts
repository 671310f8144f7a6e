/** `tsctl stack config` writes a file that means the same as those that it was made of. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { parse } from "yaml";
import { loadStack, type StackRequest } from "../../src/stacks/compose/load.js";
import { fileText, mergedFile } from "../../src/stacks/merged-file.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { deployByDocker, hasDockerClient } from "./docker-client.js";

const withDocker = (await hasDockerClient()) ? test : test.skip;

const FILES: Readonly<Record<string, string>> = {
  "/a.yaml": `
services:
  web:
    image: nginx:\${TAG}
    environment: { PRICE: "5$$", VERSION: 1.10, PORT: 080, ON: yes }
    command: ["echo", "$$HOME"]
    deploy: { replicas: 2 }
    configs: [{ source: site, mode: 0440 }]
configs: { site: { content: "a $$b" } }`,
  "/b.yaml": "services: { web: { environment: { MORE: '1' }, deploy: { replicas: 3 } } }",
};

test("the merged file deploys the same stack, without the variables", (t) => {
  const load = (files: readonly string[], env: Readonly<Record<string, string>>, more: typeof FILES = {}) => ({
    name: "shop",
    files,
    env,
    directory: "/",
    readFile(path: string) {
      const text = { ...FILES, ...more }[path];
      if (text === undefined) throw Object.assign(new Error("no such file"), { code: "ENOENT" });
      return Buffer.from(text);
    },
  });
  const request = load(["/a.yaml", "/b.yaml"], { TAG: "1.27" });
  const text = fileText(mergedFile(request));
  t.regex(text, /^name: shop$/m);
  t.regex(text, /image: nginx:1.27$/m);
  t.deepEqual(loadStack(load(["/c.yaml"], {}, { "/c.yaml": text })), loadStack(request));
});

test("readers of YAML 1.1 and 1.2 read the same", (t) => {
  const content = {
    ports: ["22:22", "8080:80", "1_000"],
    environment: { ON: "yes", off: "n", MODE: "0440", DAY: "2001-12-14", BITS: "0b11", COUNT: 5, "22:22": true },
  };
  const text = fileText(content);
  t.deepEqual(parse(text, { version: "1.1" }), content);
  t.deepEqual(parse(text, { version: "1.2" }), content);
  t.regex(text, /- 8080:80$/m, "without quotes where nobody needs them");
});

function requestOf(files: Readonly<Record<string, string>>, names: readonly string[]): StackRequest {
  const readFile = (path: string): Buffer => {
    if (!Object.hasOwn(files, path)) throw Object.assign(new Error("no such file"), { code: "ENOENT" });
    return Buffer.from(files[path]!);
  };
  return { files: names, env: {}, directory: "/", readFile };
}

/** Each value here is of a type that Docker refuses, or becomes one by merging. */
const LOOSE = {
  "/a.yaml": `
version: 3.8
include: [db/c.yaml]
services:
  web:
    image: nginx
    command: [sleep, 60, 60]
    entrypoint:
    user: 1000
    tty: yes
    environment: { DEBUG: true, PORT: 80 }
    labels: { traefik.enable: true }
    depends_on: [db]
    cap_add: [NET_ADMIN]
    ports: ["80:80", { target: "81", published: "\${PORT:-8081}" }]
    volumes: ["/one:/data", { type: tmpfs, target: /tmp, tmpfs: { size: 1m } }]
    secrets: [{ source: key, mode: 0444, uid: 1000 }]
    configs: [{ source: site, mode: "0400" }]
    ulimits: { nofile: { soft: "10", hard: "20" }, nproc: "30" }
    healthcheck: { test: [CMD, true], retries: "3" }
    deploy:
      replicas: "\${REPLICAS:-2}"
      update_config: { max_failure_ratio: 0.50 }
      resources: { limits: { cpus: 0.5, memory: 67108864 } }
secrets: { key: { external: yes } }
configs: { site: { external: true } }`,
  "/b.yaml": 'services: { web: { depends_on: [db], cap_add: [NET_ADMIN], ports: ["80:80"], volumes: ["/two:/data"] } }',
  "/db/c.yaml": "services: { db: { image: postgres, volumes: ['./data:/data:ro'] } }",
};

test("a merged file with included files deploys the same stack", (t) => {
  const request = requestOf(LOOSE, ["/a.yaml", "/b.yaml"]);
  const merged = requestOf({ "/merged.yaml": fileText(mergedFile(request)) }, ["/merged.yaml"]);
  t.deepEqual(loadStack({ ...merged, name: "shop" }), loadStack({ ...request, name: "shop" }));
});

withDocker("Docker accepts the merged file, and reads the same values", async (t) => {
  t.timeout(120_000);
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "merged.yaml"), fileText(mergedFile(requestOf(LOOSE, ["/a.yaml", "/b.yaml"]))));
  const { services } = await deployByDocker("shop", [join(folder, "merged.yaml")]);
  const container = services.get("shop_web")?.TaskTemplate.ContainerSpec;
  t.like(container, { Args: ["sleep", "60", "60"], Env: ["DEBUG=true", "PORT=80"], TTY: true });
  t.deepEqual([container.Secrets[0].File.Mode, container.Configs[0].File.Mode], [0o444, 0o400]);
});
