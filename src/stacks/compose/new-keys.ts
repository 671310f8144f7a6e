/**
 * Finds the keys of a service that Docker or older versions have ignored, so that a deployed file may have had them for years without effect. Some
 * take effect now. Others are refused for new services, because ignoring them opens access or loses data.
 */

import { HTTP_HOST_LABEL } from "../../model/ingress/http-routes.js";
import { PUBLISH_LABEL } from "../../model/ports/publish-label.js";
import { readSize } from "../../model/text/amount.js";
import type { NewKey } from "../../rollout/stack.js";
import type { StackContext } from "./container.js";
import type { Field } from "./field.js";
import { newHookKeys } from "./lifecycle-hooks.js";
import { PublishedPorts, readPorts } from "./ports.js";
import { PROCESS_KEY } from "./process.js";
import { ownerKey } from "./sidecars.js";

/** The runtimes that isolate a container no more than the default one. */
const ORDINARY_RUNTIMES = ["", "runc", "io.containerd.runc.v2", "crun", "nvidia"];

export function readNewKeys(service: Field, name: string, context: StackContext): readonly NewKey[] {
  const found: NewKey[] = [];
  const add = (key: NewKey["key"], problem?: string): void => {
    const field = service.get(key)!;
    const refusal = problem && (field.isList ? field.error(`the key ${problem}`) : field.wrong(problem)).message;
    found.push({ key, ...(refusal && { refusal }) });
  };
  const mode = service.textOf("network_mode");
  if (!["", "bridge", "default"].includes(mode) && !(mode === "host" && namesOnlyHost(service, name, context))) {
    add("network_mode", networkModeProblem(mode, service, name, context));
  }
  const size = service.textOf("shm_size");
  const bytes = size === "" ? 0 : readSize(size);
  if (bytes !== 0) add("shm_size", bytes ? undefined : "is not a size; use a number with a unit, such as 256M");
  const targets =
    service
      .get("tmpfs")
      ?.texts("orOne")
      .map((text) => text.split(":")[0]!) ?? [];
  if (targets.length > 0) found.push({ key: "tmpfs", targets });
  if (isSet(service.get("oom_score_adj"))) add("oom_score_adj");
  if (isSet(service.get("volumes_from"))) {
    add("volumes_from", 'has no effect, so data would be lost with the container; list the volumes under "volumes:"');
  }
  if (!["", "local"].includes(service.textOf("volume_driver"))) {
    add(
      "volume_driver",
      'has no effect, so data would stay on the node instead of going to that driver; set "driver:" for each volume under the top-level key "volumes:"',
    );
  }
  if (!ORDINARY_RUNTIMES.includes(service.textOf("runtime"))) {
    add(
      "runtime",
      "has no effect, so the container would run without that runtime's isolation; make it Docker's default runtime on some nodes, and place the service there with a constraint",
    );
  }
  return [...found, ...newHookKeys(service, name, context.notes)];
}

function isSet(field: Field | undefined): boolean {
  if (!field) return false;
  if (field.isMapping) return field.entries().length > 0;
  return field.isList ? field.list().length > 0 : !["", "0"].includes(field.text().trim());
}

/** Files for Docker's swarms join the network `host`, and often keep `network_mode: host` beside that. */
function namesOnlyHost(service: Field, name: string, { networks }: StackContext): boolean {
  const field = service.get("networks");
  return isSet(field) && networks.readAttachments(field, name).every(({ target }) => target === "host");
}

function sidecarProblem(service: Field, { services }: StackContext): string | undefined {
  const owner = ownerKey(service)!;
  if (!services?.child(owner))
    return `names a service that is not in this file, so the container would use an ordinary network, and its traffic would not go through ${owner}; add the service ${owner} to the file`;
  if (service.get(PROCESS_KEY)?.flag()) return "is only for containers";
  const own = ["networks", "ports"].find((key) => isSet(service.get(key)));
  return own && `cannot be combined with ${own}; move them to ${owner}`;
}

function networkModeProblem(mode: string, service: Field, name: string, context: StackContext): string | undefined {
  if (ownerKey(service) !== undefined) return sidecarProblem(service, context);
  const [, other] = /^container:(.*)$/.exec(mode) ?? [];
  if (other !== undefined) {
    return `has no effect in a cluster, so the container would use an ordinary network, and its traffic would not go through ${other}; write "service:NAME", where NAME is the service that runs ${other}`;
  }
  if (mode !== "host" && mode !== "none")
    return 'is not host, none, bridge or service:NAME; list other networks under "networks:"';
  if (isSet(service.get("networks"))) return "cannot be combined with networks; remove one of the two keys";
  const labels = service.get("deploy")?.get("labels");
  if (mode === "none") {
    const isReached = isSet(service.get("ports")) || labels?.pairs().has(HTTP_HOST_LABEL);
    return isReached ? "cannot be combined with ports or an HTTPS route; remove one of the two" : undefined;
  }
  if (service.get(PROCESS_KEY)?.flag())
    return 'is only for containers, and this service is a process; publish its ports under "ports:" instead';
  const unclaimed = { notes: context.notes, publishedPorts: new PublishedPorts() };
  const published = readPorts(service.get("ports"), { service: name, hasAddress: true, labels }, unclaimed);
  return PUBLISH_LABEL in published.labels || labels?.pairs().has(PUBLISH_LABEL)
    ? 'would open the ports on all addresses, although the file names an address; remove "ports:", and set the listen address in the program itself'
    : undefined;
}
