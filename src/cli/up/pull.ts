/** Implements `tsctl pull`. It writes no service: the next `up` deploys the images. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  type ServiceSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { SuccessorsService } from "../../api/generated/tswarm/v1/successors.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { parseImage, shortReference } from "../../model/images/image-reference.js";
import { isImageMount } from "../../model/images/service-images.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { findByNames, type PinnedImage } from "../../operations/image/short-names.js";
import { listNodes, listTasks } from "../../operations/objects.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { withContainer } from "../../stacks/compose/meaning/changes.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { builderOf, imageOf } from "../../stacks/deploy/built-names.js";
import { changePulls, type ImageUse, imageUses, type PullRecord } from "../../stacks/project/pulls.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { copyImages } from "../stack/keep-images.js";
import { oneOf } from "../values/amount.js";
import { findImages, type ImageAnswer, SERVICES_AT_ONCE, specToPull } from "./find-images.js";
import { addImageProjectFlags, readImageProject } from "./image-project.js";
import { imagesThatUpPulls } from "./pull-or-build.js";

const pull: Action = async (invocation) => {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const policy = flags.value("--policy", oneOf("always", "missing"));
  const deps = flags.isSet("--include-deps");
  const project = await readImageProject(invocation, { readsBuilds: false, deps });
  const { connection, whole, chosen, live } = project;
  const tell = ({ service }: ImageUse, text: string) => {
    if (!flags.isSet("--quiet")) terminal.writeError(`${visible(`${service.name}: ${text}`)}\n`);
  };
  // As under Compose, a tag moves for all services that have it.
  const texts = chosen.services.map(imageOf);
  const all = imageUses(whole, live, await findByNames(connection, texts)).filter(({ text }) => texts.includes(text));
  const uses = all.filter((use) => {
    const reason = reasonToSkip(use, policy, flags.isSet("--ignore-buildable"));
    if (reason && policy && use.policy === "never")
      printWarnings(terminal, [`service ${use.service.name}: --policy has no effect, since ${reason}`]);
    else if (reason) tell(use, `skipped, since ${reason}`);
    return !reason;
  });
  const queries = uses
    .filter(({ isOfCluster, builder, copied }) => !copied && (builder || !isOfCluster))
    .map((use) => ({ use, image: use.text, needsDigest: true, hasStarted: false }));
  const { answers, obstacles } = await findImages(invocation, connection, queries, true);
  const ignoresFailures = flags.isSet("--ignore-pull-failures");
  if (obstacles.length > 0 && !ignoresFailures) throw new Refusal(obstacles);
  const nodes = await listNodes(connection);
  const records = new Map<string, (record: PullRecord) => PullRecord>();
  const [failures, newer] = [[...obstacles], [] as ImageUse[]];
  await mapConcurrently(uses, SERVICES_AT_ONCE, async (use) => {
    const { service, text, running, copied, builder } = use;
    const result = answers.find((one) => one.use === use);
    try {
      let pulled: PinnedImage | undefined;
      if (copied) pulled = (await copyImages(invocation, connection, [copied], "always"))[0]!.copy;
      if (result) pulled = await fetchImage(invocation, connection, whole, nodes, result, (note) => tell(use, note));
      tell(
        use,
        pulled
          ? `pulled ${shortReference(pulled.image)}`
          : `nothing to pull, because ${text} is stored in the cluster; the next "tsctl up" deploys the version that was pushed last`,
      );
      if (!running) return;
      const next = { replaces: running.image, pulled };
      records.set(nameOf(service), () => ({
        lookedUpMs: service.refreshMs === undefined ? undefined : terminal.now(),
        next,
      }));
      if (pulled && pulled.image !== running.image) newer.push(use);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const advice = builder ? "; --ignore-buildable skips it" : "";
      failures.push(`service ${service.name}: ${error.message}${advice}`);
    }
  });
  await changePulls(connection, whole.name, records);
  const names = (some: readonly ImageUse[]) => shortList(some.map(({ service }) => service.name).sort());
  const pulledByUp = newer.some(({ builder }) => builder) ? imagesThatUpPulls(project) : [];
  const built = newer.filter(({ builder, text }) => builder && !pulledByUp.includes(text));
  const others = newer.filter((one) => !built.includes(one));
  if (others.length > 0 && !flags.isSet("--quiet"))
    terminal.writeError(`"tsctl up" deploys the new images of ${visible(names(others))}\n`);
  if (built.length > 0)
    printWarnings(terminal, [
      `"tsctl up" would build ${names(built)}, and not use the pulled image; to deploy the pulled image, run "tsctl up --no-build"`,
    ]);
  if (failures.length === 1 && !ignoresFailures) throw new CommandError(failures[0]!);
  printWarnings(terminal, failures);
  if (failures.length === 0 || ignoresFailures) return ExitCode.success;
  throw new CommandError(`${failures.length} pulls have failed, see above`);
};

/** @param flag the value of --policy */
function reasonToSkip(use: ImageUse, flag: string | undefined, ignoresBuildable: boolean): string | undefined {
  const { service, text, policy, builder, running } = use;
  if (builder && (builder.buildKey === "alone" || ignoresBuildable || (service.isOnlyBuilt && !flag)))
    return "its image is built";
  if (policy === "never") return "it has pull_policy: never";
  // As in Compose, `latest` is pulled whatever the policy is.
  const isPresent = (flag ?? policy) === "missing" && running && parseImage(text)?.tag !== "latest";
  return isPresent ? "its image is already there" : undefined;
}

