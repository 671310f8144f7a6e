/** Released functions whose work src/model has taken over. Built modules of the product pass them on, so this file imports little. */
import type { TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { type IpRange, includes, rangeAround, overlaps as rangesOverlap } from "../model/network/address.js";
import { readWorkload, type WorkloadSettings } from "../model/workload.js";

export const PROCESS_KIND = "process";

export type FileReferences = Pick<WorkloadSettings, "secrets" | "configs">;

export function filesOf(task: TaskSpec): FileReferences {
  return readWorkload(task).settings;
}

export interface AddressRange {
  readonly bytes: Buffer;
  readonly prefixLength: number;
}

/** The result is also an IpRange, so that it still fits the functions beside which it was released. */
export function readSubnet(subnet: string): AddressRange & IpRange {
  const range = rangeAround(subnet);
  if (!range) throw new Error(`"${subnet}" is not a subnet`);
  return withBytes(range);
}

export function withBytes(range: IpRange): AddressRange & IpRange {
  const hex = range.first.toString(16).padStart(range.family === 4 ? 8 : 32, "0");
  return { ...range, bytes: Buffer.from(hex, "hex"), prefixLength: range.length };
}

export function subnetHolds(subnet: AddressRange | IpRange, range: AddressRange | IpRange): boolean {
  return includes(toIpRange(subnet), toIpRange(range));
}

export function overlaps(a: string, b: string): boolean {
  return rangesOverlap(readSubnet(a), readSubnet(b));
}

export function toIpRange(range: AddressRange | IpRange): IpRange {
  if ("family" in range) return range;
  const { bytes, prefixLength } = range;
  const address = bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}(?=.)/g, "$&:");
  return readSubnet(`${address}/${prefixLength}`);
}
