/** Tests read-only clients: they see lists, inspections, logs and events, but neither join tokens nor files of containers, and change nothing. */
import test from "ava";
import { mayRead } from "../../../src/engine-api/server/read-only.js";
import { checkReaderFilters } from "../../../src/engine-api/server/reader-replies.js";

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
    "/swarm",
    "/swarm/unlockkey",
    "/containers/a/archive",
    "/containers/a/export",
    "/containers/a/attach/ws",
    "/images/a/get",
    "/networks/../containers/a/archive",
    "/networks/..%2Fcontainers%2Fa%2Farchive",
    "/distribution/%2e%2e/containers/a/archive",
  ];
  for (const path of shut) t.false(mayRead("GET", path), path);
});

test("a reader cannot make ps show the environments of processes", (t) => {
  const path = "/containers/web/top";
  const mayAsk = (query: string) => mayRead("GET", path, `/v1.41${path}${query}`);
  for (const query of ["", "?", "?ps_args=", "?ps_args=-ef", "?ps_args=waux"]) t.true(mayAsk(query), query);
  for (const query of ["?ps_args=auxe", "?ps_args=-ef+e", "?ps%5Fargs=e", "?a=1;ps_args=e"])
    t.false(mayAsk(query), query);
});

test("a reader cannot filter by a hidden value", (t) => {
  const check = (filters: object, before = "") =>
    checkReaderFilters(`/v1.41/events?${before}filters=${encodeURIComponent(JSON.stringify(filters))}`);
  const guess = "com.tswarm.primary-check=check word";
  const message = /hidden from this client/;
  for (const filters of [
    { label: [guess] },
    { label: { [guess]: true, "com.tswarm.primary-check": true } },
    { label: ["tswarm.http.request-header.Authorization=word"] },
    { event: ["exec_create", "exec_start: echo w"] },
  ])
    t.throws(() => check(filters), { message }, JSON.stringify(filters));
  t.throws(() => check({ label: [guess] }, "a=1;"), { message });
  for (const filters of [{}, { label: ["com.tswarm.primary-check", "zone=a;b"] }, { event: ["exec_start"] }])
    t.notThrows(() => check(filters), JSON.stringify(filters));
});
