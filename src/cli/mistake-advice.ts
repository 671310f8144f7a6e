/**
 * Adds advice to the errors whose words are Docker's or are read by programs, and so cannot have any themselves,
 * such as an unknown name or a port that is taken. Only what tsctl prints depends on these patterns, and no decision.
 */
import { stackOf } from "../model/labels/stack-labels.js";
import { isNear } from "../model/text/is-near.js";
import type { Connection } from "../operations/connection.js";
import { unlessFailed } from "../operations/failure.js";
import { listConfigs, listNetworks, listNodes, listSecrets, listServices, nodeName } from "../operations/objects.js";
import { findVolumes } from "../operations/volumes/find-volumes.js";
import { withPlainWait } from "./render/plain-wait.js";

const NAMES = {
  service: async (connection: Connection) => (await listServices(connection)).map(specName),
  node: async (connection: Connection) => (await listNodes(connection)).map(nodeName),
  network: async (connection: Connection) => (await listNetworks(connection)).map(specName),
  secret: async (connection: Connection) => (await listSecrets(connection)).map(specName),
  config: async (connection: Connection) => (await listConfigs(connection)).map(specName),
  stack: async (connection: Connection) => (await listServices(connection)).flatMap((one) => stackOf(one) ?? []),
  volume: async (connection: Connection) =>
    (await findVolumes(connection, await listNodes(connection))).volumes.map(({ name }) => name),
};

export type NamedKind = keyof typeof NAMES;
export type ListNames = (kind: NamedKind) => Promise<readonly string[]>;

/** A message that goes on after the name has advice of its own. */
const UNKNOWN_NAME = /^no such ([a-z, ]+): ([^\s;]+)$/;
const PORT_IN_USE = /port '(\d+)' is already in use by service '([^']+)' \(\w+\)(?: as a host-published port)?/g;
const IN_USE =
  /^(network|secret|config) '?([^\s']+)'? is in use by (?:service|the following services?:) ([^\s;]+(?:, [^\s;]+)*)$/;
const MAX_SUGGESTED = 3;

/** Each pattern has its replacement. The first two are for names that "ingress convert" has written. */
const PLAIN_WORDS: readonly (readonly [RegExp, string])[] = [
  [
    /there is no policy (unconverted-traefik-settings): create it with /g,
    `the ingress policy $1 does not exist; that name is a placeholder from "tsctl ingress convert", which did not find all of Traefik's configuration; convert again with --traefik-file, or create a policy with the access restrictions of that configuration; to create the policy, run `,
  ],
  [
    /there is no policy (unconverted-(\S+)): create it with /g,
    `the ingress policy $1 does not exist; that name is a placeholder for Traefik's middleware or router "$2", which "tsctl ingress convert" could not convert; create a policy that does the same job, with settings such as allow=10.0.0.0/8 or basic-auth=secret:NAME; to create the policy, run `,
  ],
  [/there is no policy (\S+): create it with /g, "the ingress policy $1 does not exist; to create the policy, run "],
  [
    /is in use by the following services?: (ingress policy [^\s,;]+(?:, ingress policy [^\s,;]+)*)$/g,
    'is in use by $1, in the setting basic-auth; to list the policies, run "tsctl ingress policy ls"',
  ],
  [
    /(volume \S+) would share a node with another member of its service \((node \S+) has ((?:[^()]|\([^()]*\))*)\)/g,
    "no other node can take $1; $2 already runs $3, another replica of the service that uses this volume; tswarm keeps the replicas of a service on separate nodes, so that one failed node cannot destroy the data of two replicas",
  ],
  [
    /(?<=^|^nothing was changed: |^(?:nothing was changed: )?service \S+: )(service|network|secret|config) ([0-9a-z]{25}) not found(?=$|; )/,
    "a $1 that this command needs was not found, and was probably removed while the command was running; the ID of that $1 was $2; check what was removed, and then run the command again",
  ],
  [
    /failed to start: no suitable node \(missing plugin on \d+ nodes?\): no node runs containers: /g,
    "failed to start, because no node can run containers; ",
  ],
  [
    /failed to start: no suitable node \(missing plugin on \d+ nodes?\): (no node allows [^:;]+): /g,
    "failed to start, because $1; ",
  ],
  [
    /^the command was aborted: connection dropped.*/,
    "the command was aborted, because the connection to the manager was lost; the command's exit status is unknown; this happens when the manager stops, the network fails, or your client certificate is revoked",
  ],
  [
    /^the leader has changed$/,
    "the command was interrupted, because the cluster's leader has changed; if the command changes something, check whether the change was made before you run the command again",
  ],
  [
    /ContainerSpec: Minimum memory limit allowed is 6MB/g,
    "the memory limit is below the minimum of 6MB; a number without a unit means bytes, so write a size such as 512M",
  ],
  [
    /(?:ContainerSpec: )?(sysctl "[^"]+" is not in a separate kernel namespace)/g,
    "$1, so a container cannot set it; remove the sysctl from the service, and set it on the hosts",
  ],
];

/** Lists no names where the cluster does not tell them. */
export function namesIn(connect: () => Promise<Connection>): ListNames {
  return async (kind) => (await unlessFailed(connect().then(NAMES[kind]))) ?? [];
}

/** Returns any other message as it is. */
export async function withMistakeAdvice(message: string, listNames: ListNames): Promise<string> {
  const [, words = "", typed = ""] = UNKNOWN_NAME.exec(message) ?? [];
  const kinds = words.split(/, | or /).filter((word): word is NamedKind => Object.hasOwn(NAMES, word));
  if (kinds.length === 0) return withUseAdvice(withPortAdvice(withPlainWords(message)));
  const names = new Set((await Promise.all(kinds.map(listNames))).flat());
  // The objects of a stack are often typed without its name.
  const isMeant = (name: string): boolean => isNear(typed, name) || isNear(typed, name.slice(name.indexOf("_") + 1));
  const meant = [...names].filter((name) => name !== typed && isMeant(name)).sort();
  const suggested = meant.slice(0, MAX_SUGGESTED).map((name) => `"${name}"`);
  if (suggested.length > 0) return `${message}; did you mean ${suggested.join(" or ")}?`;
  return [message, ...kinds.map((kind) => `to list the ${kind}s, run "tsctl ${kind} ls"`)].join("; ");
}

export function withPlainWords(message: string): string {
  return PLAIN_WORDS.reduce((text, [pattern, plain]) => text.replace(pattern, plain), withPlainWait(message));
}

export function withPortAdvice(message: string): string {
  const advised = message.replace(
    PORT_IN_USE,
    "$&; publish another port, or first free port $1: remove it from the Compose file of $2, or with --publish-rm",
  );
  return advised === message ? message : `${advised}; to see the ports in use, run "tsctl service ls"`;
}

function withUseAdvice(message: string): string {
  const [, kind, name, users = ""] = IN_USE.exec(message) ?? [];
  if (!kind) return message;
  const [service] = users.split(", ");
  const which = service === users ? service : "each service";
  return `${message}; first take the ${kind} away from ${which}; if ${service} belongs to a stack, edit its Compose file and deploy again; if ${service} belongs to no stack, run "tsctl service update --${kind}-rm ${name} ${service}"`;
}

function specName({
  spec,
}: {
  readonly spec?: { readonly annotations?: { readonly name: string } | undefined } | undefined;
}): string {
  return spec?.annotations?.name ?? "";
}
