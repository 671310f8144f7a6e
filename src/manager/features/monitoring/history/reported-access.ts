/** Records in the history the accesses that clients and nodes report, such as `docker exec` or reading a token. */
import type { UntypedHandleCall } from "@grpc/grpc-js";
import type { RecordAccessRequest } from "../../../../api/generated/tswarm/v1/history.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import { taskAccess, volumeDeletion } from "../../../access/access-events.js";
import { AccessRecorder } from "../../../access/access-recorder.js";
import { type ControlContext, controlWrite } from "../../../control/context.js";
import { hostOf } from "../../../events/wording.js";

const KEYS: ReadonlyMap<string, string> = new Map([
  ["worker", "the worker join token was read"],
  ["manager", "the manager join token was read"],
  ["both", "the join tokens were read"],
  ["unlock", "the unlock key was read"],
]);

export function recordAccess(context: ControlContext): UntypedHandleCall {
  const recorder = new AccessRecorder(context);
  return controlWrite(context, async ({ store, cause }, { access }: RecordAccessRequest) => {
    // Dashboards poll the cluster through the Engine API, whose answer has both tokens.
    const repeats = access?.$case === "key" && access.value === "both";
    await recorder.record(
      store.view((read) => eventsOf(access, read)),
      cause,
      repeats,
    );
    return {};
  });
}

function eventsOf(access: RecordAccessRequest["access"], read: StoreReader): readonly NewEvent[] {
  if (access?.$case === "volumes") {
    return access.value.names.map((name) => volumeDeletion(read, name, access.value.nodeId));
  }
  if (access?.$case === "exec") {
    const { nodeId, taskId, container } = access.value;
    const message = `exec opened in container ${container} on ${hostOf(read, nodeId)}`;
    const event = { type: "task", id: container, action: "exec", attributes: { name: container }, message, nodeId };
    return [taskAccess(read, taskId, "exec", "exec opened in") ?? event];
  }
  const message = access && KEYS.get(access.value);
  if (!message)
    throw invalidArgument(
      "invalid argument: the managers cannot record this command in the event log, because they do not recognize its kind of access; this tsctl may be newer than the managers; use a tsctl of the same version as the managers",
    );
  const id = read.all("cluster")[0]!.id;
  return [{ type: "cluster", id, action: "read", attributes: { key: access.value }, message }];
}
