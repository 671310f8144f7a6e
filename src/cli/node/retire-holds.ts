/** Refuses to retire a node that has a volume's newest copy, which the pins of a recovered cluster do not show. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isDown } from "../../model/nodes/node-state.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { nodeName } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import { DetailedError } from "../failure.js";

/** @throws ClientError */
export async function refuseNewestCopies(connection: Connection, node: Node): Promise<void> {
  const names = (await listPins(connection)).pins.flatMap((pin) =>
    pin.recoveryDoubt?.nodeId === node.id ? pin.name : [],
  );
  if (names.length === 0) return;
  const host = nodeName(node) || node.id;
  throw new DetailedError(
    `nothing was changed: ${host} has the newest copy of volume ${names.join(", ")}`,
    [
      "The cluster was recovered from an older state, which does not record that the volume is on this node.",
      "Retiring the node now would leave the newest data behind.",
    ],
    names.map((name) =>
      isDown(node)
        ? ["If the host is lost, first run", tsctl("backup restore", name, "--to", "NODE")]
        : ["First run", tsctl("volume pin", name, "--node", host)],
    ),
  );
}
