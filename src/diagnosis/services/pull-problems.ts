/** Finds the services whose tasks could not start on a node, because it cannot get their image. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type PullObstacle, PullObstacle_Reason as Reason } from "../../api/generated/tswarm/v1/pull_checks.js";
import { parseImage, shortReference } from "../../model/images/image-reference.js";
import { nameList } from "../../operations/name-list.js";
import { byName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { updateService } from "../next-step.js";
import { type Problem, problemAbout, type ServiceCommand } from "../problem.js";
import { CLUSTER, hostOf, serviceSubject } from "../wording.js";

/** A service whose image some nodes cannot pull. */
interface BlockedPull extends PullObstacle {
  readonly service: Service;
}

/** Services with the same cause are one problem. */
export function pullProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const byService = Map.groupBy(snapshot.pullObstacles?.obstacles ?? [], ({ serviceId }) => serviceId);
  const found = [...byService].flatMap(([id, [obstacle]]) => {
    const service = snapshot.services.get(id);
    return service ? { ...obstacle!, service } : [];
  });
  found.sort((a, b) => byName(serviceName(a.service), serviceName(b.service)));
  return [...Map.groupBy(found, (pull) => causeKey(snapshot, pull)).values()].map((group) => {
    const parts = group.map((pull) => problemOf(snapshot, pull));
    if (parts.length === 1) return parts[0]!;
    const affected = parts.map(({ subject }) => subject);
    const nodeIds = group.flatMap((one) => one.nodeIds);
    const commands = group.map(commandOf);
    return {
      ...parts[0]!,
      key: `cluster/${parts[0]!.key}`,
      subject: CLUSTER,
      affected,
      parts,
      summary: `new tasks of ${nameList(affected.map(({ name }) => name))} cannot start on ${hosts(snapshot, nodeIds)}`,
      command: { ...commands.at(-1)!, after: commands.slice(0, -1) },
    };
  });
}

/** It is equal for the same missing image, and for the same fault of the login at one registry. */
function causeKey(snapshot: ClusterSnapshot, { image, reason, nodeIds }: BlockedPull): string {
  const source = reason === Reason.IMAGE_MISSING ? shortReference(image) : parseImage(image)?.domain;
  return [reason, source, reason === Reason.HELPER_FAILED && hosts(snapshot, nodeIds)].join();
}

function problemOf(snapshot: ClusterSnapshot, pull: BlockedPull): Problem {
  const { service } = pull;
  return {
    ...problemAbout("image-unavailable", serviceSubject(service), "image"),
    severity: "warning",
    summary: `new tasks cannot start on ${hosts(snapshot, pull.nodeIds)}`,
    cause: `the image has to be pulled there, but ${obstacleText(snapshot, pull)}`,
    command: commandOf(pull),
  };
}

function obstacleText(snapshot: ClusterSnapshot, { image, reason, nodeIds }: BlockedPull): string {
  const registry = parseImage(image)?.domain;
  switch (reason) {
    case Reason.IMAGE_MISSING:
      return `its registry no longer has ${shortReference(image)}; push the image again, or deploy another image`;
    case Reason.HELPER_FAILED:
      return `the credential helper of ${hosts(snapshot, nodeIds)} gives no login that ${registry} accepts; repair the helper, or send a login with --with-registry-auth`;
    case Reason.NO_LOGIN:
      return `only other nodes have a login for ${registry}; start tswarmd with --credential-helper on every node, or send a login with --with-registry-auth`;
    default:
      return `${registry} refuses the stored login; run "docker login ${registry}" and send the new login with --with-registry-auth, or deploy a stack with --keep-images`;
  }
}

function commandOf({ service, reason }: BlockedPull): ServiceCommand {
  const flags = reason === Reason.IMAGE_MISSING ? ["--image", "IMAGE"] : ["--with-registry-auth"];
  return updateService(serviceName(service), ...flags);
}

function hosts(snapshot: ClusterSnapshot, nodeIds: readonly string[]): string {
  return nameList([...new Set(nodeIds)].map((id) => hostOf(snapshot, id)).sort(byName));
}
