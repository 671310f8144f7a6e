/** Tests how `net inspect` shows the connections of a service. */
import test from "ava";
import { renderTraffic, trafficJson } from "../../../src/cli/net/connections.js";
import { NOW_MS } from "../sample-cluster.js";
import { DB, DB_VIP, H1, on, trafficOf } from "./incidents.js";

test("the traffic of a service fits 80 columns, with names for addresses", (t) => {
  const flows = [
    { protocol: "tcp", peer: DB_VIP, port: 5433, refused: 2 },
    { protocol: "tcp", peer: DB_VIP, port: 5432, open: 3, closed: 12 },
    { protocol: "tcp", peer: "192.0.2.1", port: 80, open: 1, isIncoming: true },
  ];
  const web = { ...on("::", { port: 80 }), flows, totals: { failedAttempts: 30 } };
  const traffic = trafficOf({ web, db: DB, missed: "gone.example.test" });
  t.is(
    renderTraffic(traffic, { all: false, resolveNames: true, columns: 80, nowMs: NOW_MS }),
    [
      "  LISTENS ON   TASKS   BACKLOG   DROPPED",
      "  [::]:80      1/1     0/128           0",
      "",
      "  CALLED BY   PORT     OPEN   CLOSED   FAILED",
      "  node h1     80/tcp      1        0",
      "",
      "  CALLS     OPEN   CLOSED   FAILED",
      "  db:5433      0        0   2 refused",
      "  db:5432      3       12",
      "",
      "  NAME NOT FOUND      QUERIES   LAST",
      "  gone.example.test         2   1 second ago",
      "",
      "Since its tasks started: 30 failed attempts to connect.",
      "",
      "Connections to db:5433 are refused.",
      "  Cause: nothing listens on port 5433 of db.",
      "         It listens on 0.0.0.0:5432.",
      "  Next:  tsctl net check web 10.0.1.3:5433",
      "",
    ].join("\n"),
  );
  t.like(trafficJson(traffic, H1.id), {
    traffic: [{ task: "web.1", flows: [{ peer: DB_VIP, peerName: "db", refused: 2 }] }],
    missedNames: [{ name: "gone.example.test", count: 2 }],
  });
});
