/** Finds where the ports of a service are open now. A port in host mode is as its task began with it. Pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { stateOf } from "../task-states.js";
import { type AddressesOf, portKey, publishesAlike, publishingOf, restrictionOf } from "./publish-label.js";

const isOnHost = ({ publishMode }: PortConfig): boolean => publishMode === PublishMode.HOST;

/** Returns the addresses that the specification asks for, with those on which its earlier tasks still answer. */
export function openAddresses({ id, spec }: Service, tasks: readonly Task[]): AddressesOf {
  const earlier = tasks
    .filter((task) => task.serviceId === id && stateOf(task) === TaskState.RUNNING)
    .map(publishingOf)
    .filter((known) => !publishesAlike(known, spec))
    .map((known) => ({ ...restrictionOf(known), keys: new Set(known.endpoint?.ports.filter(isOnHost).map(portKey)) }));
  return (port) => {
    const holders = earlier.filter(({ keys }) => keys.has(portKey(port)));
    const lists = [restrictionOf(spec), ...holders].map(({ addressesOf }) => addressesOf(port));
    return lists.every((list) => list !== undefined) ? [...new Set(lists.flat())] : undefined;
  };
}

/** Returns a line if a port is open more widely than the specification says. */
export function pendingRestrictions({ spec }: Service, open: AddressesOf): readonly string[] {
  const { addressesOf } = restrictionOf(spec);
  const port = spec?.endpoint?.ports.find((one) => open(one)?.length !== addressesOf(one)?.length);
  if (!port) return [];
  return [
    `port ${portKey(port)} stays open on its former addresses until an update has replaced the service's old tasks`,
  ];
}
