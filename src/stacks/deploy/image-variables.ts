/** Finds the builds and images that use a variable which has lost its value, as in a checkout without `.env`. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../async/attempt.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { type ImagesOfService, loadImages } from "../compose/images-only.js";
import { StackFileError } from "../compose/node.js";
import type { StackRequest } from "../compose/request.js";
import { variablesOf } from "../project/variable-names.js";
import { RARE_VALUE, type UnsetChange } from "./unset-variables.js";
import { VariableUses } from "./variable-uses.js";

const imagesOf = (one: ImagesOfService | undefined) => [one?.image, one?.stepImages, one?.mountedImages];

/**
 * The cluster does not know what an image was built with, so each use counts. Images count only for `--images-only`:
 * other deployments compare them like any field.
 * @param stack the services that are deployed or built
 */
export function lostInImages(request: StackRequest, stack: Stack, live: readonly Service[]): readonly UnsetChange[] {
  const had = new Map(live.map((one) => [nameOf(one), variablesOf(one)]));
  const services = stack.services.filter((one) => (one.build || request.imagesOnly) && had.get(nameOf(one))?.length);
  if (services.length === 0) return [];
  const read = (more: Partial<StackRequest>) =>
    attempt(() => loadImages({ ...request, whenUnset: () => undefined, ...more }).services, StackFileError) ?? [];
  const uses = new VariableUses();
  const written = read({ whenUsed: uses.note });
  return [...uses.missing].flatMap((variable) => {
    const concerned = services.filter((one) => had.get(nameOf(one))!.includes(variable));
    const tried = concerned.length > 0 ? read({ env: { ...request.env, [variable]: RARE_VALUE } }) : [];
    return concerned.flatMap((one) => {
      const [before, after] = [written, tried].map((all) => all.find(({ name }) => name === one.name));
      const fields = [
        ...(one.build && !isDeepStrictEqual(before?.build, after?.build) ? ["the build"] : []),
        ...(request.imagesOnly && !isDeepStrictEqual(imagesOf(before), imagesOf(after)) ? ["an image"] : []),
      ];
      return fields.map((field) => ({ variable, service: nameOf(one), field }));
    });
  });
}
