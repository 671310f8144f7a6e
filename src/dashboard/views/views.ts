/** The views by the names that a route's `view` has. The page has a screen for each: see page/screens.ts. */
import type { View } from "./view.js";

const ALL: Readonly<Record<string, View>> = {
  overview: () => ({}),
  // The views of the data plane.
};

export const VIEWS: Readonly<Record<string, View>> = ALL;
