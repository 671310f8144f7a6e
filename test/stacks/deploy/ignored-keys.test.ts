/** Tests the keys that were ignored so far: what they become, and when an existing service gains them. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { RestartPolicy_RestartCondition as Condition } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { IGNORED_BY_DOCKER } from "../../../src/model/stacks/ignored-by-docker.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { readWorkload } from "../../../src/model/workload.js";
import { ignoredKeys } from "../../../src/stacks/deploy/ignored-keys.js";
import { mergedFile } from "../../../src/stacks/merged-file.js";
import { execute } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { deployByDocker, hasDockerClient, hasRecentClient } from "../docker-client.js";
import { deployed, EMPTY, shop } from "./shop.js";

const withDocker = (await hasDockerClient()) ? test : test.skip;

const file = (keys: string) =>
  `services: { web: { image: a, ${keys} } }\nnetworks: { back: {}, node: { external: true, name: host } }`;

/** Keys, and the networks, the number of ports and the warning that follow. */
const MODES: readonly (readonly [keys: string, networks: string, ports: number, warning: RegExp])[] = [
  ["network_mode: host", "host", 0, /^$/],
  ["network_mode: host, ports: ['80:80']", "host", 0, /ports have no effect with "network_mode: host"/],
  ["network_mode: host, networks: [node], ports: [{ target: 80, mode: host }]", "host", 1, /^$/],
  ["network_mode: none, networks: []", "shop_web-none", 0, /^$/],
  ["network_mode: bridge, ports: ['80:80']", "shop_default", 1, /no effect in a cluster: network_mode: bridge/],
  ["network_mode: '', shm_size: '', runtime: nvidia", "shop_default", 0, /in a cluster: runtime \(in web\)$/],
  ["shm_size: 1g, tmpfs: /dev/shm", "shop_default", 0, /shm_size beside a mount at \/dev\/shm/],
];

for (const [keys, networks, ports, warning] of MODES) {
  test(`${keys}: on ${networks}`, (t) => {
    const stack = shop(file(keys));
    const { spec, newKeys = [] } = stack.services[0]!;
    t.is(spec.task?.networks.map(({ target }) => target).join(), networks);
    t.is([...stack.networks.map((one) => one.annotations?.name), ...stack.external.networks].join(), networks);
    t.is(spec.endpoint?.ports.length, ports);
    t.regex(stack.warnings.join("\n"), warning);
    t.false(newKeys.some(({ refusal }) => refusal));
  });
}

