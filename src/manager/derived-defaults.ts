/**
 * Says when the cluster may begin a default that protects data or restricts access. Such a default is derived, and never written into a
 * specification, from which the next deployment would drop it. One that has begun is kept in a record, and stays.
 */
import { ACCESS_DEFAULTS_LEVEL, allowsDataDefaults } from "../model/nodes/levels.js";
import type { StoreReader } from "../store/tables.js";
import { levelOf } from "./cluster-level.js";

export function mayBeginDefault(read: StoreReader): boolean {
  return allowsDataDefaults(levelOf(read), read.all("node"));
}

export function mayBeginAccessDefault(read: StoreReader): boolean {
  return levelOf(read) >= ACCESS_DEFAULTS_LEVEL && mayBeginDefault(read);
}
