/** Gives the keys of services the meaning that they have for `docker compose`, before and after they are read. */
import {
  RestartPolicy_RestartCondition as Condition,
  RestartPolicy,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../../../model/service-spec.js";
import { NO_RESTART_LABEL } from "../../../model/stacks/compose-meaning.js";
import { asText } from "../../../model/template/task-template.js";
import type { StackService } from "../../../rollout/stack.js";
import type { StackContext } from "../container.js";
import type { Field } from "../field.js";
import type { ComposeWarnings } from "../warnings.js";
import { readLinks, withAliases } from "./aliases.js";
import { withContainer, withLabels, withTask } from "./changes.js";
import { withComposeLabels } from "./container-labels.js";
import { readUpPolicy } from "./images.js";
import { withVolumesFrom } from "./volumes-from.js";
import { splitAsCompose } from "./words.js";

/** These take effect once all services are read. */
const READ_LATER = ["container_name", "expose", "links", "volumes_from"];
/** These change nothing under `docker compose up --detach` either. */
const WITHOUT_EFFECT = ["attach", "develop"];
/** A variable without a value may leave these empty, which is the same as no key. */
const OPTIONAL = ["platform", "image", "pull_policy", "domainname", "runtime", "pid", "ipc", "userns_mode"];
const PLAIN_POLICIES = ["", "always", "missing", "if_not_present", "never", "build", "refresh"];

/** Returns a service without the keys that its reader must not see, and refuses those that cannot work. */
export function keysToRead(service: Field, name: string, { notes, networks }: StackContext): Field {
  if (!service.isMapping) return service;
  const left = [...READ_LATER, ...WITHOUT_EFFECT, ...OPTIONAL.filter((key) => service.textOf(key) === "")];
  if (hasRestartNo(service)) left.push("restart");
  const policy = service.textOf("pull_policy");
  if (readUpPolicy(service)) left.push("pull_policy");
  else if (!PLAIN_POLICIES.includes(policy)) {
    const valid = "always, missing, never, build, daily, weekly, or a period such as every_12h";
    notes.warn(`service ${name}: the pull_policy "${policy}" is unknown and has no effect; use ${valid}`);
    left.push("pull_policy");
  }
  if (service.get("ports") && !service.get("network_mode") && networks.areInternal(service.get("networks"))) {
    notes.warn(`service ${name}: as with Compose, no port is published, because all of its networks are internal`);
    left.push("ports");
  }
  for (const key of ["entrypoint", "command"]) {
    const operator = service.get(key)?.isList ? undefined : splitAsCompose(service.textOf(key))?.operator;
    if (operator)
      notes.warn(
        `service ${name}: ${operator} and everything after it in the ${key} are ignored; as with Compose, no shell runs the ${key}; to run the whole line, wrap it in sh -c '…'`,
      );
  }
  const dependencies = service.get("depends_on");
  if (dependencies?.isMapping && dependencies.entries().some(([, how]) => how.get("restart")?.flag())) {
    notes.ignore("depends_on.restart", name);
  }
  refuseImpossible(service, notes);
  return service.without(left);
}

function refuseImpossible(service: Field, notes: ComposeWarnings): void {
  for (const key of ["pid", "ipc"]) {
    if (!/^(?:service|container):/.test(service.textOf(key))) continue;
    notes.refuse(
      service
        .get(key)!
        .error("in a cluster, containers cannot share this namespace; run both programs in one container"),
    );
  }
  for (const mount of service.get("volumes")?.list() ?? []) {
    const paths = mount.isMapping ? mount.textOf("source") + mount.textOf("target") : mount.text();
    if (paths.includes("{{"))
      notes.refuse(mount.error('a mount\'s path cannot contain "{{"; rename the path, or mount its parent folder'));
  }
  const socket = service.get("use_api_socket");
  if (socket?.flag())
    notes.refuse(socket.error('the key is not supported; mount /var/run/docker.sock under "volumes:" instead'));
  for (const { service: other, alias, field } of readLinks(service.get("external_links"))) {
    if (alias !== other)
      notes.refuse(
        field.error(
          `a link cannot give a container another name in a cluster; remove the link, and give ${other} the network alias ${alias}`,
        ),
      );
  }
}

/** @param section the services in the file */
export function withComposeMeaning(
  services: readonly StackService[],
  section: Field,
  context: StackContext,
): readonly StackService[] {
  for (const [first, second] of Map.groupBy(services, ({ spec }) => spec.annotations?.name).values()) {
    if (!second) continue;
    throw section
      .child(second.name)!
      .error(
        `${first!.name} and ${second.name} count as the same name in a cluster, where characters such as a dot are replaced by a hyphen; rename one of them`,
      );
  }
  const awaited = services.flatMap(({ dependsOn }) => dependsOn).filter(({ condition }) => condition === "completed");
  // No release has ignored a key of such a stack, so each one applies at once.
  const each = services.map(({ newKeys: _, ...service }) => {
    const written = section.child(service.name)!;
    const isAwaited = awaited.some((one) => one.service === service.name);
    const hasOrder = written.get("deploy")?.get("update_config")?.get("order") !== undefined;
    const labelled = withComposeLabels({ ...service, ...(hasOrder && { hasOrder }) }, written, context.names.stack);
    const literal = withTask(labelled, asText(labelled.spec.task!));
    return withImpliedDependencies(withEntrypoint(withRestart(literal, written, isAwaited), written), written, section);
  });
  return withAliases(withVolumesFrom(each, section, context), section, context);
}

function hasRestartNo(service: Field): boolean {
  return /^(?:no|false)$/.test(service.textOf("restart"));
}

/** Without `restart` a crash is still repaired, unless others wait for the result: then it fails the deployment. */
function withRestart(service: StackService, written: Field, isAwaited: boolean): StackService {
  if (service.spec.task?.restart) return service;
  const marked = hasRestartNo(written) ? withLabels(service, { [NO_RESTART_LABEL]: "true" }) : service;
  if (isJob(service.spec)) return marked;
  const condition = isAwaited ? Condition.NONE : Condition.ON_FAILURE;
  return withTask(isAwaited ? service : marked, { restart: RestartPolicy.fromPartial({ condition }) });
}

/** An empty entrypoint removes the image's. A specification says so by one empty word. */
function withEntrypoint(service: StackService, written: Field): StackService {
  return written.get("entrypoint")?.words().length === 0 ? withContainer(service, { command: [""] }) : service;
}

function withImpliedDependencies(service: StackService, written: Field, section: Field): StackService {
  const named = ["links", "volumes_from"].flatMap((key) => readLinks(written.get(key))).map((one) => one.service);
  const implied = [...new Set(named)]
    .filter((name) => section.child(name) && !service.dependsOn.some((one) => one.service === name))
    .map((name) => ({ service: name, condition: "started", isOptional: false }) as const);
  return { ...service, dependsOn: [...service.dependsOn, ...implied] };
}
