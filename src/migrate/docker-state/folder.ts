/** Recognizes what is often given in place of a manager's swarm folder. */
import { join } from "node:path";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ClientError } from "../../operations/failure.js";
import { ORGANIZATIONAL_UNIT } from "../../security/pki/distinguished-name.js";
import { damaged, namesIn, statOf } from "./files.js";
import { LOG_FOLDER } from "./raft-files.js";

/** Where an archive of the swarm folder puts it, depending on how it was made. */
const PLACES = ["swarm", "docker/swarm", "var/lib/docker/swarm"];

/** Checks that the path is a swarm folder at all. @throws ClientError that says what to give instead */
export function checkSwarmFolder(path: string): void {
  const fault = faultOf(path);
  if (fault !== undefined) throw new ClientError(`${path} ${fault}`);
}

function faultOf(path: string): string | undefined {
  const stats = statOf(path);
  if (!stats) return "does not exist; specify a copy of /var/lib/docker/swarm from a manager";
  if (!stats.isDirectory())
    return 'is not a directory; if it is an archive, unpack it, and specify the folder "swarm" inside';
  const names = namesIn(path);
  if (names.includes("membership.json")) return "is a state directory of tswarm, not Docker's swarm folder";
  if (names.includes("certificates") || names.includes("raft")) return undefined;
  const inner = PLACES.map((place) => join(path, place)).find((place) => statOf(place)?.isDirectory());
  if (inner !== undefined) return `is not Docker's swarm folder, but contains it; specify ${inner}`;
  if (names.length === 0)
    return 'is empty, as after "docker swarm leave"; specify a copy from before the node left its swarm';
  return "is not Docker's swarm folder; specify a copy of /var/lib/docker/swarm from a manager";
}

/** Checks that the folder has a manager's log. @param unit the role in the node's certificate @throws ClientError */
export function checkHasLog(path: string, unit: string | undefined): void {
  if (unit === ORGANIZATIONAL_UNIT[NodeRole.WORKER]) {
    throw new ClientError(
      `${path} is the folder of a worker, which does not have the swarm's state; specify the folder of a manager; to move this worker instead, run "tsctl migrate host"`,
    );
  }
  if (!statOf(join(path, LOG_FOLDER))) throw damaged(path, `it lacks the Raft log, ${LOG_FOLDER}`);
}
