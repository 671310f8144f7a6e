/** Moves an owner and its sidecar with their volumes, between real engines. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { running, withCluster } from "./with-cluster.js";

const NAMES = ["shop_vpn", "shop_app"];
const WRITER = {
  image: "box:1",
  pull_policy: "never",
  command: ["sh", "-c", "echo started >>/data/log; trap exit TERM; touch /up; sleep 1000000 & wait"],
  healthcheck: { test: "test -e /up", interval: "1s", start_period: "60s" },
};
const STACK = {
  services: {
    vpn: { ...WRITER, volumes: ["keys:/data"] },
    app: { ...WRITER, volumes: ["rows:/data"], network_mode: "service:vpn" },
  },
  volumes: { keys: {}, rows: {} },
};

test("a drain and a move of one volume take both services along, with one restart each", async (t) => {
  await withCluster(t, "sv", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    const control = (line: string) => cluster.controlMeanwhile(line.split(" "));
    const check = (host: string, starts: number) => {
      for (const name of NAMES) {
        t.is(running(cluster, name)[0]?.node, host);
        t.is(cluster.control(["exec", name, "cat", "/data/log"]), "started\n".repeat(starts));
      }
    };
    await cluster.engines.load(makeImage({ tags: ["box:1"] }));
    const file = join(cluster.directory, "compose.yaml");
    writeFileSync(file, JSON.stringify(STACK));
    await control("node update --availability pause host1");
    await control(`stack deploy --resolve-image never -c ${file} shop`);
    await control("node update --availability active host1");

    await control("node update --availability drain --move-volumes host2");
    check("host1", 2);
    await control("node update --availability active host2");
    await control("volume move shop_rows --to host2");
    check("host2", 3);
  });
});
