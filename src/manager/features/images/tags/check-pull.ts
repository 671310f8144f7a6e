/** Finds out before a service is written whether its nodes have its image, or can pull it. */
import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { CheckPullRequest, CheckPullResponse } from "../../../../api/generated/tswarm/v1/service_images.js";
import { familiarText, parseImage, withDefaultTag } from "../../../../model/images/image-reference.js";
import { hasCredentialHelper, isLoginRefusal } from "../../../../model/images/registry-logins.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import { hostnameOf } from "../../../calls/names.js";
import { writtenSpec } from "../../../control/services.js";
import { withStoredCredentials } from "../../../task-rules/registry-credentials.js";
import type { ImageFinder } from "./image-finder.js";
import { eligibleNodes, nodesByPlacement, takesContainers } from "./pull-needs.js";

/** A node or a registry that does not answer counts as no obstacle. @throws StatusError */
export async function checkPull(
  store: Store,
  finder: ImageFinder,
  request: CheckPullRequest,
): Promise<CheckPullResponse> {
  const stored = store.view((read) => read.get("service", request.serviceId));
  const spec = withStoredCredentials(writtenSpec(request), stored);
  const { image = "", pullOptions } = containerOf(spec.task) ?? {};
  const parsed = parseImage(image);
  if (!parsed) throw invalidArgument(`${JSON.stringify(image)} is not a valid image name`);
  const service = { ...Service.fromPartial({ id: stored?.id ?? "" }), spec };
  const nodes = store.view((read) => {
    const open = read.all("node").filter(takesContainers);
    const eligible = eligibleNodes(read, service, open);
    // A service that stays with its data has no node before its first task.
    return eligible.length > 0 ? eligible : nodesByPlacement(spec, open);
  });
  const { digest, ...named } = parsed;
  const tag = familiarText(withDefaultTag(named));
  const { found } = await finder.survey(tag, digest ? `${tag}@${digest}` : "", nodes);
  const held = new Map(
    found.map(({ nodeId, tagged, pinned }) => [
      nodeId,
      (digest ? pinned : request.isLocalOnly ? (pinned ?? tagged) : tagged)?.reference ?? "",
    ]),
  );
  const lacking = nodes.filter(({ id }) => held.get(id) === "");
  // A node with a credential helper has a login of its own.
  const groups = Map.groupBy(request.isLocalOnly ? [] : lacking, (node) => hasCredentialHelper(node, image) && node.id);
  const refused = await Promise.all(
    [...groups.values()].map(async (group) => {
      const { isDenied, problem } = await finder.askRegistry(image, pullOptions?.registryAuth ?? "", group);
      return isDenied || isLoginRefusal(problem) ? group : [];
    }),
  );
  // A tag may stand for another image on each node.
  const declared = found.flatMap(({ tagged, pinned }) => (digest ? pinned : (tagged ?? pinned))?.volumes ?? []);
  return {
    ...(declared.length > 0 && { volumes: { paths: [...new Set(declared.flatMap(({ paths }) => paths))] } }),
    lacking: lacking.map(hostnameOf).sort(),
    refused: refused.flat().map(hostnameOf).sort(),
    heldAs: [...held.values()].find(Boolean) ?? "",
  };
}
