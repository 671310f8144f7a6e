/** Tests a stack of containers, with the Compose features that need a Docker Engine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../../scripts/fabric/image.js";
import { execute } from "../../cli/run.js";
import { withCluster } from "../../cluster/with-cluster.js";

const FILE = `
services:
  db:
    image: stack:1
    command: sh -c "sleep 1; touch /data/ready; exec sleep 1000000"
    init: true
    stop_grace_period: 1s
    volumes: ["data:/data"]
    healthcheck: { test: test -e /data/ready, interval: 1s, start_period: 30s }
  web:
    image: stack:1
    command: sh -c "cat /run/secrets/key /site; ls /data; nslookup db; exec sleep 1000000"
    init: true
    stop_grace_period: 1s
    depends_on: { db: { condition: service_healthy } }
    volumes: ["data:/data:ro"]
    secrets: [key]
    configs: [site]
volumes: { data: {} }
secrets: { key: { environment: KEY } }
configs: { site: { content: "a site\\n" } }
`;

test("containers start in order, with volumes, secrets and configs, and nothing differs afterwards", async (t) => {
  await withCluster(t, "sc", { hosts: ["host1"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["stack:1"] }));
    const file = join(cluster.directory, "compose.yaml");
    writeFileSync(file, FILE);
    const stack = (command: string) => {
      const args = ["-s", cluster.socket, "stack", command, "--resolve-image", "never", "-c", file, "shop"];
      return execute(args, { KEY: "a key\n" });
    };
    const { status, stderr } = await stack("deploy");
    t.is(status, 0, stderr);
    t.regex(stderr, /web: waits for db to be healthy/);
    await cluster.until("web has written", () =>
      /a key\na site\nready\n[\s\S]*Address/.test(cluster.control(["service", "logs", "--raw", "shop_web"])),
    );
    t.regex((await stack("diff")).stderr, /nothing to change/);
  });
});
