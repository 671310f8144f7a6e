/** Replaces the data plane of 0.5.0 by this one and back, with open connections. */
import test from "ava";
import { replaceDataPlane } from "./replace-data-plane.js";

test("an upgrade from 088627d5 and the way back break no open connection", (t) =>
  replaceDataPlane(t, { commit: "088627d5", hasDirectPath: false }));
