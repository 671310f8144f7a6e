/** Tests a stack of containers, with the Compose features that need a Docker Engine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../../scripts/fabric/image.js";
import { execute } from "../../cli/run.js";
import { sharedCluster } from "../../cluster/shared-cluster.js";

const withCluster = sharedCluster("sc", { hosts: ["host1"], engines: {}, timeoutMs: 120_000 });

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

test.serial(
  "containers start in order, with volumes, secrets and configs, and nothing differs afterwards",
  async (t) => {
    await withCluster(t, async (cluster) => {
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
  },
);

const REPORT =
  "grep -E ' /(dev/shm|mnt) ' /proc/mounts; stat -c %n:%u:%g:%a /dev/shm /mnt; echo links $(ls /sys/class/net); " +
  "echo routes $(grep -c '^[a-z0-9]*.00000000' /proc/net/route); exec sleep 1000000";
const KEYS = `
x-reports: &reports
  command: [sh, -c, "${REPORT.replaceAll("$", "$$$$")}"]
  stop_signal: SIGKILL
services:
  memory: &memory
    <<: *reports
    image: stack:1
    shm_size: 200m
    tmpfs: /mnt:uid=1234,gid=77,mode=750
    deploy: { restart_policy: { condition: always } }
  process: { <<: *memory, x-tswarm-process: true }
  host: { <<: *reports, image: stack:1, network_mode: host, ports: ["8080:80"] }
  none: { <<: *reports, image: stack:1, network_mode: none }
`;

test.serial("shm_size, the owner of a tmpfs and network modes take effect", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["stack:1"] }));
    const file = join(cluster.directory, "compose.yaml");
    writeFileSync(file, KEYS);
    const stack = (command: string) =>
      execute(["-s", cluster.socket, "stack", command, "--resolve-image", "never", "-c", file, "keys"]);
    const { status, stderr } = await stack("deploy");
    t.is(status, 0, stderr);
    const report = async (name: string): Promise<string> => {
      const logs = () => cluster.control(["service", "logs", "--raw", `keys_${name}`]);
      await cluster.until(`${name} has reported`, () => /routes \d/.test(logs()));
      return logs();
    };
    for (const name of ["memory", "process"]) {
      const text = await report(name);
      t.regex(text, /\/dev\/shm tmpfs .*noexec.*size=204800k/);
      t.regex(text, /\/mnt tmpfs .*noexec/);
      t.regex(text, /\/dev\/shm:0:0:1777\n\/mnt:1234:77:750\n[\s\S]*routes 1/);
    }
    t.regex(await report("host"), /links .*tswarm0/);
    t.regex(await report("none"), /links eth0 lo\nroutes 0/);
    t.regex((await stack("diff")).stderr, /nothing to change/);
  });
});
