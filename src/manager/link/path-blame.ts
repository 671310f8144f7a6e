/**
 * Turns the nodes' reports of broken paths into notes for people. A probe needs both directions, so both ends report a broken path; it is blamed on the
 * end that has more of them. The functions are pure.
 */
import { isDeepStrictEqual } from "node:util";
import { type BrokenPath, PathKind } from "../../api/generated/tswarm/v1/link.js";
import type { PathNote } from "../../api/generated/tswarm/v1/node_report.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { wireguardPort } from "../../model/network/data-path.js";
import { pathNote } from "../../model/status/node-notes.js";

/** A path that has answered within this time is on its way back. */
const MIN_SILENT_MS = 500;

export type NotesByNode = ReadonlyMap<string, readonly PathNote[]>;

export interface PathSurvey {
  /** The broken paths by the id of the node that reports them. */
  readonly reports: ReadonlyMap<string, readonly BrokenPath[]>;
  /** The names of the nodes that are not down, by id. */
  readonly names: ReadonlyMap<string, string>;
  /** The notes that are shown at present. */
  readonly shown: NotesByNode;
  readonly dataPathPort: number;
}

/** Returns the notes that should be shown. */
export function blamePaths(survey: PathSurvey): NotesByNode {
  const { names, dataPathPort } = survey;
  const kinds = [
    [PathKind.PATH_VXLAN, `UDP ${dataPathPort}`],
    [PathKind.PATH_IPSEC, "ESP"],
    [PathKind.PATH_WIREGUARD, `UDP ${wireguardPort(dataPathPort)}`],
  ] as const;
  const notes = new Map<string, PathNote[]>();
  for (const [kind, packets] of kinds) {
    const peers = brokenPeers(survey, kind);
    const key = (id: string) => `${names.get(id)} ${id}`;
    // The order puts the node that is blamed last. Names break ties, so that a note does not depend on who reported first.
    const order = [...peers.keys()].sort((a, b) => peers.get(a)!.size - peers.get(b)!.size || compare(key(a), key(b)));
    const ranks = new Map(order.map((id, rank) => [id, rank]));
    for (const [id, rank] of ranks) {
      const from = [...peers.get(id)!].filter((peer) => ranks.get(peer)! < rank).map((peer) => names.get(peer)!);
      if (from.length === 0) continue;
      // Two nodes may have the same name, as when a host has joined again.
      getOrAdd(notes, id, () => []).push({
        text: pathNote(names.get(id)!, [...new Set(from)].sort(), packets),
        packets,
      });
    }
  }
  return notes;
}

/** Lists the other ends of each node's broken paths of one kind, whichever end reports them. */
function brokenPeers({ reports, names, shown }: PathSurvey, kind: PathKind): ReadonlyMap<string, ReadonlySet<string>> {
  const peers = new Map<string, Set<string>>();
  for (const [from, paths] of reports) {
    for (const { nodeId: to, kind: itsKind, silentMs } of paths) {
      if (itsKind !== kind || !names.has(from) || !names.has(to)) continue;
      // A path that flaps keeps its note, but one that is recovering from a short outage gets none.
      if (silentMs < MIN_SILENT_MS && !shown.has(from) && !shown.has(to)) continue;
      getOrAdd(peers, from, () => new Set()).add(to);
      getOrAdd(peers, to, () => new Set()).add(from);
    }
  }
  return peers;
}

/** Lists the nodes whose notes are not the wanted ones. */
export function staleNotes(shown: NotesByNode, wanted: NotesByNode): readonly string[] {
  return [...new Set([...shown.keys(), ...wanted.keys()])].filter(
    (id) => !isDeepStrictEqual(shown.get(id), wanted.get(id)),
  );
}

function compare(a: string, b: string): number {
  return a < b ? -1 : 1;
}
