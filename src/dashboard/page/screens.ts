/** The screens by the names of their views: see views/views.ts. */
import type { ComponentType } from "preact";

export const SCREENS: Readonly<Record<string, ComponentType>> = {
  // The screens of the data plane.
};
