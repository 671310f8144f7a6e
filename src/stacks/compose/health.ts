/** Reads the health check of a service. */
import type { HealthConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Field } from "./field.js";
import { checkKeys, HEALTH } from "./keys.js";
import type { Notes } from "./notes.js";

/** The largest number of health check retries, which is an int32 on the wire. */
const MAX_RETRIES = 2 ** 31 - 1;

/** Reads the health check of a service. */
export function readHealth(field: Field | undefined, service: string, notes: Notes): HealthConfig | undefined {
  if (!field) return undefined;
  checkKeys(field, HEALTH, notes, service, "healthcheck.");
  const test = field.get("test");
  const words = test === undefined ? [] : test.isList ? test.texts() : ["CMD-SHELL", test.text()];
  const isDisabled = field.get("disable")?.flag() ?? false;
  if (test?.isList && words.length > 0 && !["NONE", "CMD", "CMD-SHELL"].includes(words[0]!)) {
    throw test.error("a list begins with CMD, CMD-SHELL or NONE: write [CMD, curl, …]");
  }
  return {
    test: isDisabled ? ["NONE"] : words,
    interval: field.get("interval")?.duration(),
    timeout: field.get("timeout")?.duration(),
    retries: field.get("retries")?.whole(0, MAX_RETRIES) ?? 0,
    startPeriod: field.get("start_period")?.duration(),
    startInterval: field.get("start_interval")?.duration(),
  };
}
