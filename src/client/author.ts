/** Names the person for whom a client calls, so that the history can tell who made a change. */
import { userInfo } from "node:os";
import type { AuthorName } from "../model/author.js";
import type { Connection } from "./connection.js";

/** Returns the user of this process, or the one who has started it through sudo. */
export function localUser(): AuthorName {
  return { kind: "user", name: process.env.SUDO_USER || ownName() };
}

function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    // The user has no entry in the user database, as in many containers.
    return `uid ${process.getuid?.()}`;
  }
}

/**
 * Returns a connection that shares the given one, and makes its calls for somebody else. That has no effect over TCP, where the author is the
 * client's certificate.
 */
export function withAuthor(connection: Connection, author: AuthorName): Connection {
  const call: Connection["call"] = (method, request, timeoutMs) => connection.call(method, request, timeoutMs, author);
  return Object.create(connection, { call: { value: call } }) as Connection;
}
