/**
 * Stores a cell's watermarks in ZooKeeper, for `zookeeper-cell.ts`. ZooKeeper takes at most 1 MB per request, so a
 * larger record is split into pages. There are two sets of pages, "a" and "b". A write fills the unused set, and then
 * points the main record to it. So a leader that dies while it writes leaves the previous record intact.
 *
 * A watermark is the offset below which all tasks of a partition are committed.
 */
import type { GrantEndsRecord, Versioned, WatermarksRecord, WriteOutcome } from "../coordinator.ts";
import {
  decodeOrThrow,
  decodePages,
  decodeWatermarks,
  encodeRecord,
  INITIAL_WATERMARKS,
  type WatermarkPages,
} from "../records.ts";
import type { CellPaths } from "./connect-string.ts";
import type { NodeData } from "./requests.ts";

interface CellNodes {
  readonly paths: CellPaths;
  /** Reads a record whose version is at least 1, and so can be used for compare-and-set. */
  readGuarded(path: string): Promise<NodeData>;
  readRequired(path: string): Promise<NodeData>;
  /** Creates the record if it is missing, and raises its version to at least 1. */
  prepareGuarded(path: string, initial: string): Promise<void>;
}

/** Half of ZooKeeper's limit, because a character can take several bytes. */
const PAGE_CHARACTERS_MAX = 512 * 1024;

export async function readWatermarks(cell: CellNodes): Promise<Versioned<WatermarksRecord>> {
  const { paths } = cell;
  const { text, version } = await cell.readGuarded(paths.watermarks);
  const pages = decodePages(text);
  if (pages === null)
    return { value: decodeOrThrow(`ZooKeeper node ${paths.watermarks}`, text, decodeWatermarks), version };
  const partitions: Record<string, WatermarksRecord["partitions"][string]> = {};
  let grantEnds: GrantEndsRecord | undefined;
  for (let number = 0; number < pages.count; number++) {
    const path = paths.watermarkPage(pages.set, number);
    const page = decodeOrThrow(`ZooKeeper node ${path}`, (await cell.readRequired(path)).text, decodeWatermarks);
    Object.assign(partitions, page.partitions);
    if (page.grantEnds !== undefined)
      grantEnds = { ...page.grantEnds, offsets: { ...grantEnds?.offsets, ...page.grantEnds.offsets } };
  }
  // `clean` is an old flag, which this release always writes as false.
  return { value: { clean: false, partitions, ...(grantEnds && { grantEnds }) }, version };
}

/** `write` sets one ZooKeeper node, and is refused if this node is no longer the leader. */
export async function writeWatermarks(
  cell: CellNodes,
  record: WatermarksRecord,
  write: (path: string, text: string) => Promise<WriteOutcome>,
): Promise<WriteOutcome> {
  const { paths } = cell;
  const texts = splitIntoPages(record);
  if (texts.length === 1) return write(paths.watermarks, texts[0]!);
  const inForce = decodePages((await cell.readGuarded(paths.watermarks)).text);
  const set = inForce?.set === "a" ? "b" : "a";
  for (const [number, text] of texts.entries()) {
    const path = paths.watermarkPage(set, number);
    await cell.prepareGuarded(path, encodeRecord(INITIAL_WATERMARKS));
    const outcome = await write(path, text);
    if (outcome.outcome !== "written") return outcome;
  }
  return write(paths.watermarks, encodeRecord({ set, count: texts.length } satisfies WatermarkPages));
}

/** Pages have no `idleEpoch`, the sign that all nodes have drained. Without it, the next leader only waits longer. */
function splitIntoPages({ clean, idleEpoch, partitions, grantEnds }: WatermarksRecord): string[] {
  const whole = encodeRecord({ clean, idleEpoch, partitions, grantEnds });
  if (whole.length <= PAGE_CHARACTERS_MAX) return [whole];
  const rows = Object.entries(partitions);
  // Aim for half-full pages, because one page may get most of the long names.
  const perPage = Math.ceil((rows.length * PAGE_CHARACTERS_MAX) / whole.length / 2);
  const pages: string[] = [];
  for (let begin = 0; begin < rows.length; begin += perPage) {
    const page = rows.slice(begin, begin + perPage);
    const offsets = Object.fromEntries(page.map(([name]) => [name, grantEnds?.offsets[name]]));
    pages.push(
      encodeRecord({ clean, partitions: Object.fromEntries(page), grantEnds: grantEnds && { ...grantEnds, offsets } }),
    );
  }
  return pages;
}