const REFUSED: readonly (readonly [keys: string, reason: RegExp])[] = [
  [
    "network_mode: 'service:vpn'",
    /network_mode: "service:vpn" names a service that is not in this file, .*not go through vpn/,
  ],
  ["network_mode: 'container:vpn'", /not go through vpn/],
  ["network_mode: lan", /list other networks under "networks:"/],
  ["network_mode: host, networks: [back]", /cannot be combined with networks/],
  ["network_mode: none, ports: [80]", /cannot be combined with ports/],
  ["network_mode: none, deploy: { labels: { tswarm.http.host: example.org } }", /an HTTPS route/],
  ["network_mode: host, ports: ['127.0.0.1:80:80']", /would open the ports on all addresses/],
  ["network_mode: host, x-tswarm-process: true, command: a", /only for containers/],
  ["shm_size: much", /"much" is not a size/],
  ["volumes_from: [db]", /data would be lost/],
  ["volume_driver: nfs", /data would stay on the node/],
  ["runtime: runsc", /without that runtime's isolation/],
];

for (const [keys, reason] of REFUSED) {
  test(`${keys} is refused for a new service only`, (t) => {
    const stack = shop(file(keys));
    t.regex(stack.services[0]?.newKeys?.[0]?.refusal ?? "", reason);
    t.regex(stack.warnings.join("\n"), reason);
    t.is(ignoredKeys(stack, EMPTY, () => true).length, 0);
    t.regex(
      ignoredKeys(stack, deployed(stack), () => false)[0]!.warning,
      /service shop_web is already deployed without \w+, and keeps running that way/,
    );
  });
}

const SCRATCH = "volumes: [{ type: tmpfs, target: /scratch }]";
/** The keys that a service has, those of the file, and those that stay ignored for a service of tswarm's and for one of Docker's. */
const GAINS: readonly (readonly [before: string, after: string, own: string, migrated: string])[] = [
  ["", "shm_size: 1g, network_mode: none", "network_mode,shm_size", "network_mode,shm_size"],
  ["shm_size: 1g, network_mode: none", "shm_size: 2g, network_mode: host", "", ""],
  ["networks: [node]", "network_mode: host", "", ""],
  ["network_mode: none", "network_mode: 'service:vpn'", "", ""],
  ["volumes: [{ type: tmpfs, target: /dev/shm }]", "shm_size: 1g", "", ""],
  [SCRATCH, `${SCRATCH}, tmpfs: /run, oom_score_adj: 5`, "", "tmpfs,oom_score_adj"],
  ["tmpfs: /run, oom_score_adj: 5", "tmpfs: /tmp, oom_score_adj: 6", "", ""],
  ["", "shm_size: 0, oom_score_adj: 0, tmpfs: []", "", ""],
];

for (const [before, after, ...expected] of GAINS) {
  test(`from "${before}" to "${after}"`, (t) => {
    const stack = shop(file(after));
    const live = deployed(shop(file(before)));
    const keysOf = (isMigrated: boolean) => ignoredKeys(stack, live, () => isMigrated).map(({ key }) => key);
    t.deepEqual([keysOf(false).join(), keysOf(true).join()], expected);
  });
}

for (const [word, own, condition] of [
  ["always", "any", Condition.ANY],
  ["unless-stopped", "any", Condition.ANY],
  ["no", "none", Condition.NONE],
] as const) {
  test(`the restart condition ${word} is ${own}`, (t) => {
    const text = file(`deploy: { restart_policy: { condition: ${word} } }`);
    t.is(shop(text).services[0]?.spec.task?.restart?.condition, condition);
    const readFile = (path: string) => Buffer.from(path === "/a.yaml" ? text : "");
    t.like(mergedFile({ files: ["/a.yaml"], env: {}, directory: "/", readFile }), {
      services: { web: { deploy: { restart_policy: { condition: own } } } },
    });
  });
}

function written(t: ExecutionContext, text: string): string {
  const path = join(temporaryDirectory(t), "compose.yaml");
  writeFileSync(path, text);
  return path;
}

test("an existing service gains a key only with the flag, and then keeps it", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const web = () => store.view((read) => read.all("service"))[0]!;
  const targets = () => readWorkload(web().spec?.task).settings.mounts.map(({ target }) => target);
  const deploy = (keys: string, ...flags: readonly string[]) => {
    const own = ["--resolve-image", "never", "--detach", "-c", written(t, file(keys))];
    return execute(["-s", cluster.socket, "stack", "deploy", ...own, ...flags, "shop"]);
  };
  const VPN = "network_mode: 'service:vpn'";
  const refused = await deploy(VPN);
  t.is(refused.status, 1);
  t.regex(
    oneLine(refused.stderr),
    /^tsctl: nothing was changed: .*compose.yaml:1: services.web.network_mode: [^\n]*\n$/,
  );
  t.is(web(), undefined!);

  t.is((await deploy("ports: ['80:80']")).status, 0);
  const { spec } = web();
  const KEYS = "ports: ['80:80'], shm_size: 1g, network_mode: host";
  for (const [keys, warning] of [
    [
      KEYS,
      /^(?:tsctl: warning: service shop_web keeps running without \w+, .*--apply-ignored-keys.*\n){2}nothing to change/,
    ],
    [
      `ports: ['80:80'], ${VPN}`,
      /^tsctl: warning: .*not go through vpn.*already deployed without network_mode, and keeps running that way\nnothing to change/,
    ],
  ] as const) {
    const { status, stderr } = await deploy(keys);
    t.is(status, 0);
    t.regex(oneLine(stderr), warning);
    t.is(web().spec, spec);
  }
  t.is((await deploy(VPN, "--apply-ignored-keys")).status, 1);
  t.is((await deploy(KEYS, "--apply-ignored-keys")).status, 0);
  t.deepEqual([targets(), web().spec?.endpoint?.ports], [["/dev/shm"], []]);
  t.regex(
    oneLine((await deploy(KEYS)).stderr),
    /^tsctl: warning: service web: ports have no effect.*\nnothing to change/,
  );
  t.is((await deploy("tmpfs: /run")).status, 0);
  t.deepEqual(targets(), ["/run"], "a service of tswarm's needs no flag for what only Docker ignores");

  // As after a migration, the service is older than the first term of tswarm's leader.
  await store.update((tx) => tx.remove("extension", PINS.kind));
  t.regex(
    oneLine((await deploy("tmpfs: /run, oom_score_adj: 5")).stderr),
    /without oom_score_adj.*\nnothing to change/,
  );
  await store.update((tx) => addExtension(tx, PINS.kind));
  t.regex(
    oneLine((await deploy("tmpfs: /run, oom_score_adj: 5")).stderr),
    /without oom_score_adj.*\nnothing to change/,
  );
});

