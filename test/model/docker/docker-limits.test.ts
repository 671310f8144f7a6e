import test from "ava";
import { Network } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { type DockerLimit, networkLimits } from "../../../src/model/docker/docker-limits.js";

type Labels = Readonly<Record<string, string>>;

function service(labels: Labels, container: object = {}, constraints: readonly string[] = []): ServiceSpec {
  return ServiceSpec.fromPartial({
    annotations: { name: "web", labels },
    mode: { $case: "replicated", value: { replicas: 1 } },
    task: { runtime: { $case: "container", value: { image: "a", ...container } }, placement: { constraints } },
  });
}

const verdicts = (limits: readonly DockerLimit[]) =>
  limits.map(({ lackedBy, isHarmless }) => `${lackedBy} ${isHarmless ? "ignores" : "cannot"}`).join();

const SOCKET = { type: MountType.BIND, source: "/var/run/docker.sock", target: "/s" };
const VOLUME = { type: MountType.VOLUME, source: "data", target: "/d" };

test("a service is limited by what only tswarm has", (t) => {
  for (const [spec, expected] of [
    [service({ "traefik.enable": "true" }, { mounts: [SOCKET], capabilityAdd: ["NET_ADMIN"] }), ""],
    [service({ "tswarm.at-most-one": "false", "tswarm.load-balancer.algorithm": "round-robin" }), ""],
    [service({}, { labels: { "com.tswarm.privileged": "true" } }), "node cannot"],
    [service({}, { labels: { "com.tswarm.docker-socket.read-only": "true" }, mounts: [SOCKET] }), "node cannot"],
    [service({}, { mounts: [{ volumeOptions: { driverConfig: { name: "com.tswarm.image" } } }] }), "node cannot"],
    [service({ "tswarm.pre-start": "migrate" }), "manager cannot"],
    [service({ "tswarm.at-most-one": "true" }), "manager cannot"],
    [service({ "tswarm.backup.schedule": "@daily" }), "node cannot"],
    [service({ "tswarm.http.host": "shop.example.com", "tswarm.http.port": "80" }), "node cannot"],
    [service({ "tswarm.load-balancer.algorithm": "source-hash" }), "caller cannot"],
    [service({ "tswarm.load-balancer.prefer": "same-node" }), "caller ignores"],
    [service({ "tswarm.load-balancer.prefer": "any-node" }), ""],
    [service({ "tswarm.placement.strategy": "binpack", "tswarm.drain-timeout": "1m" }), "manager ignores,node ignores"],
    [service({}, {}, ["node.platform.arch == amd64"]), "manager cannot"],
    [service({}, { mounts: [VOLUME] }), "manager ignores"],
    [service({}, { mounts: [VOLUME] }, ["node.id==a"]), ""],
  ] as const) {
    t.is(verdicts(dockerLimitsOf({ spec }, FEATURES)), expected, JSON.stringify(spec));
  }
});

test("a network is limited where Docker would encrypt or allocate in another way", (t) => {
  const options = (given: Labels) => ({ spec: { driverConfig: { options: given } } });
  for (const [network, expected] of [
    [options({ encrypted: "" }), ""],
    [options({ encrypted: "true", encryption: "ipsec" }), ""],
    [options({ encryption: "ipsec" }), "node cannot"],
    [options({ encrypted: "", encryption: "wireguard" }), "node cannot"],
    [options({ encrypted: "false" }), "node cannot"],
    [{ spec: { ipv6Enabled: true } }, "node cannot"],
    [{ spec: { ipv6Enabled: true }, ipam: { configs: [{ subnet: "10.0.1.0/24" }] } }, ""],
  ] as const) {
    t.is(verdicts(networkLimits(Network.fromPartial(network))), expected, JSON.stringify(network));
  }
});
