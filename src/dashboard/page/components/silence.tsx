import type { ComponentChildren } from "preact";
import { capital } from "../format.js";
import { Ago } from "./time.js";

/** Adds the age of a silent node's last report to the note about it, or about one of its tasks. */
export function withSilence(note: string, silentSinceMs: number | undefined): ComponentChildren {
  if (silentSinceMs === undefined) return capital(note);
  return (
    <>
      {note && `${capital(note)} · `}The node has been silent for at least <Ago ms={silentSinceMs} bare />
    </>
  );
}
