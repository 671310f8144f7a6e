/** Pushes images from the user's Docker to the cluster, and shows how far that is. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import { counted } from "../../model/text/format.js";
import type { Connection } from "../../operations/connection.js";
import { commonestFirst, dockerPlatform, platformsOf } from "../../operations/image/node-platforms.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { formatRoughSize } from "../values/amount.js";
import { LocalImage } from "./push/local-image.js";
import { OtherPlatformError } from "./push/other-platform.js";
import { type SendOptions, type Sent, sendImage, untilCopied } from "./push/send-image.js";

export interface PushRequest {
  /** The image's name in the user's Docker. */
  readonly source: string;
  /** Its full names in the cluster. */
  readonly names: readonly string[];
  /** The platform to take from an image that has several; by default one that the nodes have. */
  readonly platform?: string | undefined;
  /** Whether to print no result for an image that the cluster has already. */
  readonly tellsOnlyNews?: boolean | undefined;
}

/** How long a push waits for copies without --timeout. The cluster goes on making them afterwards. */
const COPIES_MS = 30 * 60_000;
/** How often a step that goes on gets another line, where lines cannot be redrawn. */
const LINE_MS = 10_000;

/** @throws ClientError */
export async function pushImage(
  invocation: Invocation,
  connection: Connection,
  nodes: readonly Node[],
  { source, names, platform, tellsOnlyNews }: PushRequest,
): Promise<Sent> {
  const { terminal, settings } = invocation;
  const display = new PushDisplay(invocation, source);
  const present = commonestFirst(platformsOf(nodes));
  const local = await LocalImage.find(source, {
    env: terminal.env,
    platforms: platform === undefined ? present : [platform],
    exporting: () => display.step("exporting"),
  });
  const options: SendOptions = {
    progress: ({ doneBytes, totalBytes }) =>
      display.step("sending", `${formatRoughSize(doneBytes)} of ${formatRoughSize(totalBytes)}`),
    retrying: (reason) => display.tell(`trying again: ${reason}`),
  };
  try {
    const description = await local.describe();
    refuseOtherPlatform(source, dockerPlatform(description.platform), platform, present);
    const send = (name: string) => sendImage(connection, { ...description, name }, local, options);
    const sent = await send(names[0]!);
    for (const name of names.slice(1)) await send(name);
    local.remember(description);
    const image = await untilCopied(connection, sent.image, settings.waitTimeoutMs ?? COPIES_MS, (state) =>
      display.step("copying", `on ${state.holderIds.length} of ${state.wantedCopies} nodes`),
    );
    if (image.isLost) throw new CommandError(`image ${source}: ${image.problem}`);
    const layers = `${sent.sentLayers} of ${counted(description.parts.layers.length, "layer")}`;
    const what = sent.sentBytes === 0 ? "nothing to send" : `sent ${layers} (${formatRoughSize(sent.sentBytes)})`;
    if (sent.sentBytes > 0 || !tellsOnlyNews)
      display.tell(`${what}; kept on ${counted(image.holderIds.length, "node")}`);
    printWarnings(terminal, lackOfCopies(source, image));
    return { ...sent, image };
  } finally {
    display.clear();
    await local.close();
  }
}

function refuseOtherPlatform(
  source: string,
  found: string,
  asked: string | undefined,
  present: readonly string[],
): void {
  const refusal = (reason: string, wanted: string) =>
    new OtherPlatformError(`image ${source} is for ${found}, ${reason}`, wanted);
  if (asked !== undefined && found !== asked) throw refusal(`not for ${asked}`, asked);
  if (present.length > 0 && !present.includes(found))
    throw refusal(`but the nodes have ${present.join(" and ")}`, present[0]!);
}

function lackOfCopies(source: string, { holderIds, wantedCopies, problem }: ClusterImage): readonly string[] {
  if (holderIds.length >= wantedCopies) return [];
  const reason =
    problem || 'the cluster is still copying the image to other nodes; to follow them, run "tsctl image ls --cluster"';
  return [`image ${source} has only ${holderIds.length} of ${wantedCopies} copies; ${reason}`];
}

class PushDisplay {
  readonly #screen: Redraw | undefined;
  #step = "";
  #lineMs = 0;

  constructor(
    private readonly invocation: Invocation,
    private readonly name: string,
  ) {
    const { terminal, flags } = invocation;
    this.#screen = terminal.isScreen && flags.quiet !== true ? new Redraw(terminal) : undefined;
  }

  step(step: string, detail?: string): void {
    const text = detail === undefined ? step : `${step}: ${detail}`;
    const nowMs = this.invocation.terminal.now();
    if (this.#screen) this.#screen.draw([`${this.name}: ${text}`]);
    else if (step !== this.#step) this.tell(step);
    else if (nowMs - this.#lineMs >= LINE_MS) this.tell(text);
    this.#step = step;
  }

  tell(text: string): void {
    const { terminal, flags } = this.invocation;
    this.clear();
    this.#lineMs = terminal.now();
    if (flags.quiet !== true) terminal.writeError(`${this.name}: ${visible(text)}\n`);
  }

  clear(): void {
    this.#screen?.draw([]);
  }
}
