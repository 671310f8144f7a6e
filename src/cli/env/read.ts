/** Implements `tsctl env ls` and `env get`. */
import type { ProjectVariable } from "../../api/generated/tswarm/v1/project_variables.js";
import { isVariableName } from "../../model/stacks/variable-names.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { RpcError } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { listVariables, readStoredVariables } from "../../operations/project-variables.js";
import { Status } from "../../operations/rpc-status.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { addListFlags, printJson, printList } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { addProjectFlag, projectArguments, projectName } from "./project.js";

export const ENV_LS_COMMAND: CommandDefinition = {
  configure: (command) => addListFlags(addProjectFlag(command)),
  async run(invocation) {
    const project = await projectName(invocation);
    const [{ variables = [] } = {}] = await listVariables(await invocation.connect(), project);
    const nowMs = invocation.terminal.now();
    await printList(invocation, {
      // Scripts pass these names to `env get` and `env rm`.
      rows: invocation.flags.quiet === true ? variables.filter(({ isRemoved }) => !isRemoved) : variables,
      id: ({ name }) => name,
      columns: [
        { title: "NAME", value: ({ name }) => name },
        { title: "AUTHOR", priority: "medium", value: ({ author }) => author },
        { title: "CHANGED", priority: "high", value: ({ time }) => timeAgo(time, nowMs) },
        { title: "STATUS", holds: "sentence", value: statusText },
      ],
      json: rowJson,
    });
  },
};

export const ENV_GET_COMMAND: CommandDefinition = {
  configure: addProjectFlag,
  async run(invocation) {
    const name = invocation.args[0]!;
    if (!isVariableName(name))
      throw new UsageError("the argument is not a valid variable name; give only the name, such as DB_PASSWORD");
    const project = await projectName(invocation);
    const { values } = await readStoredVariables(await invocation.connect(), project, { names: [name] }).catch(
      (error: unknown) => {
        if (!(error instanceof RpcError) || error.code !== Status.PERMISSION_DENIED) throw error;
        throw new CommandError(
          `your client certificate is not allowed to see the value of ${name}; the stored values may be passwords, so reading them needs more than read access; the manager answered "${error.message}"; use a certificate with full access`,
        );
      },
    );
    if (!Object.hasOwn(values, name)) {
      const list = tsctl("env ls", ...projectArguments(invocation, project));
      throw new NotFoundError(
        `project ${project} has no stored variable ${name}, or your client certificate is not allowed to read it; to list the names, run "${list}"`,
      );
    }
    if (invocation.settings.format === "json") printJson(invocation, { name, value: values[name] });
    else await invocation.terminal.pass(Buffer.from(`${values[name]}\n`), "output");
  },
};

function statusText({ isPending, isRemoved, isRolledBack }: ProjectVariable): string {
  if (isRemoved) return "removed, waits for up";
  if (isPending) return "waits for up";
  return isRolledBack ? "newer than the running release, waits for up" : "";
}

/** The keys are documented and must not change. */
function rowJson({ name, author, time, isPending, isRemoved, isRolledBack }: ProjectVariable): Record<string, unknown> {
  return { name, author, changed: timestampText(time), isPending, isRemoved, isRolledBack: !!isRolledBack };
}
