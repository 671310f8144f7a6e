import { userInfo } from "node:os";
import type { AuthorName } from "../model/history/author.js";

/** Returns the user of this process, or the one who has started it through sudo. */
export function localUser(): AuthorName {
  return { kind: "user", name: process.env.SUDO_USER || ownName() };
}

export function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    // The user has no entry in the user database, as in many containers.
    return `uid ${process.getuid?.()}`;
  }
}
