/** Replaces the data plane of the latest release by this one and back, with open connections. */
import test from "ava";
import { replaceDataPlane } from "./replace-data-plane.js";

test("an upgrade from 8e0b8e6f and the way back break no open connection", (t) =>
  replaceDataPlane(t, { commit: "8e0b8e6f", hasDirectPath: true }));
