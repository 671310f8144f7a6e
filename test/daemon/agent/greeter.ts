/** An example of a part. It starts, answers, reports and stops, and no other file knows of it. */
import { unaryHandler } from "../../../src/agent/calls/call-handler.js";
import type { Part, PartContext } from "../../../src/daemon/agent/part.js";

export const GREET = { path: "/test.Greeter/Greet", requestDeserialize: String, responseSerialize: Buffer.from };

export function greeter({ options: { settings, log }, parts }: PartContext): Part {
  return {
    handlers: [unaryHandler<string, string>(GREET, async (name) => `${settings.hostname} greets ${name}`)],
    start: () => log("the greeter starts"),
    stop: () => log("the greeter stops"),
    report: () => ({ unchecked: [`the greeter has seen ${parts.worker.tasks().length} tasks`] }),
  };
}
