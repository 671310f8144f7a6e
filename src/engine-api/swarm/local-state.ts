import { LocalNodeState, type NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";

/** The API's values of `LocalNodeState`. */
const LOCAL_STATES: Readonly<Record<LocalNodeState, string>> = {
  [LocalNodeState.NODE_INACTIVE]: "inactive",
  [LocalNodeState.NODE_PENDING]: "pending",
  [LocalNodeState.NODE_ACTIVE]: "active",
  [LocalNodeState.NODE_ERROR]: "error",
  [LocalNodeState.NODE_LOCKED]: "locked",
};

/** Returns the membership state of the local node, as `/info` and `/_ping` report it. */
export function localStateName({ state }: NodeInfoResponse): string {
  return LOCAL_STATES[state];
}
