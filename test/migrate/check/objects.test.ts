import test from "ava";
import { Cluster, Network, Secret } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { objectFindings } from "../../../src/migrate/check/objects.js";
import type { Survey } from "../../../src/migrate/survey.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { DOCKER_HOSTS, lines, survey, TSWARM_HOSTS, volume, type Workload } from "../surveys.js";

const network = (name: string, driver: string, more: object = {}, labels = {}) =>
  Network.fromPartial({ id: name, spec: { annotations: { name, labels }, driverConfig: { name: driver }, ...more } });
const NETWORKS = [network("shop", "overlay"), network("bridge", "bridge", {}, { [PREDEFINED_LABEL]: "true" })];
const withObjects = (more: Partial<Survey>) => survey([], DOCKER_HOSTS, more);
const withService = (workload: Workload) => survey([workload], DOCKER_HOSTS, { networks: NETWORKS });
const publishing = (port: object) => ({ spec: { endpoint: { ports: [{ targetPort: 80, ...port }] } } });
const subnets = (...texts: readonly string[]) => ({ ipam: { configs: texts.map((subnet) => ({ subnet })) } });
const SOCKET = volume("/var/run/docker.sock", { type: MountType.BIND });
const IN_STACK = { labels: { "com.docker.stack.namespace": "shop" } };
const PRIVILEGED = { container: { labels: { "com.tswarm.privileged": "true" } } };

const CASES: readonly (readonly [string, Survey, RegExp])[] = [
  ["an ordinary service", withService({ mounts: [volume("data")], task: { networks: [{ target: "shop" }] } }), /^$/],
  ["FIPS", withObjects({ cluster: Cluster.fromPartial({ fips: true }) }), /^refusal cluster: .*FIPS/],
  ["Windows", survey([], ["a leader", "w windows"]), /^refusal host w: the host runs windows/],
  ["dsr", withObjects({ networks: [network("fast", "", { driverConfig: { options: { dsr: "" } } })] }), /^$/],
  ["another driver", withObjects({ networks: [network("lan", "weave")] }), /^refusal network lan: .*"weave"/],
  [
    "macvlan",
    withObjects({ networks: [network("lan", "macvlan", { configFrom: { $case: "network", value: "c" } })] }),
    /^$/,
  ],
  [
    "ipvlan with a subnet that Docker has ignored",
    withObjects({ networks: [network("lan", "ipvlan", subnets("10.1.0.0/24"))] }),
    /^refusal network lan: it uses ipvlan settings outside of a configuration/,
  ],
  [
    "an ingress network that only its label marks",
    withObjects({ networks: [network("ingress", "overlay", {}, { "com.docker.swarm.internal": "true" })] }),
    /^refusal network ingress: .*create it again with --ingress/,
  ],
  [
    "two subnets",
    withObjects({ networks: [network("wide", "overlay", subnets("10.1.0.0/24", "10.2.0.0/24"))] }),
    /^refusal network wide: .*only one IPv4 subnet/,
  ],
  [
    "encryption that only Docker reads as on",
    withObjects({ networks: [network("safe", "", { driverConfig: { options: { encrypted: "false" } } })] }),
    /^refusal network safe: .*encrypted=false/,
  ],
  [
    "a secret driver",
    withObjects({
      secrets: [Secret.fromPartial({ spec: { annotations: { name: "key" }, driver: { name: "vault" } } })],
    }),
    /^refusal secret key: .*vault/,
  ],
  [
    "a plugin service",
    withService({ task: { runtime: { $case: "generic", value: { kind: "plugin" } } } }),
    /^refusal service db: .*"plugin"/,
  ],
  [
    "a cluster volume behind a lesser problem",
    withService({ mounts: [volume("a", { target: "relative" }), volume("b", { type: MountType.CLUSTER })] }),
    /^refusal service db: cluster volumes[^\n]*$/,
  ],
  [
    "the bridge beside an overlay",
    withService({ task: { networks: [{ target: "shop" }, { target: "bridge" }] } }),
    /^refusal service db: a service on network bridge cannot join other networks/,
  ],
  ["a port of the cluster", withService(publishing({ publishedPort: 7946 })), /^refusal service db: port 7946\/tcp/],
  [
    "a host-mode port without a number",
    withService(publishing({ publishMode: PublishMode.HOST })),
    /^refusal service db: port 80 in host mode/,
  ],
  ["what no engine starts either", withService({ container: { dir: "work" } }), /^warning service db: .*'work'/],
  [
    "a setting without effect",
    withService({ task: { networks: [{ target: "shop", driverAttachmentOpts: { speed: "1" } }] } }),
    /^warning service db: the driver option speed/,
  ],
  ["Traefik", withService({ mounts: [SOCKET] }), /^warning service db: .*get tswarm's socket instead[^\n]*$/],
  [
    "swarm-cronjob",
    withService({ on: ["a"], mounts: [SOCKET], container: { image: "crazymax/swarm-cronjob:1.14" } }),
    /\nwarning service db: .*"tsctl job cronjob-labels on"$/,
  ],
  [
    "a label that Docker has ignored",
    withService(PRIVILEGED),
    /^warning service db: .*privileged mode.*prevents a return/,
  ],
  [
    "a stack, whose file may have keys that Docker has ignored",
    withService(IN_STACK),
    /^warning stack shop: .*"tsctl stack diff".*\n.*--apply-ignored-keys: .*oom_score_adj\n.*--allow-privileges: privileged/,
  ],
  ["a stack under tswarm's managers", survey([IN_STACK], [...TSWARM_HOSTS, "d"]), /^$/],
  ["such a label under tswarm's managers", survey([PRIVILEGED], [...TSWARM_HOSTS, "d"]), /^$/],
  [
    "a label that would close all ports",
    withService({ ...publishing({ publishedPort: 80 }), labels: { "tswarm.publish-on": "127.0.0.1:81" } }),
    /^refusal service db: .*close all the service's published ports.*tswarm.publish-on/,
  ],
  [
    "a list that would allow nothing",
    withService({ labels: { "tswarm.allow-to": "example" } }),
    /^refusal service db: .*allows no address.*tswarm.allow-to/,
  ],
];

for (const [title, objects, expected] of CASES) {
  test(`objects with ${title}`, (t) => void t.regex(lines(objectFindings(objects)), expected));
}