/** Has the nodes that run a service pull its images, or else the node that the scheduler would choose. @throws ClientError */
async function fetchImage(
  { settings }: Invocation,
  connection: Connection,
  stack: Stack,
  nodes: readonly Node[],
  { use, found, problem, auth }: ImageAnswer,
  tell: (text: string) => void,
): Promise<PinnedImage> {
  if (!found) throw new ClientError(`cannot look up ${use.text}${problem ? `: ${problem}` : ""}`);
  const serviceId = use.present?.id ?? "";
  const tasks = serviceId ? await listTasks(connection, { serviceIds: [serviceId] }) : [];
  const runsService = ({ id, spec }: Node) =>
    spec?.availability === Availability.ACTIVE &&
    tasks.some(({ nodeId, status }) => nodeId === id && status?.state === TaskState.RUNNING);
  const mounts = containerOf(use.service.spec.task)!.mounts.filter(
    (one) => isImageMount(one) && !builderOf(stack, one.source),
  );
  const alone = withContainer({ ...use.service, spec: specToPull(use, found, auth) }, { mounts }).spec;
  const others = nodes.filter((node) => !runsService(node));
  const spec = others.length < nodes.length ? onAllBut(alone, others) : alone;
  const value = { serviceId, serviceVersion: undefined, spec, resolve: ResolveImages.ALWAYS };
  const request = { successor: { $case: "write", value }, withoutServiceIds: [] } as const;
  const { waitTimeoutMs } = settings;
  const late =
    waitTimeoutMs === undefined ? new AbortController().signal : AbortSignal.timeout(Math.ceil(waitTimeoutMs));
  try {
    for await (const { note } of connection.stream(SuccessorsService.prepare, request, late)) tell(note);
  } catch (error) {
    if (!late.aborted) throw error;
  }
  if (late.aborted) throw new ClientError(`${use.text} was not pulled within ${waitTimeoutMs! / 1000} s`);
  return found;
}

/** Constraints cannot name several nodes, but they can exclude all others. */
function onAllBut(spec: ServiceSpec, others: readonly Node[]): ServiceSpec {
  const placement = { ...spec.task!.placement!, constraints: others.map(({ id }) => `node.id!=${id}`) };
  return { ...spec, mode: { $case: "global", value: {} }, task: { ...spec.task!, placement } };
}

/** Defines `tsctl pull` and its flags. */
export const PULL_COMMAND: CommandDefinition = {
  configure(command) {
    addImageProjectFlags(command)
      .option("--include-deps", "Also pull the images of the named services' dependencies")
      .option("--policy <policy>", "Use this pull policy: always or missing")
      .option("--ignore-buildable", "Skip the images that can be built")
      .option("--ignore-pull-failures", "Only warn about images that cannot be pulled")
      .option("--with-registry-auth", "Send registry credentials to the nodes");
  },
  helpText: `
Examples:
  tsctl pull && tsctl up
  tsctl pull web`,
  run: pull,
};
