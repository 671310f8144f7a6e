/** Implements `tsctl stack rm STACK…`. */

import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { listServices } from "../../operations/objects.js";
import { refuseHeldRemoval } from "../../operations/recovery.js";
import { leftAnonymousVolumes, spreadTasks } from "../../operations/volumes/left-by-spread-replicas.js";
import { removalWarnings } from "../../operations/warnings/route-warnings.js";
import { removeStack } from "../../stacks/deploy/remove-stack.js";
import { beforeRemoval } from "../../stacks/project/removal.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import { forEachArgument } from "../inspect.js";
import type { Invocation } from "../invocation.js";
import { StackDisplay } from "./display.js";
import { stayingVolumes } from "./volumes.js";

/** @param isDown whether secrets, configs and releases stay */
export async function removeStacks(invocation: Invocation, isDown = false): Promise<number> {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const detach = flags.isSet("--detach");
  const connection = await invocation.connect();
  const display = new StackDisplay(invocation, flags.isSet("--quiet"));
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  let isLeft = false;
  try {
    const failed = await forEachArgument(invocation, async (stack) => {
      await refuseHeldRemoval(connection, stack);
      const services = await listServices(connection, { labels: { [STACK_LABEL]: stack } });
      const staying = await stayingVolumes(connection, services);
      const spread = await spreadTasks(connection, isDown ? services : []);
      for (const line of await removalWarnings(connection, services)) display.warn(line);
      await beforeRemoval(connection, stack, services);
      const left = await removeStack(connection, stack, {
        now: terminal.now,
        signal: interrupt.signal,
        waitTimeoutMs: settings.waitTimeoutMs,
        detach,
        isDown,
        did: (change) => display.did(change),
        tell: (text) => display.tell(text),
      });
      for (const line of staying) display.tell(line);
      for (const line of await leftAnonymousVolumes(connection, spread)) display.warn(line);
      for (const { kind, name } of left) display.warn(`${kind} ${name} is still in use and was not removed`);
      isLeft ||= left.length > 0;
    });
    return failed || isLeft ? ExitCode.failure : ExitCode.success;
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    display.conclude(
      `stopped waiting: the services are removed, but the rest of the stack may remain; run the command again to remove their networks${isDown ? "" : ", secrets and configs"}`,
    );
    return ExitCode.interrupted;
  } finally {
    restore();
    display.end();
  }
}

/** Defines `tsctl stack rm` and its flags. */
export const STACK_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-d, --detach", "Exit without waiting for the tasks to stop")
      .option("-q, --quiet", "Suppress progress output");
  },
  run: (invocation) => removeStacks(invocation),
};
