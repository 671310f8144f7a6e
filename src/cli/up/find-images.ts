/** Looks up the images of a project, and asks whether to send the user's login to nodes that need it. It changes nothing. */
import { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type CheckPullResponse,
  ResolveImages,
  ServiceImagesService,
} from "../../api/generated/tswarm/v1/service_images.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { parseImage, shortReference } from "../../model/images/image-reference.js";
import { DENIAL, isLoginRefusal } from "../../model/images/registry-logins.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { previewImages } from "../../operations/image/service-writes.js";
import type { PinnedImage } from "../../operations/image/short-names.js";
import { Status } from "../../operations/rpc-status.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { ImageLookUps, withImage } from "../../stacks/deploy/images.js";
import type { ImageUse } from "../../stacks/project/pulls.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";

/** Each look-up makes calls to the nodes, which limit how many they serve at once. */
export const SERVICES_AT_ONCE = 8;

export interface ImageQuery {
  readonly use: ImageUse;
  /** The image to look up. */
  readonly image: string;
  /** Whether its digest is needed. Otherwise it is looked up only if the user has a login for its registry. */
  readonly needsDigest: boolean;
  /** Whether the nodes have shown that they can get the image that the service has. */
  readonly hasStarted: boolean;
}

export interface ImageAnswer extends ImageQuery {
  readonly found?: PinnedImage | undefined;
  readonly problem?: string | undefined;
  /** The user's login, if the nodes are to get it. */
  readonly auth?: string | undefined;
}

/**
 * @param mayAsk whether the user can be asked
 * @returns also why logins are needed that the user has not agreed to send
 * @throws ClientError
 */
export async function findImages(
  invocation: Invocation,
  connection: Connection,
  queries: readonly ImageQuery[],
  mayAsk: boolean,
): Promise<{ readonly answers: readonly ImageAnswer[]; readonly obstacles: readonly string[] }> {
  const { terminal, flags, settings } = invocation;
  const lookUps = new ImageLookUps({ withAuth: false, env: terminal.env, timeoutMs: settings.timeoutMs, warn() {} });
  const looked = await mapConcurrently(queries, SERVICES_AT_ONCE, async (query) => {
    const { use, image, needsDigest, hasStarted } = query;
    const login = await lookUps.login(image);
    const { found: newest, problem } = login || needsDigest ? await lookUps.find(image) : NOT_FOUND;
    const found = unlessSame(newest, use.running);
    // A mistyped name, a local image or an expired login: sending the login would not help.
    const loginIsUseless = problem !== undefined && (isLoginRefusal(problem) || DENIAL.test(problem));
    const isKept = hasStarted && (!found || found === use.running);
    const mayNeedLogin = login && !flags.withRegistryAuth && !loginIsUseless && !isKept;
    const check = mayNeedLogin
      ? await checkPull(invocation, connection, use, found ?? { image, platforms: [] })
      : undefined;
    return { ...query, found, problem, login, refused: check?.refused ?? [], domain: parseImage(image)?.domain };
  });
  const agreed = new Set<string | undefined>();
  const obstacles: string[] = [];
  const needingLogin = looked.filter(({ refused }) => refused.length > 0);
  for (const [domain, group] of Map.groupBy(needingLogin, (one) => one.domain)) {
    const nodes = [...new Set(group.flatMap(({ refused }) => refused))];
    const images = [...new Set(group.map(({ use }) => shortReference(use.text)))];
    const need = `${shortList(nodes)} cannot pull ${shortList(images)} without a login`;
    if (mayAsk && terminal.input.isTerminal) {
      terminal.writeError(`${visible(need)}\nSend your login for ${domain} to the cluster? [y/N] `);
      const { value: answer } = await terminal.input.bytes()[Symbol.asyncIterator]().next();
      if (!/^y(es)?$/i.test(String(answer).trim()))
        throw new CommandError(
          'nothing was changed, because the nodes have no login for the registry; to copy the images into the cluster instead of sending your login, run "tsctl up --keep-images"',
        );
      agreed.add(domain);
    } else obstacles.push(`${need}; add --with-registry-auth to send your login to the cluster`);
  }
  const answers = await mapConcurrently(
    looked,
    SERVICES_AT_ONCE,
    async ({ login, refused, domain, ...result }): Promise<ImageAnswer> => {
      const auth = flags.withRegistryAuth || (refused.length > 0 && agreed.has(domain)) ? login : undefined;
      const asksNodes = result.needsDigest && !result.found && obstacles.length === 0;
      return { ...result, auth, ...(asksNodes && (await findByNodes(invocation, connection, result, auth))) };
    },
  );
  return { answers, obstacles };
}

const NOT_FOUND: Pick<ImageAnswer, "found" | "problem"> = {};

/** Prefers the running image if the digests match: a takeover spells it differently, which must replace no task. */
function unlessSame(found: PinnedImage | undefined, running: PinnedImage | undefined): PinnedImage | undefined {
  return found && found.image.split("@")[1] === running?.image.split("@")[1] ? running : found;
}

/** The nodes may reach a registry that this machine does not, and may have a login of their own. */
async function findByNodes(
  { settings }: Invocation,
  connection: Connection,
  { use, image }: ImageQuery,
  auth: string | undefined,
): Promise<Pick<ImageAnswer, "found" | "problem">> {
  if (image.includes("@")) return { found: use.running ?? { image, platforms: [] } };
  const spec = specToPull(use, { image, platforms: [] }, auth);
  const write = { serviceId: use.present?.id ?? "", serviceVersion: undefined, spec, resolve: ResolveImages.ALWAYS };
  const [report] = (await previewImages(connection, [write], settings.longTimeoutMs)) ?? [];
  // With a warning, the look-up has failed and the report has an earlier digest.
  if (!report?.image.includes("@") || report.warnings.length > 0) return {};
  return { found: unlessSame({ image: report.image, platforms: [] }, use.running) };
}

/** Returns a service of one replica that has only the image and the placement. Without a policy, its tag is resolved. */
export function specToPull(
  { service }: Pick<ImageUse, "service">,
  image: PinnedImage,
  auth: string | undefined,
): ServiceSpec {
  const { annotations, task } = service.spec;
  const spec = ServiceSpec.fromPartial({
    annotations: { name: annotations!.name },
    task: { runtime: { $case: "container", value: {} } },
    mode: { $case: "replicated", value: { replicas: 1 } },
  });
  return withImage({ ...spec, task: { ...spec.task!, placement: task!.placement } }, image, auth);
}

/** @returns undefined when the leader runs Docker, or the client may not ask @throws ClientError */
export async function checkPull(
  { settings }: Invocation,
  connection: Connection,
  { service, present }: Pick<ImageUse, "service" | "present">,
  image: PinnedImage,
  isLocalOnly = false,
): Promise<CheckPullResponse | undefined> {
  const request = { serviceId: present?.id ?? "", spec: withImage(service.spec, image, undefined), isLocalOnly };
  return connection.call(ServiceImagesService.checkPull, request, settings.longTimeoutMs).catch((error: unknown) => {
    if (hasStatus(error, Status.UNIMPLEMENTED) || hasStatus(error, Status.PERMISSION_DENIED)) return undefined;
    throw error;
  });
}
