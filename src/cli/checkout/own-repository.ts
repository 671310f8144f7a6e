/** Keeps a command that stops or removes a project from taking another project of the same name for its own. */
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { readStackRecord } from "../../operations/stack-record.js";
import { historyDifferences } from "../../stacks/checkout/compare.js";
import type { CheckoutRequest } from "../../stacks/checkout/former-files.js";
import { readGitState } from "../../stacks/checkout/git-history.js";
import { CommandError } from "../failure.js";

/** @param project one whose name comes from its files or its folder, and not from a flag @throws CommandError */
export async function refuseOtherRepository(
  connection: Connection,
  { name, projectDirectory, env }: Pick<CheckoutRequest, "name" | "projectDirectory" | "env">,
): Promise<void> {
  // A project whose record cannot be read can still be removed.
  const deployed = (await unlessFailed(readStackRecord(connection, name)))?.record.checkout?.history;
  const differences = deployed ? historyDifferences(readGitState(projectDirectory, env, deployed), deployed) : [];
  if (differences.some(({ kind }) => kind === "other-repository"))
    throw new CommandError(
      `nothing was changed, because the stack ${name} was deployed from another git repository; if you mean that stack, add "--project-name ${name}"`,
    );
}
