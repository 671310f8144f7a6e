/** Reads each password file of a config once. This module is pure. */
import { createHash } from "node:crypto";
import type { PasswordFile } from "../../../api/generated/tswarm/v1/route_rules.js";
import { passwordFileProblem, passwordHashes } from "../../../model/ingress/password-file.js";

export interface Users {
  /** A digest of the file, so that no password that was right for one text counts for another. */
  readonly id: string;
  readonly hashes: ReadonlyMap<string, string>;
}

const read = new WeakMap<PasswordFile, Users | undefined>();

/** @returns undefined for a file that is not valid */
export function usersOf(file: PasswordFile): Users | undefined {
  if (!read.has(file)) {
    const id = createHash("sha256").update(file.text).digest("hex").slice(0, 32);
    read.set(file, passwordFileProblem(file.text) ? undefined : { id, hashes: passwordHashes(file.text) });
  }
  return read.get(file);
}
