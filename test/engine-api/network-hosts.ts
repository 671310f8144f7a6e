/** Hosts with engines for tests that use networks through `docker`, and an image whose server says who has answered whom. */
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { DockerCliUser } from "./docker-cli-user.js";

export const IMAGE = "who:1";
export const NO_ANSWER = "no answer";
/** Flags of `service create`. A task's hostname is like "web-host1". */
export const SERVICE_FLAGS =
  "--detach --no-resolve-image --update-parallelism 0 --update-monitor 1ms --hostname {{.Service.Name}}-{{.Node.Hostname}}";

const WHO = `#!/bin/sh
echo
echo $(hostname) $REMOTE_ADDR
`;

export function loadImage(cluster: Cluster): Promise<unknown> {
  const config = { Cmd: ["httpd", "-f", "-p", "0.0.0.0:80", "-h", "/www"], StopSignal: "SIGKILL" };
  return cluster.engines.load(makeImage({ tags: [IMAGE], files: { "/www/cgi-bin/who": WHO }, config }));
}

function userOn(t: ExecutionContext, cluster: Cluster, host: string): DockerCliUser {
  const { directory } = cluster;
  const DOCKER_HOST = `unix://${localSockets(cluster.socketOf(host)).docker}`;
  return new DockerCliUser(t, { PATH: process.env.PATH, HOME: directory, DOCKER_CONFIG: directory, DOCKER_HOST });
}

/**
 * Calls a server at "HOST" or "HOST:PORT".
 * @param seconds the time limit. The default suits a call that is repeated, or that must get no answer
 * @returns the server's hostname and the address that it has seen, or {@link NO_ANSWER}
 */
export type Caller = (target: string, seconds?: number) => Promise<string>;

function request(target: string, seconds = 1): readonly string[] {
  return ["sh", "-c", `busybox timeout ${seconds} busybox wget -qO- http://${target}/cgi-bin/who || echo ${NO_ANSWER}`];
}

export function fromHost(cluster: Cluster, host: string): Caller {
  return async (target, seconds) => cluster.run(host, request(target, seconds)).trim();
}

export function fromContainer(user: DockerCliUser, container: string): Caller {
  return (target, seconds) => user.docker(`exec ${container}`, { rest: request(target, seconds) });
}

/** Waits until a service has a container on the user's host, and returns its id. */
export async function containerOf(user: DockerCliUser, service: string): Promise<string> {
  const list = `ps -q --filter label=com.docker.swarm.service.name=${service}`;
  await user.until(list, /^\w+\n$/);
  return user.docker(list);
}

export async function addressOn(user: DockerCliUser, container: string, network: string): Promise<string> {
  const inspect = `inspect --format {{.NetworkSettings.Networks.${network}.IPAddress}} ${container}`;
  await user.until(inspect, /^\d/);
  return user.docker(inspect);
}

/** Calls a target until each of the patterns has matched an answer. */
async function untilAnswered(
  cluster: Cluster,
  call: Caller,
  target: string,
  ...patterns: readonly RegExp[]
): Promise<void> {
  const answers = new Set<string>();
  const isComplete = async (): Promise<boolean> => {
    answers.add(await call(target));
    return patterns.every((pattern) => answers.values().some((answer) => pattern.test(answer)));
  };
  await cluster.until(`${target} answers ${patterns.join(" and ")}`, isComplete).catch((cause: unknown) => {
    throw new Error(`${target} has answered: ${[...answers].join(", ")}`, { cause });
  });
}

export interface Scene {
  readonly t: ExecutionContext;
  readonly cluster: Cluster;
  /** The users of the manager host1 and of the worker host2. */
  readonly one: DockerCliUser;
  readonly two: DockerCliUser;
  readonly answers: (call: Caller, target: string, ...patterns: readonly RegExp[]) => Promise<unknown>;
}

/** Returns what declares a test on the two hosts that all tests of a file share. The host "client" is their neighbour. */
export function checksOnHosts(tag: string): (title: string, body: (scene: Scene) => Promise<void>) => void {
  const withHosts = sharedCluster(tag, {
    hosts: ["host1", "host2"],
    clients: ["client"],
    isClientInLan: true,
    engines: {},
  });
  const sceneOf = (t: ExecutionContext, cluster: Cluster): Scene => ({
    t,
    cluster,
    one: userOn(t, cluster, "host1"),
    two: userOn(t, cluster, "host2"),
    answers: (call, target, ...patterns) => t.notThrowsAsync(untilAnswered(cluster, call, target, ...patterns)),
  });
  return (title, body) => test.serial(title, (t) => withHosts(t, (cluster) => body(sceneOf(t, cluster))));
}
