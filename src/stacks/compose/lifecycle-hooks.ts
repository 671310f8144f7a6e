/** Reads `post_start` and `pre_stop` into the labels by which the agents run the hooks. */
import {
  HOOK_KEYS,
  HOOK_LABEL,
  HookError,
  type HookKey,
  readHooks,
  writeHooks,
} from "../../model/hooks/lifecycle-hooks.js";
import type { NewKey } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { checkKeys, HOOK } from "./keys.js";
import { StackFileError } from "./node.js";
import { readEnvironment } from "./pre-start.js";
import { PROCESS_KEY } from "./process.js";
import type { ComposeWarnings } from "./warnings.js";

/** Returns the labels of the container; none for a service without hooks. @throws StackFileError */
export function readHookLabels(service: Field, name: string, notes: ComposeWarnings): Record<string, string> {
  return Object.fromEntries(
    HOOK_KEYS.flatMap((key) => {
      const text = readKey(service, key, name, notes);
      return text === undefined ? [] : [[HOOK_LABEL[key], text]];
    }),
  );
}

/** Lists the keys with hooks. Older versions did not read them, so a mistake in one must not stop the deployment of an existing service. */
export function newHookKeys(service: Field, name: string, notes: ComposeWarnings): readonly NewKey[] {
  return HOOK_KEYS.flatMap((key): NewKey | [] => {
    try {
      return readKey(service, key, name, notes) === undefined ? [] : { key };
    } catch (error) {
      if (error instanceof StackFileError) return { key, refusal: error.message };
      throw error;
    }
  });
}

function readKey(service: Field, key: HookKey, name: string, notes: ComposeWarnings): string | undefined {
  const field = service.get(key);
  if (!field || field.list().length === 0) return undefined;
  if (service.get("labels")?.pairs().has(HOOK_LABEL[key])) {
    throw field.error(`the label ${HOOK_LABEL[key]} also defines hooks; remove either the label or this key`);
  }
  const hooks = field.list().map((hook) => {
    if (!hook.isMapping) throw hook.error('a hook must be a mapping; write "- command: COMMAND"');
    checkKeys(hook, HOOK, notes, name, `${key}.`);
    const privileged = hook.get("privileged");
    if (privileged?.flag() && service.get(PROCESS_KEY)?.flag()) {
      throw privileged.error(
        `the key is only for containers, and this service runs as a process on the host (${PROCESS_KEY}); use "user: root" instead`,
      );
    }
    return {
      command: hook.get("command")?.words(),
      user: hook.get("user")?.text(),
      working_dir: hook.get("working_dir")?.text(),
      privileged: privileged?.flag(),
      environment: readEnvironment(hook.get("environment")),
    };
  });
  try {
    return writeHooks(readHooks(writeHooks(hooks)));
  } catch (error) {
    throw error instanceof HookError ? field.error(error.message) : error;
  }
}
