/** The definitions of a stack that its services refer to. */
import type { Field } from "./field.js";
import type { StackNames } from "./names.js";
import type { Networks } from "./networks.js";
import type { Notes } from "./notes.js";
import type { Payloads } from "./payloads.js";
import type { PublishedPorts } from "./ports.js";
import type { ProjectReader } from "./project.js";

/** The definitions of a stack that its services refer to. */
export interface StackContext {
  readonly names: StackNames;
  readonly notes: Notes;
  readonly reader: ProjectReader;
  readonly networks: Networks;
  readonly secrets: Payloads;
  readonly configs: Payloads;
  readonly publishedPorts: PublishedPorts;
  /** The volumes that the files describe. */
  readonly volumes: Field | undefined;
  /** The home folder for `~`; undefined when there is none. */
  readonly home: string | undefined;
}
