import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { labelWarnings } from "../../model/labels/label-faults.js";
import { utf16Order } from "../../model/text/decode.js";
import { counted } from "../../model/text/format.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";
import { readBytes } from "../values/bytes.js";
import { parseLabels } from "../values/pair.js";
import { type PayloadKind, payloadKind } from "./kind.js";

/** The longest name of a secret or config that the cluster accepts. */
const MAX_NAME_LENGTH = 64;
const UTF8_BOM = Buffer.from([0xef, 0xbb, 0xbf]);
const CRLF = Buffer.from("\r\n");

/** Defines `tsctl secret create` or `tsctl config create`. */
export function payloadCreateCommand(name: PayloadKind["name"]): CommandDefinition {
  return {
    configure(command) {
      command
        .option("-l, --label <key=value>", "Set a label (repeatable)", repeated)
        .option("--template-driver <driver>", "Template driver that expands {{ }} placeholders for each task (golang)");
    },
    run: createPayload(payloadKind(name)),
  };
}

/** Implements `tsctl secret create NAME FILE` and `tsctl config create NAME FILE`. */
export function createPayload(kind: PayloadKind): Action {
  return async (invocation) => {
    const [name = "", path = "", ...rest] = invocation.args;
    if (rest.length > 0)
      throw new UsageError(
        `${kind.name} create takes only a name and a file, but got ${counted(rest.length, "extra argument")}`,
      );
    checkName(name);
    const flags = new FlagReader(invocation.flags);
    const labels = parseLabels(flags.texts("--label"), "--label");
    const data = await readBytes(path, undefined, invocation.terminal.input.bytes, kind.maxBytes - 1);
    const file = path === "-" ? "standard input" : path;
    if (data.length === 0) throw new UsageError(`the ${kind.name} was not created, because ${file} is empty`);
    const warning = encodingWarning(data);
    if (warning) printWarnings(invocation.terminal, [`${file} ${warning}; it is stored unchanged`]);
    printWarnings(invocation.terminal, labelWarnings(kind.name, labels));
    const driver = flags.value("--template-driver", oneOf("golang"));
    const templating = driver === undefined ? undefined : { name: driver };
    const spec = ConfigSpec.fromPartial({ annotations: { name, labels }, data, templating });
    const connection = await invocation.connect();
    const made = await kind.create(connection, spec);
    if (!made)
      throw new CommandError(
        `the manager created the ${kind.name} but returned no ID; this is a bug, please report it`,
      );
    printChanged(invocation, [{ id: made.id, name }], "id");
  };
}

/** Describes what programs on Windows put into a file and the programs of tasks hardly expect, although it may be intended. */
function encodingWarning(data: Buffer): string | undefined {
  if (utf16Order(data)) return "is encoded as UTF-16, not UTF-8";
  if (data.subarray(0, 3).equals(UTF8_BOM)) return "begins with a byte order mark";
  return data.subarray(-2).equals(CRLF) ? "has Windows (CRLF) line endings" : undefined;
}

/** Checks a name by the cluster's rule. @throws UsageError */
function checkName(name: string): void {
  if (name.length > MAX_NAME_LENGTH || !/^[a-zA-Z0-9]+(?:[a-zA-Z0-9\-_.]*[a-zA-Z0-9])?$/.test(name)) {
    throw new UsageError(
      `NAME: "${name}" is not a valid name; use up to ${MAX_NAME_LENGTH} letters, digits, -, _ and dots, with a letter or digit at both ends`,
    );
  }
}