const BIND = "type: bind, source: /a, target: /a";
/** For each key of the list, a service with it, and the same without it. dockerd drops the consistency, and not its client. */
const SAMPLES: Readonly<Record<string, readonly [keys: string, without?: string]>> = {
  network_mode: ["network_mode: none"],
  shm_size: ["shm_size: 1g"],
  tmpfs: ["tmpfs: /run"],
  oom_score_adj: ["oom_score_adj: 5"],
  privileged: ["privileged: true"],
  devices: ["devices: [/dev/fuse]"],
  security_opt: ["security_opt: ['seccomp=unconfined']"],
  depends_on: ["depends_on: [s0]"],
  "no-new-privileges": ["security_opt: ['no-new-privileges']"],
  "the address of a port": ["ports: ['127.0.0.1:80:80']", "ports: ['80:80']"],
  "volumes.bind.create_host_path": [
    `volumes: [{ ${BIND}, bind: { create_host_path: true } }]`,
    `volumes: [{ ${BIND}, bind: {} }]`,
  ],
  "volumes.bind.recursive": [
    `volumes: [{ ${BIND}, bind: { recursive: disabled } }]`,
    `volumes: [{ ${BIND}, bind: {} }]`,
  ],
  "volumes.tmpfs.mode": [
    "volumes: [{ type: tmpfs, target: /a, tmpfs: { size: 1, mode: 0700 } }]",
    "volumes: [{ type: tmpfs, target: /a, tmpfs: { size: 1 } }]",
  ],
  "volumes.volume.labels": [
    "volumes: [{ type: volume, source: data, target: /a, volume: { labels: { a: b } } }]",
    "volumes: [{ type: volume, source: data, target: /a, volume: {} }]",
  ],
};

withDocker("docker drops the listed keys, and tswarm does not", async (t) => {
  t.timeout(120_000);
  const listed = IGNORED_BY_DOCKER.flatMap(({ keys }) => keys).filter((key) => key !== "volumes.consistency");
  t.deepEqual(listed, Object.keys(SAMPLES));
  const texts = [0, 1].map((side) => {
    const services = Object.values(SAMPLES).map((sample, at) => `s${at}: { image: a, ${sample[side] ?? ""} }`);
    return `services: { ${services.join(", ")} }\nvolumes: { data: {} }`;
  });
  // Earlier clients refuse a file with this key.
  const accepted = (await hasRecentClient()) ? texts : texts.map((text) => text.replace("oom_score_adj: 5", ""));
  const [sent, plain] = await Promise.all(accepted.map((text) => deployByDocker("shop", [written(t, text)])));
  t.deepEqual(Object.fromEntries(sent!.services), Object.fromEntries(plain!.services));
  const [ours, without] = texts.map((text) => shop(text).services.map(({ spec, dependsOn }) => ({ spec, dependsOn })));
  for (const [at, key] of listed.entries()) t.notDeepEqual(ours![at], without![at], key);
});
