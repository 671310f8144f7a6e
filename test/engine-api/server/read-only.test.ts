/** Tests read-only clients: they see lists, inspections, logs and events, but neither join tokens nor files of containers, and change nothing. */
import test from "ava";
import { mayRead } from "../../../src/engine-api/server/read-only.js";

test("no path lets a read-only client exceed its access", (t) => {
  const open = [
    "/info",
    "/services",
    "/services/web/logs",
    "/containers/json",
    "/containers/a/json",
    "/images/a/b/json",
  ];
  for (const path of open) {
    t.true(mayRead("GET", path), path);
    t.false(mayRead("POST", path), path);
  }
  const shut = [
    ...["/swarm", "/swarm/unlockkey", "/containers/a/archive", "/containers/a/export", "/containers/a/attach/ws"],
    ...["/images/a/get", "/networks/../containers/a/archive", "/networks/..%2Fcontainers%2Fa%2Farchive"],
    "/distribution/%2e%2e/containers/a/archive",
  ];
  for (const path of shut) t.false(mayRead("GET", path), path);
});
