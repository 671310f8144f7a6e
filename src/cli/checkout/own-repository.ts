/** Keeps a command that stops or removes a project from taking another project of the same name for its own. */
import { type Connection, hasStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { DamagedRecordError, readStackRecord } from "../../operations/stack-record.js";
import { historyDifferences } from "../../stacks/checkout/compare.js";
import type { CheckoutRequest } from "../../stacks/checkout/former-files.js";
import { readGitState } from "../../stacks/checkout/git-history.js";
import { CommandError } from "../failure.js";

/** @param project one whose name comes from its files or its folder, and not from a flag @throws ClientError */
export async function refuseOtherRepository(
  connection: Connection,
  { name, projectDirectory, env }: Pick<CheckoutRequest, "name" | "projectDirectory" | "env">,
): Promise<void> {
  const stored = await readStackRecord(connection, name).catch((error: unknown) => {
    // A project can still be removed if its record is damaged, or hidden from this certificate.
    if (error instanceof DamagedRecordError || hasStatus(error, Status.PERMISSION_DENIED)) return undefined;
    throw error;
  });
  const deployed = stored?.record.checkout?.history;
  const differences = deployed ? historyDifferences(readGitState(projectDirectory, env, deployed), deployed) : [];
  if (differences.some(({ kind }) => kind === "other-repository"))
    throw new CommandError(
      `nothing was changed, because the stack ${name} was deployed from another git repository; if you mean that stack, add "--project-name ${name}"`,
    );
}
