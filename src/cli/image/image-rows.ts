/** Shows the images of nodes as a table, by a template, or as JSON. */
import { NodeImage_State as State } from "../../api/generated/tswarm/v1/images.js";
import { familiarName, parseImage, shortReference } from "../../model/images/image-reference.js";
import type { Invocation } from "../invocation.js";
import { narrowImage } from "../render/image-cell.js";
import { type List, shortId } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";
import type { LocatedImage } from "./ask-nodes.js";

const STATES: Readonly<Partial<Record<State, string>>> = {
  [State.IN_USE]: "in-use",
  [State.CURRENT]: "current",
  [State.PREVIOUS]: "previous",
  [State.STOPPED]: "stopped",
  [State.UNMANAGED]: "unmanaged",
  [State.UNUSED]: "unused",
};
const NONE = "<none>";

/** Returns the list of the images. @param withState whether the table says what keeps each image */
export function imageList(
  invocation: Invocation,
  rows: readonly LocatedImage[],
  withState: boolean,
): List<LocatedImage> {
  const nowMs = invocation.terminal.now();
  const name = ({ names: [first = NONE] }: LocatedImage) =>
    invocation.flags.trunc === false ? first : shortReference(first);
  const services = (image: LocatedImage) => image.services.join(",");
  const stateColumns: List<LocatedImage>["columns"] = [
    { title: "SERVICES", priority: "high", holds: "list", value: services },
    { title: "STATE", value: stateText },
  ];
  return {
    rows,
    id: ({ id }) => id,
    columns: [
      { title: "IMAGE", value: name, narrow: (image, cells) => narrowImage(name(image), cells) },
      { title: "NODE", value: ({ node }) => node },
      { title: "SIZE", value: ({ sizeBytes }) => formatRoughSize(sizeBytes), align: "right" },
      {
        title: "LAST USED",
        priority: "medium",
        value: ({ lastUsedAt }) => (lastUsedAt ? timeAgo(lastUsedAt, nowMs) : ""),
      },
      ...(withState ? stateColumns : []),
    ],
    fields: {
      ID: ({ id }) => shortId(invocation, id.replace(/^sha256:/, "")),
      Repository: (image) => references(image).map(familiarName)[0] ?? NONE,
      Tag: (image) => references(image).find(({ tag }) => tag)?.tag ?? NONE,
      Digest: (image) => references(image).find(({ digest }) => digest)?.digest ?? NONE,
    },
    json: imageJson,
  };
}

function references({ names }: LocatedImage) {
  return names.flatMap((name) => parseImage(name) ?? []);
}

function stateText({ state }: LocatedImage): string {
  return STATES[state] ?? "unknown";
}

/** Returns an image as JSON; the keys are documented and must not change. */
function imageJson(image: LocatedImage): Record<string, unknown> {
  const { id, names, nodeId, node, sizeBytes: size, lastUsedAt, services } = image;
  return { id, names, nodeId, node, size, lastUsed: timestampText(lastUsedAt), services, state: stateText(image) };
}
