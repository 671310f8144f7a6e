/** Reads what `tsctl up` plans from: the stored variables, the files, the stack's record and the cluster. */
import type { Network, Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { findNode, listNetworks, listNodes, listServices, SELF } from "../../operations/objects.js";
import { stackOf } from "../../rollout/plan/live-stack.js";
import { checkMeaning } from "../../stacks/deploy/preconditions.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { isThisNode } from "../settings.js";
import { PlanBasis } from "../stack/plan-basis.js";
import { withAbsentSecrets } from "./absent-secrets.js";
import { type LoadedProject, loadProject } from "./load-project.js";
import type { ComposeProject } from "./project.js";
import { type StoredProject, withStoredVariables } from "./stored-variables.js";
import { findTakeover, type Takeover } from "./takeover.js";

export interface ProjectFacts extends Omit<LoadedProject, "loaded"> {
  /** The command as it was typed. --strict does not count the warnings that are printed through it. */
  readonly given: Invocation;
  /** With the flags of `stack deploy`. --strict counts its warnings. */
  readonly invocation: Invocation;
  /** Whether the command is `tsctl run`, which does not deploy its service. */
  readonly isOneOff: boolean;
  readonly connection: Connection;
  readonly stored: StoredProject;
  readonly basis: PlanBasis;
  /** Those of the whole cluster. */
  readonly services: readonly Service[];
  /** Those of the stack. */
  readonly deployed: readonly Service[];
  readonly networks: readonly Network[];
  readonly nodes: readonly Node[];
  /** Set if tsctl runs on a manager. */
  readonly ownNodeId: string | undefined;
  /** Its stack is that of the files, with what Compose's containers add to it. The first stage gets it. */
  readonly takeover: Takeover;
}

/** @throws ClientError */
export async function observeProject(
  command: Pick<ProjectFacts, "given" | "invocation" | "isOneOff">,
  local: ComposeProject,
): Promise<ProjectFacts> {
  const { given, invocation } = command;
  const readsBuilds = !new FlagReader(given.flags).has("--no-build");
  const stored = await withStoredVariables(given, { ...local, readsBuilds }, true);
  const { loaded, ...ofFiles } = loadProject(stored);
  const connection = await invocation.connect();
  // The record is read first, so that a deployment which begins during the other reads makes the plan outdated.
  const basis = await PlanBasis.read(connection, loaded.name, stored.version);
  const [services, networks, nodes, own] = await Promise.all([
    listServices(connection),
    listNetworks(connection),
    listNodes(connection),
    isThisNode(given.settings.socket) ? unlessFailed(findNode(connection, SELF)) : undefined,
  ]);
  const deployed = services.filter((one) => stackOf(one) === loaded.name);
  checkMeaning(loaded, deployed);
  // A stack that exists keeps its name, since its volumes have it.
  if (local.linkName && deployed.length === 0 && !basis.hasRecord) {
    throw new CommandError(
      `the project's name is ambiguous, because you entered this folder through a symbolic link; Compose calls the project ${local.linkName}, and tsctl calls it ${loaded.name}; put COMPOSE_PROJECT_NAME=${local.linkName} into .env, or add --project-name`,
    );
  }
  const complete = await withAbsentSecrets(connection, loaded, deployed);
  const takeover = await findTakeover(invocation, connection, complete, deployed);
  const ofCluster = { services, deployed, networks, nodes, ownNodeId: own?.id };
  return { ...command, ...ofFiles, ...ofCluster, connection, stored, basis, takeover };
}
